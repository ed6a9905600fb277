package setting

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
)

// Java's properties files, of which broker.conf is one. The libraries for them report no line numbers.

var (
	withEquals = regexp.MustCompile(`^[A-Za-z][\w.-]*\s*=`)
	yamlKey    = regexp.MustCompile(`^["']?[a-z][\w.-]*["']?\s*:|^[{]`)
	property   = regexp.MustCompile(`^([A-Za-z][\w.-]*)(?:\s*[=:]\s*|\s+)(.*)$`)
	escape     = regexp.MustCompile(`(?:\\u[0-9a-fA-F]{4})+|\\.`)

	errNoProperty = errors.New("allowed: key=value, or a comment that begins with #")
	errComment    = errors.New("has a comment that would belong to the value: put it on a line of its own")
)

// BrokerConf is the lines of RocketMQ's broker.conf, for commands that ask about the broker and not about a node.
type BrokerConf struct {
	path  string
	lines []entry
}

// ReadBrokerConf reads the file.
func ReadBrokerConf(path string) (*BrokerConf, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := &BrokerConf{path, properties(b)}
	if c.lines == nil {
		return nil, notBrokerConf(path)
	}
	return c, nil
}

func notBrokerConf(path string) error {
	return fmt.Errorf("%s: has no lines of the form key=value: is it RocketMQ's broker.conf?", path)
}

// Read calls read with the last value of a key, if it has one. An error names the file, the line and the value.
func (c *BrokerConf) Read(key string, read func(text string) error) error {
	for _, e := range slices.Backward(c.lines) {
		if e.key != key {
			continue
		}
		var err error
		if hasComment(e.text) {
			err = errComment
		} else if e.text != "" {
			err = cmp.Or(unfilled(e.text), read(e.text))
		}
		if err != nil {
			return &Error{Source{Kind: FromFile, Key: key, File: c.path, Line: e.line}, e.text, err}
		}
		break
	}
	return nil
}

func hasComment(value string) bool {
	return strings.Contains(value, " #") || strings.Contains(value, "\t#")
}

// properties returns the lines of a file in which a line key=value comes before any key of YAML, nil for other files.
// A line that is no property has an error, and all of its text.
func properties(b []byte) []entry {
	var list []entry
	recognized := false
	lines := strings.Split(plainText(b), "\n")
	for i := 0; i < len(lines); i++ {
		text, first := strings.TrimSpace(lines[i]), i+1
		if text == "" || text[0] == '#' || text[0] == '!' {
			continue
		}
		if recognized = recognized || withEquals.MatchString(text); !recognized && yamlKey.MatchString(text) {
			return nil
		}
		for continued(text) && i+1 < len(lines) {
			i++
			text = text[:len(text)-1] + strings.TrimSpace(lines[i])
		}
		if m := property.FindStringSubmatch(text); m != nil {
			list = append(list, entry{key: m[1], text: escape.ReplaceAllStringFunc(m[2], unescape), line: first})
		} else {
			list = append(list, entry{text: text, line: first, err: errNoProperty})
		}
	}
	if !recognized {
		return nil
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
