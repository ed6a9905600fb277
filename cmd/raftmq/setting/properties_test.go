package setting

import "testing"

// propertyFiles maps files to their last value.
var propertyFiles = map[string]string{
	"a=1\nb : 2 \n":                "2",
	"a=1\rb 2\r":                   "2",
	"\ufeff! c\r\nb\u00a0=\u00a02": "2",
	"# c \\\nb=1s \\\n   5s\n":     "1s 5s",
	"a=c\\\\\nb=h\\:1\n":           "h:1",
	`b=\u00e9\ud83d\ude00\t\\u`:    "é😀\t\\u",
	"\xff\xfeb\x00=\x002\x00":      "2",
	"\xfe\xff\x00b\x00=\x002":      "2",
}

func TestProperties(t *testing.T) {
	for file, want := range propertyFiles {
		list := properties([]byte(file))
		if len(list) == 0 || list[len(list)-1].key != "b" || list[len(list)-1].text != want {
			t.Errorf("%q: %+v, want b=%q", file, list, want)
		}
	}
}

// FuzzProperties: each entry has a line of its own, and a key or an error.
func FuzzProperties(f *testing.F) {
	for file := range propertyFiles {
		f.Add([]byte(file))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		line := 0
		for _, e := range properties(b) {
			if e.line <= line || (e.key == "") != (e.err != nil) {
				t.Errorf("%q: %+v after line %d", b, e, line)
			}
			line = e.line
		}
	})
}
