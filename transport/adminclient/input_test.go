package adminclient

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	zone := time.FixedZone("here", 2*3600)
	now := time.Date(2026, 12, 24, 18, 30, 15, 0, zone)
	for text, want := range map[string]string{
		"2h":                       "2026-12-24T16:30:15+02:00",
		"1h30m":                    "2026-12-24T17:00:15+02:00",
		"3d":                       "2026-12-21T18:30:15+02:00",
		"now":                      "2026-12-24T18:30:15+02:00",
		"18:05":                    "2026-12-24T18:05:00+02:00",
		"2026-12-01":               "2026-12-01T00:00:00+02:00",
		"2026-12-01 07:08":         "2026-12-01T07:08:00+02:00",
		"2026-12-01T07:08:09Z":     "2026-12-01T09:08:09+02:00",
		"2026-12-01#07:08:09:250":  "2026-12-01T07:08:09.25+02:00",
		"1798129815000":            "2026-12-24T18:30:15+02:00",
		"":                         "",
		"-2h":                      "",
		"tomorrow":                 "",
		"2026-13-01":               "",
		"2026-12-01#07:08:09:abc":  "",
		"2026-12-01#07:08:09:-100": "",
		"12":                       "",
	} {
		got, err := ParseTime(text, now)
		if want == "" && err == nil || want != "" && got.In(zone).Format(time.RFC3339Nano) != want {
			t.Errorf("%q: %v, %v, want %s", text, got, err, want)
		}
	}
}

// FuzzParseTarget: a text means one kind of target at most, and never a negative offset.
func FuzzParseTarget(f *testing.F) {
	for _, seed := range []string{"first", "last", "0", "-1", "2h", "3d", "18:05", "2026-12-01#07:08:09:250", "#:::"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		to, err := ParseTarget(text, time.UnixMilli(1798129815000))
		kinds := 0
		for _, is := range []bool{to.First, to.Last, to.Offset != nil, !to.Time.IsZero(), err != nil} {
			if is {
				kinds++
			}
		}
		if kinds > 1 || to.Offset != nil && *to.Offset < 0 {
			t.Errorf("%q: %+v, %v", text, to, err)
		}
	})
}
