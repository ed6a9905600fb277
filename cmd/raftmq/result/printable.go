package result

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mattn/go-isatty"
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// Printable escapes what would change a terminal or hide text in it: control and format characters, and bytes that
// are no text. lines keeps the ends of lines and tabs.
func Printable(text string, lines bool) string {
	if strings.IndexFunc(text, func(r rune) bool { return !harmless(r) }) < 0 {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, n := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case harmless(r), lines && (r == '\n' || r == '\t'):
			b.WriteRune(r)
		case r < 0x20:
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		text = text[n:]
	}
	return b.String()
}

// harmless reports whether a character only shows itself. A joiner is a part of emojis and of some scripts.
func harmless(r rune) bool {
	const nonJoiner, joiner = 0x200C, 0x200D
	return r != utf8.RuneError && (unicode.IsPrint(r) || r == nonJoiner || r == joiner || unicode.Is(unicode.Zs, r))
}

// EncodeJSON encodes v for people and programs: texts are escaped so that they are the same and change no terminal.
func EncodeJSON(v any, indent string) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetIndent("", indent)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	text := b.Bytes()
	if bytes.IndexFunc(text, hidden) < 0 {
		return text, nil
	}
	var out []byte
	for _, r := range string(text) { // JSON has no invalid UTF-8
		if hidden(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out, nil
}

// hidden reports whether encoding/json leaves a character as it is that a terminal does not show as itself.
func hidden(r rune) bool { return r >= 0x7F && r <= 0xFFFF && r != utf8.RuneError && !harmless(r) }

// WriteJSON prints v as indented JSON.
func WriteJSON(w io.Writer, v any) error {
	text, err := EncodeJSON(v, "  ")
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}
