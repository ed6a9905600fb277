package setting

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"

	"go.yaml.in/yaml/v3"
)

// SplitAddress takes host:port apart. The host of an IPv6 address is in brackets; it may be empty.
func SplitAddress(text string) (host string, port int, err error) {
	host, digits, err := net.SplitHostPort(strings.TrimSpace(text))
	if err != nil {
		return "", 0, errors.New("is not a host:port")
	}
	port, err = strconv.Atoi(digits)
	if err != nil || port < 1 || port > 65535 {
		return "", 0, errors.New("has no port from 1 to 65535")
	}
	return host, port, nil
}

// YAMLNumber writes a number as YAML understands it: 7 for 007, 1.1 for 1.10, 16 for 0x10. Other texts stay as they
// are.
func YAMLNumber(text string) string {
	var value any
	if yaml.Unmarshal([]byte(text), &value) != nil {
		return text
	}
	switch value.(type) {
	case int, int64, uint64, float64:
		return fmt.Sprint(value)
	}
	return text
}

// plainNumber is YAMLNumber without an exponent.
func plainNumber(text string) string {
	number := YAMLNumber(text)
	if f, err := strconv.ParseFloat(number, 64); err == nil && strings.Contains(number, "e") {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return number
}

// ParseHours reads hours of the day, such as 04, 04:00 or "4,16", and returns them in RocketMQ's form: 04;16.
func ParseHours(text string) (string, error) {
	hours := quantity.SplitList(text)
	if len(hours) == 0 {
		return "", errors.New("has no hour")
	}
	for i, h := range hours {
		digits, minutes, clock := strings.Cut(h, ":")
		n, err := quantity.ParseNumber(digits)
		switch {
		case err != nil || n < 0 || n > 23:
			return "", fmt.Errorf("%q is not an hour of the day", h)
		case clock && strings.Trim(minutes, "0:") != "" || clock && minutes == "":
			return "", fmt.Errorf("%q is not a whole hour", h)
		}
		hours[i] = fmt.Sprintf("%02d", n)
	}
	return strings.Join(hours, ";"), nil
}

// unfilled finds what is left of a template or was put around the value by mistake: as a name or a folder it would be
// taken literally.
func unfilled(text string) error {
	if len(text) >= 2 && strings.ContainsRune(`"'`, rune(text[0])) && text[0] == text[len(text)-1] {
		return errors.New("has quotation marks that belong to the value here: leave them out")
	}
	if strings.ContainsAny(text, "“”„‘’«»") {
		return errors.New("has typographic quotation marks: leave them out")
	}
	for _, mark := range []string{"${", "$(", "{{", "}}", "<no value>"} {
		if strings.Contains(text, mark) {
			return fmt.Errorf("contains %s: is it a template that was not filled in?", mark)
		}
	}
	return nil
}
