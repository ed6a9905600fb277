package quantity

import (
	"errors"
	"strconv"
	"strings"
	"unicode"
)

// SplitList takes a list apart at commas, semicolons and blanks. One at the end adds nothing.
func SplitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

var truths = map[string]bool{
	"true": true, "t": true, "yes": true, "y": true, "on": true, "1": true, "enable": true, "enabled": true,
	"false": false, "f": false, "no": false, "n": false, "off": false, "0": false, "disable": false, "disabled": false,
}

// ParseBool reads true and false, yes and no, on and off, 1 and 0, in small or capital letters.
func ParseBool(text string) (bool, error) {
	value, ok := truths[strings.ToLower(strings.TrimSpace(text))]
	if !ok {
		return false, errors.New("is neither true nor false")
	}
	return value, nil
}

// ParseNumber reads a whole number; 5_000_000 is one too.
func ParseNumber(text string) (int64, error) {
	text = strings.TrimSpace(text)
	digits, sign := strings.TrimPrefix(text, "-"), ""
	if digits != text {
		sign = "-"
	}
	plain, ok := plainDigits(digits)
	if !ok || strings.Contains(plain, ".") {
		return 0, errors.New("is not a whole number")
	}
	n, err := strconv.ParseInt(sign+plain, 10, 64)
	if errors.Is(err, strconv.ErrRange) {
		return 0, errors.New("is out of range")
	} else if err != nil {
		return 0, errors.New("is not a whole number")
	}
	return n, nil
}
