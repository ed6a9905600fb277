package setting

import (
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/quantity"
)

func TestParseText(t *testing.T) {
	for text, want := range map[string]string{
		"a:1, b:2": "a:1 b:2", "a:1;b:2": "a:1 b:2", "a:1,b:2,": "a:1 b:2", "a:1\nb:2": "a:1 b:2", "": "", " ; ": "",
	} {
		if got := strings.Join(quantity.SplitList(text), " "); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
	for text, want := range map[string]bool{"yes": true, "On": true, "TRUE": true, "1": true, "T": true, "no": false,
		"OFF": false, "0": false} {
		if got, err := quantity.ParseBool(text); got != want || err != nil {
			t.Errorf("%q is %t, %v", text, got, err)
		}
	}
	for text, want := range map[string]int64{"007": 7, "-3": -3, "5_000_000": 5e6, " 8 ": 8} {
		if got, err := quantity.ParseNumber(text); got != want || err != nil {
			t.Errorf("%q is %d, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{"04": "04", "4": "04", "04:00": "04", "4,16": "04;16", "02;14": "02;14",
		"4:00:00, 23": "04;23"} {
		if got, err := ParseHours(text); got != want || err != nil {
			t.Errorf("%q is %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"", "maybe", "24", "04:30", "4:", "-1", "4-6", "1.5"} {
		if got, err := ParseHours(text); err == nil {
			t.Errorf("%q is %q", text, got)
		}
		if _, err := quantity.ParseBool(text); err == nil {
			t.Errorf("%q is a truth", text)
		}
	}
}

func TestSplitAddress(t *testing.T) {
	for text, want := range map[string]string{
		"a.example:1":  "a.example",
		"[::1]:65535":  "::1",
		":80":          "",
		" 10.0.0.1:9 ": "10.0.0.1",
	} {
		if host, port, err := SplitAddress(text); host != want || port == 0 || err != nil {
			t.Errorf("%q is %q, %d, %v", text, host, port, err)
		}
	}
	for _, text := range []string{"", "a", "a:0", "a:65536", "a:http", "::1:80", "http://a:1"} {
		if host, port, err := SplitAddress(text); err == nil {
			t.Errorf("%q is %q, %d", text, host, port)
		}
	}
}

func TestNearest(t *testing.T) {
	names := []string{"bootstrap-expect", "node-id", "join", "raft-address", "gossip-address", "log-level",
		"log-format"}
	for typed, want := range map[string]string{
		"boostrap-expect": "bootstrap-expect", "node_id": "node-id", "NodeId": "node-id", "joni": "join",
		"raft-adress": "raft-address",
		"bootstrap":   "bootstrap-expect", "log": "", "zebra": "", "": "",
	} {
		if got := Nearest(typed, names); got != want {
			t.Errorf("%q means %q, want %q", typed, got, want)
		}
	}
}

func FuzzParseText(f *testing.F) {
	for _, seed := range []string{"04:00", "4,16", "02;14", "yes", "-5_0", "a:1, b:2;", "\u00a0", "4:0:"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if hours, err := ParseHours(text); err == nil {
			if again, err := ParseHours(hours); again != hours || err != nil {
				t.Errorf("%q is %q, read again %q, %v", text, hours, again, err)
			}
		}
		list := quantity.SplitList(text)
		if again := quantity.SplitList(strings.Join(list, ",")); !slices.Equal(again, list) {
			t.Errorf("%q is %q, read again %q", text, list, again)
		}
		_, _ = quantity.ParseBool(text)
		_, _ = quantity.ParseNumber(text)
		_ = Nearest(text, []string{"node-id", "join"})
	})
}

func FuzzParseFile(f *testing.F) {
	for _, seed := range []string{"node-id: 007\n", "join: [a:1, b:2]\n", "brokerName=a\n", "a: &x 1\nb: *x\n",
		"a: {{ .B }}\n", "a:\n  b: c\n",
		"\ufeffa: 1\r\n", "- a\n", "a: 1\n---\na: 2\n", "a: |\n  x\n", "? [a]\n: b\n", "a: &x [*x]\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		list, err := parseFile(b)
		if err != nil && list != nil {
			t.Errorf("%q has both %v and %v", b, list, err)
		}
		for _, e := range list {
			if e.line < 1 {
				t.Errorf("%q: %+v has no line", b, e)
			}
		}
	})
}
