package setting

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
	"unicode/utf16"
)

// Java's properties files, of which broker.conf is one. The libraries for them report no line numbers.

var (
	firstProperty = regexp.MustCompile(`^[A-Za-z][\w.-]*\s*=`)
	property      = regexp.MustCompile(`^([A-Za-z][\w.-]*)(?:\s*[=:]\s*|\s+)(.*)$`)
	escape        = regexp.MustCompile(`(?:\\u[0-9a-fA-F]{4})+|\\.`)

	errNoProperty = errors.New("allowed: key=value, or a comment that begins with #")
)

// properties returns the lines of a file whose first line with content has the form key=value, nil for other files.
func properties(b []byte) []entry {
	var list []entry
	lines := strings.Split(plainText(b), "\n")
	for i := 0; i < len(lines); i++ {
		text, first := strings.TrimSpace(lines[i]), i+1
		if text == "" || text[0] == '#' || text[0] == '!' {
			continue
		}
		if list == nil && !firstProperty.MatchString(text) {
			return nil
		}
		for continued(text) && i+1 < len(lines) {
			i++
			text = text[:len(text)-1] + strings.TrimSpace(lines[i])
		}
		if m := property.FindStringSubmatch(text); m != nil {
			list = append(list, entry{key: m[1], text: escape.ReplaceAllStringFunc(m[2], unescape), line: first})
		} else {
			list = append(list, entry{line: first, err: errNoProperty})
		}
	}
	return list
}

// continued reports whether a line ends with a backslash that is not escaped itself.
func continued(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

func unescape(sequence string) string {
	if units, err := hex.DecodeString(strings.ReplaceAll(sequence, `\u`, "")); err == nil && len(units) > 0 {
		return fromUTF16(units, binary.BigEndian)
	}
	if i := strings.IndexByte("tnrf", sequence[1]); i >= 0 {
		return "\t\n\r\f"[i : i+1]
	}
	return sequence[1:]
}

// plainText undoes what editors do: UTF-16, byte order marks, other line ends, no-break spaces.
func plainText(b []byte) string {
	text := string(b)
	if strings.HasPrefix(text, "\xff\xfe") {
		text = fromUTF16(b, binary.LittleEndian)
	} else if strings.HasPrefix(text, "\xfe\xff") {
		text = fromUTF16(b, binary.BigEndian)
	}
	return strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n", "\u00a0", " ").Replace(text)
}

func fromUTF16(b []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units))
}
