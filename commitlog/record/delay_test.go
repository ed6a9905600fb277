package record

import (
	"errors"
	"testing"
	"time"
)

func TestParseDelayLevels(t *testing.T) {
	levels, err := ParseDelayLevels(DefaultDelayLevels)
	if err != nil || len(levels) != 18 || levels[0] != time.Second || levels[3] != 30*time.Second ||
		levels[17] != 2*time.Hour {
		t.Errorf("default: %v %v", levels, err)
	}
	levels, err = ParseDelayLevels("  2d\t1h ")
	if err != nil || len(levels) != 2 || levels[0] != 48*time.Hour || levels[1] != time.Hour {
		t.Errorf("two levels: %v %v", levels, err)
	}
	for _, text := range []string{"", " ", "s", "0s", "-1s", "1", "1ms", "1.5s", "1w", "1S", "5000000000s", "9999999d",
		"1s,2s"} {
		if levels, err := ParseDelayLevels(text); !errors.Is(err, ErrDelayLevels) {
			t.Errorf("%q: %v %v", text, levels, err)
		}
	}
}

func FuzzParseDelayLevels(f *testing.F) {
	f.Add(DefaultDelayLevels)
	f.Add("1d 1x")
	f.Fuzz(func(t *testing.T, text string) {
		levels, err := ParseDelayLevels(text)
		for _, l := range levels {
			if l <= 0 {
				t.Errorf("%q: level of %v", text, l)
			}
		}
		if err != nil && levels != nil {
			t.Errorf("%q: levels and an error", text)
		}
	})
}
