package result

import (
	"encoding/json"
	"strings"
	"testing"
)

// Texts of users cannot change the terminal, and stay readable.
func TestPrintable(t *testing.T) {
	for _, test := range []struct {
		text, want string
		lines      bool
	}{
		{"plain", "plain", false},
		{"Grüße 你好 👩‍👩‍👧", "Grüße 你好 👩‍👩‍👧", false},
		{"\x1b[2J\x07", `\x1b[2J\x07`, true},
		{"a\nb\tc\rd", `a\x0ab\x09c\x0dd`, false},
		{"a\nb\tc\rd", "a\nb\tc" + `\x0dd`, true},
		{"\u009b2J", `\u009b2J`, true},
		{"abc\u202edef", `abc\u202edef`, true},
		{"caf\xe9 \x7f", `caf\xe9 \u007f`, true},
	} {
		if got := Printable(test.text, test.lines); got != test.want {
			t.Errorf("%q: %q, want %q", test.text, got, test.want)
		}
		text, err := EncodeJSON(map[string]string{"a": test.text}, "")
		var back map[string]string
		if err != nil || json.Unmarshal(text, &back) != nil || back["a"] != strings.ToValidUTF8(test.text, "\ufffd") {
			t.Errorf("%q as JSON: %s, %v", test.text, text, err)
		}
		if strings.ContainsAny(string(text), "\x1b\x7f\u009b\u202e\r\a") {
			t.Errorf("%q as JSON changes a terminal: %q", test.text, text)
		}
	}
}
