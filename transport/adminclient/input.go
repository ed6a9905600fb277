package adminclient

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// firstMillis is the least number that counts as a time in milliseconds: in 1973.
const firstMillis = 100_000_000_000

// timeLayouts are how people write times, in the local zone unless they name one. RocketMQ's tools write the last.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05",
	"2006-01-02 15:04", "2006-01-02", "2006-01-02#15:04:05"}

// ParseTime reads a time that has passed: a date, an hour of today, how long ago it was, or milliseconds since 1970.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= firstMillis {
		return time.UnixMilli(n), nil
	}
	if text == "now" {
		return now, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n >= 0 {
			return now.AddDate(0, 0, -n), nil
		}
	}
	for _, layout := range []string{"15:04", "15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0,
				now.Location()), nil
		}
	}
	date, millis := text, time.Duration(0)
	i := strings.LastIndexByte(text, ':')
	if strings.Contains(text, "#") && strings.Count(text, ":") == 3 {
		n, err := strconv.ParseUint(text[i+1:], 10, 10)
		if err != nil {
			return time.Time{}, errTime
		}
		date, millis = text[:i], time.Duration(n)*time.Millisecond
	}
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, date, now.Location()); err == nil {
			return t.Add(millis), nil
		}
	}
	return time.Time{}, errTime
}

var errTime = errors.New("a time: 2026-12-24T18:30, 18:30 (today), 2h (ago), or milliseconds since 1970")

// ErrNegativeOffset is ParseTarget's error for a number below 0.
var ErrNegativeOffset = errors.New("allowed: 0 and more")

// These are the ends of a queue.
const (
	First = "first"
	Last  = "last"
)

// ParseEnd returns First or Last, also for Kafka's words. For any other text it returns "".
func ParseEnd(text string) string {
	return map[string]string{First: First, "earliest": First, Last: Last, "latest": Last}[strings.ToLower(text)]
}

// ParseTarget reads where a group is to continue: first, last, an offset, or a time as ParseTime reads it.
func ParseTarget(text string, now time.Time) (Target, error) {
	if end := ParseEnd(text); end != "" {
		return Target{First: end == First, Last: end == Last}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n < firstMillis {
		if n < 0 {
			return Target{}, ErrNegativeOffset
		}
		return Target{Offset: &n}, nil
	}
	at, err := ParseTime(text, now)
	if err != nil {
		return Target{}, fmt.Errorf("allowed: first, last, an offset, or %w", err)
	}
	return Target{Time: at}, nil
}

// CheckName refuses a topic's or group's name that no broker takes.
func CheckName(name string, limit int) error {
	for _, c := range []byte(name) {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			strings.IndexByte("%|_-", c) >= 0) {
			return errors.New("allowed: letters, digits and % | _ -")
		}
	}
	if len(name) > limit {
		return fmt.Errorf("allowed: %d characters, it has %d", limit, len(name))
	}
	return nil
}
