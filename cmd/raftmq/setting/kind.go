package setting

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
)

// Kind is a kind of value: how it is read, how it is written, and what is allowed.
type Kind struct {
	// Type stands for the value in help texts.
	Type string
	// Allowed completes "allowed: …"; Forms, if any, says how the value is spelled.
	Allowed, Forms string

	read  func(text string) (any, error)
	write func(any) string
	list  bool          // several values may be given
	unit  time.Duration // what RocketMQ counts a duration in, 0 for other kinds
	// nearest returns the allowed value that is nearest to a number in RocketMQ's form. It is nil for other kinds.
	nearest func(text string) (any, error)
}

// These are the units in which the tables of settings give defaults and limits.
const (
	KiB = quantity.KiB
	MiB = quantity.MiB
	GiB = quantity.GiB
	Day = quantity.Day
)

// Refused says why a value is not accepted, and what is.
type Refused struct {
	Reason  string // may be empty: the value is well formed and not allowed
	Allowed string
}

func (e *Refused) Error() string {
	switch {
	case e.Reason == "":
		return "allowed: " + e.Allowed
	case e.Allowed == "":
		return e.Reason
	}
	return e.Reason + "; allowed: " + e.Allowed
}

// Read returns the value of a text as typed, or a *Refused.
func (k Kind) Read(text string) (any, error) {
	value, err := k.read(text)
	if err == nil {
		return value, nil
	}
	refused := &Refused{Allowed: k.Allowed}
	if !errors.Is(err, ErrNotAllowed) {
		refused.Reason = err.Error()
		if k.Forms != "" {
			refused.Allowed += ", " + k.Forms
		}
	}
	return nil, refused
}

// CheckFlag refuses a flag's value that was read elsewhere and is not allowed.
func (k Kind) CheckFlag(flag string, value any) error {
	text := k.write(value)
	if _, err := k.Read(text); err != nil {
		return &Error{Source{Kind: FromFlag, Key: flag}, text, err}
	}
	return nil
}

// readTyped is Read for values of flags, environment and file. What no other spelling fits may be a number as Go and
// YAML write it: 0x10, 1e6, 75.0.
func (k Kind) readTyped(text string) (any, error) {
	value, err := k.Read(text)
	var refused *Refused
	if number := plainNumber(text); number != text && errors.As(err, &refused) && refused.Reason != "" {
		if value, nerr := k.Read(number); nerr == nil {
			return value, nil
		}
	}
	return value, err
}

// Write returns the text of a value, which Read reads again.
func (k Kind) Write(value any) string { return k.write(value) }

// ErrNotAllowed refuses a value for which Kind.Allowed is explanation enough.
var ErrNotAllowed = errors.New("is not allowed")

func number[N int | int64 | time.Duration](
	parse func(string) (N, error), format func(N) string, least, most N, multiple N,
) (read func(string) (any, error), write func(any) string) {
	read = func(text string) (any, error) {
		n, err := parse(text)
		if err == nil && (n < least || n > most || multiple > 0 && n%multiple != 0) {
			err = ErrNotAllowed
		}
		return n, err
	}
	return read, func(v any) string { return format(v.(N)) }
}

func nearest[N int | int64 | time.Duration](parse func(string) (N, error), least, most N) func(string) (any, error) {
	return func(text string) (any, error) {
		n, err := parse(text)
		if err == nil && n < 0 {
			err = ErrNotAllowed // it may have meant "no limit"
		}
		return min(max(n, least), most), err
	}
}

// Number is a whole number from least to most.
func Number(least, most int) Kind {
	parse := func(text string) (int, error) {
		n, err := quantity.ParseNumber(text)
		return int(n), err
	}
	k := Kind{Type: "number", Allowed: fmt.Sprintf("%d to %d", least, most)}
	k.read, k.write = number(parse, strconv.Itoa, least, most, 0)
	k.nearest = nearest(parse, least, most)
	return k
}

// Percent is a whole number from least to most, with or without a percent sign.
func Percent(least, most int) Kind {
	k := Number(least, most)
	k.Type = "percent"
	read := k.read
	k.read = func(text string) (any, error) { return read(strings.TrimSuffix(strings.TrimSpace(text), "%")) }
	k.nearest = nearest(func(text string) (int, error) {
		if share, err := strconv.ParseFloat(text, 64); err == nil && share > 0 && share < 1 {
			return int(math.Round(100 * share)), nil // as in the system properties of RocketMQ's JVM
		}
		return strconv.Atoi(text)
	}, least, most)
	return k
}

const sizeForms = "in bytes or with KiB, MiB or GiB"

// Size is a number of bytes (int64) from least to most.
func Size(least, most int64) Kind {
	k := Kind{Type: "size", Allowed: quantity.FormatSize(least) + " to " + quantity.FormatSize(most), Forms: sizeForms}
	k.read, k.write = number(quantity.ParseSize, quantity.FormatSize, least, most, 0)
	k.nearest = nearest(quantity.ParseSize, least, most)
	return k
}

// SizeInPages is a Size that is a multiple of page.
func SizeInPages(least, most, page int64) Kind {
	k := Size(least, most)
	if (most+page)%GiB == 0 {
		k.Allowed = quantity.FormatSize(least) + " to below " + quantity.FormatSize(most+page)
	}
	k.Allowed += ", a multiple of " + quantity.FormatSize(page)
	k.read, k.write = number(quantity.ParseSize, quantity.FormatSize, least, most, page)
	k.nearest = nil
	return k
}

const durationForms = "with the units ms, s, m, h, d or w, such as 90s or 1d12h"

// Duration is a time.Duration from least to most. unit is what RocketMQ counts it in.
func Duration(least, most, unit time.Duration) Kind {
	allowed := quantity.FormatDuration(least) + " to " + quantity.FormatDuration(most)
	k := Kind{Type: "duration", Allowed: allowed, Forms: durationForms}
	k.unit = unit
	k.read, k.write = number(quantity.ParseDuration, quantity.FormatDuration, least, most, 0)
	inUnit := func(text string) (time.Duration, error) { return quantity.ParseDurationIn(text, unit) }
	k.nearest = nearest(inUnit, least, most)
	return k
}

// Or0 allows 0 beside the range; meaning says what it does.
func (k Kind) Or0(meaning string) Kind {
	read := k.read
	k.Allowed += ", or 0: " + meaning
	k.read = func(text string) (any, error) {
		value, err := read(text)
		if errors.Is(err, ErrNotAllowed) && (value == int64(0) || value == time.Duration(0) || value == 0) {
			err = nil
		}
		return value, err
	}
	return k
}

// Bool is true or false.
func Bool() Kind {
	return Kind{
		Type:    "",
		Allowed: "true or false",
		read:    func(text string) (any, error) { return quantity.ParseBool(text) },
		write:   func(v any) string { return strconv.FormatBool(v.(bool)) },
	}
}

// Word is one of several words, in small or capital letters. "warn|warning" is the word warn, which may be typed
// warning.
func Word(words ...string) Kind {
	names := make([]string, len(words))
	for i, w := range words {
		names[i], _, _ = strings.Cut(w, "|")
	}
	read := func(text string) (string, error) {
		for i, w := range words {
			if slices.ContainsFunc(strings.Split(w, "|"),
				func(form string) bool { return normalized(form) == normalized(text) }) {
				return names[i], nil
			}
		}
		return "", ErrNotAllowed
	}
	return Text(strings.Join(names, "|"), strings.Join(names, ", "), read)
}

// Text is a string. read checks it and may write it in another way; an error without a text of its own is
// ErrNotAllowed.
func Text(kind, allowed string, read func(text string) (string, error)) Kind {
	return Kind{
		Type:    kind,
		Allowed: allowed,
		read: func(text string) (any, error) {
			text = strings.TrimSpace(text)
			if err := unfilled(text); err != nil {
				return text, err
			}
			return read(text)
		},
		write: func(v any) string { return v.(string) },
	}
}

// Several is a Text whose parts may also be given as a list.
func (k Kind) Several() Kind {
	k.list = true
	return k
}

// List is a []string of items separated by commas, semicolons or blanks.
func List(kind, allowed string, check func(item string) error) Kind {
	return Kind{
		Type:    kind,
		Allowed: allowed,
		list:    true,
		read: func(text string) (any, error) {
			if err := unfilled(text); err != nil {
				return nil, err
			}
			list := quantity.SplitList(text)
			for _, item := range list {
				if err := check(item); err != nil {
					return nil, fmt.Errorf("%q %w", item, err)
				}
			}
			return list, nil
		},
		write: func(v any) string { return strings.Join(v.([]string), ",") },
	}
}

// readProperty reads RocketMQ's form of a value: durations are numbers of a fixed unit there.
func (k Kind) readProperty(text string) (any, error) {
	if k.unit != 0 {
		if d, err := quantity.ParseDurationIn(text, k.unit); err == nil {
			text = quantity.FormatDuration(d.Round(time.Microsecond)) // 20 minutes are 0.333… hours
		}
	}
	return k.Read(text)
}

// writeProperty writes RocketMQ's form of a value.
func (k Kind) writeProperty(value any) string {
	switch v := value.(type) {
	case time.Duration:
		if k.unit != 0 {
			return strconv.FormatFloat(float64(v)/float64(k.unit), 'f', -1, 64)
		}
	case int64:
		return strconv.FormatInt(v, 10)
	}
	return k.write(value)
}
