package pop

import (
	"errors"
	"testing"
)

func TestHandles(t *testing.T) {
	plain := Handle{QueueID: 3, Offset: 105, PopTime: 1758270000000, Invisible: 60000}
	if got := plain.Text("broker-a"); got != "105 1758270000000 60000 0 0 broker-a 3 105" {
		t.Errorf("the text is %q", got)
	}
	for text, want := range map[string]Handle{
		"100 1758270000000 60000 4 0 broker-a 3 105":      plain,
		"100 1758270000000 60000 4 0 broker-a 3 105 4711": plain,

		"7 1 2 999 1 b 0 7": {Retry: true, Ordered: true, Offset: 7, PopTime: 1, Invisible: 2},
	} {
		if got, err := ParseHandle(text); got != want || err != nil {
			t.Errorf("%q is %+v, error %v", text, got, err)
		}
	}
	for _, text := range []string{"", "garbage", "1 2 3 4 0 b 3", "1 2 3 4 2 b 3 1", "1 2 3 4 0 b -1 1",
		"1 2 3 4 0 b 4294967296 1", "1 9223372036854775807 3 4 0 b 3 1", "1  2 3 4 0 b 3 1"} {
		if got, err := ParseHandle(text); !errors.Is(err, ErrHandle) {
			t.Errorf("%q is %+v, error %v", text, got, err)
		}
	}
}

func FuzzParseHandle(f *testing.F) {
	f.Add("100 1758270000000 60000 4 0 broker-a 3 105")
	f.Add("7 1 2 999 1 b 0 7 9")
	f.Fuzz(func(t *testing.T, text string) {
		h, err := ParseHandle(text)
		if err != nil {
			return
		}
		if again, err := ParseHandle(h.Text("b")); again != h || err != nil || h.PopTime+h.Invisible < 0 {
			t.Fatalf("%q is %+v, and then %+v, error %v", text, h, again, err)
		}
	})
}

func TestHandlesOfStreams(t *testing.T) {
	const text = "1 5 6 998 0 b 0 7"
	want := Handle{Ordered: true, Stream: 1, Offset: 7, PopTime: 5, Invisible: 6}
	if got, err := ParseHandle(text); got != want || err != nil || want.Text("b") != text {
		t.Errorf("%q is %+v, error %v, and is written as %q", text, got, err, want.Text("b"))
	}
	for _, text := range []string{"-1 5 6 998 0 b 0 7", "1 5 6 998 1 b 0 7", "1 5 6 998 0 b 1 7"} {
		if got, err := ParseHandle(text); !errors.Is(err, ErrHandle) {
			t.Errorf("%q is %+v, error %v", text, got, err)
		}
	}
}
