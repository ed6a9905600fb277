package tool

import (
	"strings"
	"testing"

	"raftmq/cmd/raftmq/result"
)

var bodyKinds = map[string]string{
	"plain words":                 "text",
	"\nbegins with an empty line": "text",
	"(1":                          "text", // also a protobuf
	"订单已支付":                       "text",
	"\x1b[31mred\x1b[0m":          "text",
	"Pub\x011800000000000\x01DefaultRegion\x02": "text",
	` {"a": 1}`:                             "JSON",
	"\xb6\xa9\xb5\xa5 42":                   "text in GBK",
	"{\"n\":\"\xc4\xe3\xba\xc3\"}":          "JSON in GBK",
	"\x0a\x05hello\x10\x2a":                 "binary, perhaps protobuf",
	"\x0a\x0aorder-4711":                    "binary, perhaps protobuf",
	"\x08\x96\x01\x12\x03abc":               "binary, perhaps protobuf",
	"\x12\x28" + strings.Repeat("long", 10): "binary, perhaps protobuf",
	"Gr\xf6\xdfe des Caf\xe9s":              "binary",
	"\xc4\xe3\xba":                          "binary",
	"\x01\x02\x03":                          "binary",
	"\x89PNG\r\n\x1a\n\x00":                 "binary",
}

func TestBodyKinds(t *testing.T) {
	for body, want := range bodyKinds {
		if kind, _ := bodyText(body); kind != want {
			t.Errorf("%q is %s, want %s", body, kind, want)
		}
		if listed := beginning(body); strings.HasPrefix(listed, "(binary") != strings.HasPrefix(want, "binary") {
			t.Errorf("%q is listed as %s", body, listed)
		}
	}
	if got := beginning("\xb6\xa9\xb5\xa5 42"); got != "订单 42" {
		t.Error(got)
	}
}

func FuzzBodyText(f *testing.F) {
	for body := range bodyKinds {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		_, whole := bodyText(body)
		if text := whole + beginning(body) + onTerminal(body); result.Printable(text, true) != text {
			t.Errorf("%q is shown as %q", body, text)
		}
	})
}
