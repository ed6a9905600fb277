package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
)

// Type says how a flag, a file, a request and a form take a value.
type Type string

// The text of a List has commas between its elements, and the text of a ByTopic is a List of TOPIC=VALUE.
const (
	Text     Type = "text"
	Number   Type = "number"
	Switch   Type = "switch"
	Duration Type = "duration"
	List     Type = "list"
	ByTopic  Type = "byTopic"
)

// Form describes the values of a setting to people.
type Form struct {
	Type Type
	// Allowed continues the words "allowed:".
	Allowed string
	// Choices are offered by the console and by the shell's completion. Other values may be allowed too.
	Choices []string
}

// Value reads and writes one setting of a T. Setting, comparing and exporting all go through its text, so they cannot
// disagree.
type Value[T any] struct {
	Form
	// Get returns the same text for values that mean the same, and "" if the key cannot express the value.
	Get func(*T) string
	// The error of Set says what is allowed.
	Set func(*T, string) error
	// GetAttribute and SetAttribute do the same in the spelling of RocketMQ's attribute.
	GetAttribute func(*T) string
	SetAttribute func(*T, string) error
	// IsZero reports whether the field has its zero value, for which no attribute is stored. Clear gives it that value.
	IsZero func(*T) bool
	Clear  func(*T)
}

// Codec converts the values of one Go type.
type Codec[V any] struct {
	Form
	Format func(V) string
	// Parse returns ErrNotAllowed, or an error that gives a more exact reason.
	Parse func(string) (V, error)
	// FormatAttribute and ParseAttribute are needed only if RocketMQ's attribute has another spelling.
	FormatAttribute func(V) string
	ParseAttribute  func(string) (V, error)
}

// ErrNotAllowed refuses a value for which Form.Allowed is explanation enough.
var ErrNotAllowed = errors.New("the value is not allowed")

// Read is Parse with an error that says what is allowed.
func (c Codec[V]) Read(text string) (V, error) {
	value, err := c.Parse(strings.TrimSpace(text))
	if errors.Is(err, ErrNotAllowed) {
		return value, errors.New("allowed: " + c.Allowed)
	}
	if err != nil {
		return value, fmt.Errorf("%w; allowed: %s", err, c.Allowed)
	}
	return value, nil
}

// Field returns the Value of a setting that is one field of a T.
func Field[T, V any](c Codec[V], field func(*T) *V) Value[T] {
	setter := func(parse func(string) (V, error)) func(*T, string) error {
		return func(t *T, text string) error {
			value, err := parse(text)
			if err == nil {
				*field(t) = value
			}
			return err
		}
	}
	if c.FormatAttribute == nil {
		c.FormatAttribute = c.Format
	}
	if c.ParseAttribute == nil {
		c.ParseAttribute = c.Read
	}
	var zero V
	return Value[T]{
		Form:         c.Form,
		Get:          func(t *T) string { return c.Format(*field(t)) },
		Set:          setter(c.Read),
		GetAttribute: func(t *T) string { return c.FormatAttribute(*field(t)) },
		SetAttribute: setter(c.ParseAttribute),
		IsZero:       func(t *T) bool { return reflect.ValueOf(field(t)).Elem().IsZero() },
		Clear:        func(t *T) { *field(t) = zero },
	}
}

// Whole converts the whole numbers of a range.
func Whole[N int | int32 | int64](least, most N) Codec[N] {
	return Codec[N]{
		Form:   Form{Type: Number, Allowed: fmt.Sprintf("a whole number from %d to %d", least, most)},
		Format: func(n N) string { return strconv.FormatInt(int64(n), 10) },
		Parse: func(text string) (N, error) {
			n, err := quantity.ParseNumber(text)
			if err != nil || n < int64(least) || n > int64(most) {
				return 0, ErrNotAllowed
			}
			return N(n), nil
		},
	}
}

var (
	anyInt32 = Whole[int32](math.MinInt32, math.MaxInt32)
	anyInt64 = Whole[int64](math.MinInt64, math.MaxInt64)
)

// Bool converts true and false.
var Bool = Codec[bool]{
	Form:   Form{Type: Switch, Allowed: "true or false"},
	Format: strconv.FormatBool,
	Parse: func(text string) (bool, error) {
		value, err := quantity.ParseBool(text)
		if err != nil {
			return false, ErrNotAllowed
		}
		return value, nil
	},
}

// optional adds a word that stands for no value.
func optional[V any](none string, c Codec[V]) Codec[*V] {
	form := Form{Type: c.Type, Allowed: c.Allowed + ", or " + none}
	if c.Type == Switch {
		form.Choices = []string{none, "true", "false"}
	}
	return Codec[*V]{
		Form: form,
		Format: func(value *V) string {
			if value == nil {
				return none
			}
			return c.Format(*value)
		},
		Parse: func(text string) (*V, error) {
			if strings.EqualFold(text, none) {
				return nil, nil
			}
			value, err := c.Parse(text)
			return &value, err
		},
	}
}

var boolOrAuto = optional("auto", Bool)

// oneOf takes one of some words, in small or capital letters.
func oneOf(words ...string) Codec[string] {
	return Codec[string]{
		Form:   Form{Type: Text, Allowed: strings.Join(words, ", "), Choices: words},
		Format: func(word string) string { return cmp.Or(word, words[0]) },
		Parse: func(text string) (string, error) {
			for _, word := range words {
				if strings.EqualFold(word, text) {
					return word, nil
				}
			}
			return "", ErrNotAllowed
		},
	}
}

// SplitList returns the elements in the text of a List or a ByTopic.
func SplitList(text string) (elements []string) {
	for element := range strings.SplitSeq(text, ",") {
		if element = strings.TrimSpace(element); element != "" {
			elements = append(elements, element)
		}
	}
	return elements
}
