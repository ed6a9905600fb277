package quantity

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1": 1, "1B": 1, "2KiB": 2 * KiB, "64mib": 64 * MiB, " 1 GiB ": GiB, "6000000": 6e6, "6_000_000": 6e6,
		"1GB": GiB, "1G": GiB, "64M": 64 * MiB, "1.5GiB": 3 * GiB / 2, "3k": 3 * KiB, "2 Ki": 2 * KiB, "1TB": tib,
		"512 bytes":           512,
		"9223372036854775807": math.MaxInt64,
	} {
		if n, err := ParseSize(text); n != want || err != nil {
			t.Errorf("%q is %d, %v, want %d", text, n, err, want)
		}
	}
	for _, text := range []string{"", "KiB", "-1", "1,5GiB", "1,048,576", "1GiB 2KiB", "1h", "1 2", "1..5k", "_1",
		"99999999999GiB",
		"9223372036854775808", strings.Repeat("1", 1000), "0x10", "1e3"} {
		if n, err := ParseSize(text); err == nil {
			t.Errorf("%q is %d", text, n)
		}
	}
	for n, want := range map[int64]string{0: "0", 1023: "1023", 1024: "1KiB", 6000000: "6000000", 64 * MiB: "64MiB",
		GiB: "1GiB"} {
		if got := FormatSize(n); got != want {
			t.Errorf("%d is written %q, want %q", n, got, want)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0s": 0, "500ms": 500 * time.Millisecond, "3d": 3 * Day, "1d12h": 36 * time.Hour,
		"1D 12H": 36 * time.Hour, "2w": 14 * Day,
		"1h30m": 90 * time.Minute, "90 minutes": 90 * time.Minute, "1.5h": 90 * time.Minute,
		".5s":   500 * time.Millisecond,
		"250µs": 250 * time.Microsecond, "5 min 3 sec": 303 * time.Second,
	} {
		if d, err := ParseDuration(text); d != want || err != nil {
			t.Errorf("%q is %s, %v, want %s", text, d, err, want)
		}
	}
	for text, want := range map[string]string{
		"72": "72s, 72m, 72h or 72d", "1h30": `no unit ""`, "": "not a duration", "-5s": "not a duration",
		"soon": "not a duration", "3M": "minutes or months: write 3m,", "1h30M": "minutes or months",
		"3x": `no unit "x"`, "04:00": "not a duration", "300000w": "too long",
	} {
		if d, err := ParseDuration(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is %s, %v, want %q", text, d, err, want)
		}
	}
	for d, want := range map[time.Duration]string{
		0: "0s", 72 * time.Hour: "3d", 90 * time.Minute: "1h30m", time.Minute: "1m", 36 * time.Hour: "36h",
		800 * time.Millisecond: "800ms",
		10 * time.Minute:       "10m", 2500 * time.Millisecond: "2.5s",
	} {
		if got := FormatDuration(d); got != want {
			t.Errorf("%d is written %q, want %q", d, got, want)
		}
	}
}

func FuzzParseSize(f *testing.F) {
	for _, seed := range []string{"6000000", "1.5GiB", "64M", "1GB", " 2 k", "", "1__0", ".", "5.", "1/2", "９",
		"1e999999999", "0x1p9"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := ParseSize(text)
		if err != nil {
			return
		}
		if again, err := ParseSize(FormatSize(n)); n < 0 || again != n || err != nil {
			t.Errorf("%q is %d, written %q, read %d, %v", text, n, FormatSize(n), again, err)
		}
	})
}

func FuzzParseDuration(f *testing.F) {
	for _, seed := range []string{"3d", "1d12h", "72", "0", "1.5 h", "250µs", "1h30", "5 minutes", "",
		"9223372036854775807ns", "1ns1ns"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDuration(text)
		if err != nil {
			return
		}
		if again, err := ParseDuration(FormatDuration(d)); d < 0 || again != d || err != nil {
			t.Errorf("%q is %d, written %q, read %d, %v", text, d, FormatDuration(d), again, err)
		}
	})
}
