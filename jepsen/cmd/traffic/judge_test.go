package main

import (
	"strings"
	"testing"
	"time"
)

func TestJudgeFindsEachFault(t *testing.T) {
	const calm = "100 sent t 1\n200 received t 1\na library's line\n2500 sent t 2\n2600 received t 2\n"
	for name, c := range map[string]struct{ kind, events, want string }{
		"calm":              {"planned", calm, ""},
		"duplicate":         {"planned", calm + "9000 received t 1\n", ""},
		"failed send":       {"planned", calm + "300 failed t 3\n", "sends failed"},
		"failed in a crash": {"failure", calm + "300 failed t 3\n", ""},
		"lost in a crash":   {"failure", calm + "300 sent t 3\n", "did not arrive"},
		"one queue stands":  {"planned", calm + "300 sent t 3\n3400 received t 3\n", "too long"},
		"silent at the end": {"planned", "100 sent t 1\n200 received t 1\n", "too long"},
		"never served":      {"failure", calm + "300 failed u 1\n", "no send succeeded"},
	} {
		var out strings.Builder
		err := judge(&out, "0 4000 "+c.kind+" update\n", c.events, 3*time.Second)
		if (err == nil) != (c.want == "") || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %v\n%s", name, err, out.String())
		}
	}
}
