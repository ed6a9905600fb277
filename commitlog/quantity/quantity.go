// Package quantity reads and writes sizes, durations, numbers, truth values and lists as people type them. Flags, files
// and the HTTP API all use it, so they take the same spellings.
package quantity

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Bytes in a unit.
const (
	KiB = 1 << 10
	MiB = 1 << 20
	GiB = 1 << 30
	tib = 1 << 40
)

// Day is 24 hours.
const Day = 24 * time.Hour

// maxText bounds what is parsed as a number; no sensible one is as long.
const maxText = 100

var errNoUnit = errors.New("a number without a unit is ambiguous")

// sizeUnits are powers of 1024 in every spelling, as in RocketMQ's own defaults, the JVM and PostgreSQL.
var sizeUnits = map[string]int64{
	"": 1, "b": 1, "byte": 1, "bytes": 1,
	"k": KiB, "kb": KiB, "ki": KiB, "kib": KiB,
	"m": MiB, "mb": MiB, "mi": MiB, "mib": MiB,
	"g": GiB, "gb": GiB, "gi": GiB, "gib": GiB,
	"t": tib, "tb": tib, "ti": tib, "tib": tib,
}

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond,
	"us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millis": time.Millisecond,
	"millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": Day, "day": Day, "days": Day,
	"w": 7 * Day, "week": 7 * Day, "weeks": 7 * Day,
}

// quantity is a number with its unit as typed, "" for none.
type quantity struct {
	number string
	unit   string
}

// quantities cuts "1d12h", "1.5 GiB" or "3 days" into numbers and units; ok is false for other texts.
func quantities(text string) (list []quantity, ok bool) {
	rest := strings.TrimSpace(text)
	if rest == "" || len(rest) > maxText {
		return nil, false
	}
	for rest != "" {
		var q quantity
		q.number, rest = cut(rest, func(r rune) bool { return r >= '0' && r <= '9' || r == '.' || r == '_' })
		if q.number, ok = plainDigits(q.number); !ok {
			return nil, false
		}
		rest = strings.TrimSpace(rest)
		q.unit, rest = cut(rest, unicode.IsLetter)
		rest = strings.TrimSpace(rest)
		list = append(list, q)
	}
	return list, true
}

// cut splits text behind the first runes that belong.
func cut(text string, belongs func(rune) bool) (head, tail string) {
	end := strings.IndexFunc(text, func(r rune) bool { return !belongs(r) })
	if end < 0 {
		end = len(text)
	}
	return text[:end], text[end:]
}

// plainDigits takes the underscores out of 6_000_000. A number has digits, and at most one point.
func plainDigits(number string) (string, bool) {
	plain := strings.ReplaceAll(number, "_", "")
	digits := strings.Replace(plain, ".", "", 1)
	ok := digits != "" && !strings.Contains(digits, ".") && !strings.HasPrefix(number, "_") &&
		!strings.HasSuffix(number, "_") && !strings.Contains(number, "__")
	return plain, ok
}

// times is number × unit, cut to a whole number; false if that is above most.
func times(number string, unit, most int64) (int64, bool) {
	n, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, false
	}
	n.Mul(n, new(big.Rat).SetInt64(unit))
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	return whole.Int64(), whole.IsInt64() && whole.Int64() <= most
}

// ParseSize reads a number of bytes: 6000000, 64KiB, 64M, 1GB or 1.5GiB. All units are powers of 1024.
func ParseSize(text string) (int64, error) {
	list, ok := quantities(text)
	if !ok || len(list) != 1 {
		return 0, errors.New("is not a size")
	}
	unit, ok := sizeUnits[strings.ToLower(list[0].unit)]
	if !ok {
		return 0, fmt.Errorf("is not a size: there is no unit %q", list[0].unit)
	}
	n, ok := times(list[0].number, unit, math.MaxInt64)
	if !ok {
		return 0, errors.New("is too large")
	}
	return n, nil
}

// FormatSize writes a size with the largest unit that leaves no remainder.
func FormatSize(n int64) string {
	for _, u := range []struct {
		name  string
		bytes int64
	}{{"GiB", GiB}, {"MiB", MiB}, {"KiB", KiB}} {
		if n >= u.bytes && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10)
}

// ParseDuration reads 500ms, 72h, 3d, 1d12h or "90 minutes". A number without a unit is refused, except 0.
func ParseDuration(text string) (time.Duration, error) { return ParseDurationIn(text, 0) }

// ParseDurationIn takes a number without a unit to be in units of bare, if that is not 0.
func ParseDurationIn(text string, bare time.Duration) (time.Duration, error) {
	list, ok := quantities(strings.TrimPrefix(text, "+"))
	if !ok {
		return 0, errors.New("is not a duration")
	}
	var sum int64
	for _, q := range list {
		unit, known := durationUnits[strings.ToLower(q.unit)]
		if q.unit == "M" { // taken for minutes, 3M would delete what is to be kept for three months
			return 0, fmt.Errorf("%[1]sM can mean minutes or months: write %[1]sm, or the months in days", q.number)
		}
		if q.unit == "" && len(list) == 1 {
			unit, known = bare, true
			if zero := strings.Trim(q.number, "0.") == ""; !zero && bare == 0 {
				return 0, fmt.Errorf("%w: write %ss, %[2]sm, %[2]sh or %[2]sd", errNoUnit, q.number)
			}
		}
		if !known {
			return 0, fmt.Errorf("is not a duration: there is no unit %q", q.unit)
		}
		n, ok := times(q.number, int64(unit), math.MaxInt64-sum)
		if !ok {
			return 0, errors.New("is too long")
		}
		sum += n
	}
	return time.Duration(sum), nil
}

// FormatDuration writes a duration as ParseDuration reads it: whole days as 3d, others as 1h30m or 800ms.
func FormatDuration(d time.Duration) string {
	if d >= Day && d%Day == 0 {
		return strconv.FormatInt(int64(d/Day), 10) + "d"
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
