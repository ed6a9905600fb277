package bucket

import (
	"fmt"
	"strings"
	"testing"
)

var keyFiles = map[string]string{
	"accessKey: a\nsecretKey: s/+=":                       "a s/+= ",
	"\ufeff# note\r\naccessKey: 'a'\r\nsecretKey: \" s\"": "a s ",
	"accessKey: 007\nsecretKey: 1e3\nsecurityToken: t":    "007 1e3 t",
	"accessKey: a\nsecretKey: s\nsecurityToken: null":     "a s ",
	`{"accessKey": "a", "secretKey": "s"}`:                "a s ",
	"accessKey: a\nsecretKey: s\nsessionToken: hidden":    "line 3 has an unknown",
	"accessKey: a\nsecretKey: s\nsecretKey: hidden":       "line 3 has an unknown or repeated",
	"accessKey: a\nsecretKey: [hidden]":                   "line 2",
	"accessKey: a\nsecretKey: |\n  s\n":                   "a s ",
	"accessKey: a\nsecretKey:":                            "a key is missing",
	"accessKey=a\nsecretKey=hidden":                       "it is not YAML",
	"":                                                    "it is not YAML",
}

func TestParseKeys(t *testing.T) {
	for text, want := range keyFiles {
		keys, err := parseKeys([]byte(text))
		got := fmt.Sprint(keys.AccessKeyID, " ", keys.SecretAccessKey, " ", keys.SessionToken)
		if err == nil && got != want ||
			err != nil && (!strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hidden")) {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func FuzzKeys(f *testing.F) {
	for text := range keyFiles {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if keys, err := parseKeys(text); err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
			t.Error("an empty key is accepted")
		}
	})
}
