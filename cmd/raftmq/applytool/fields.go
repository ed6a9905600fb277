package applytool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
)

// shape is how the file writes the value of a field.
type shape uint8

const (
	single  shape = iota
	list          // its text has commas between the elements
	byTopic       // its text is a list of TOPIC=VALUE
)

// field is a key of the file. Reading, comparing and exporting all go through its text, so they cannot disagree.
type field[T any] struct {
	key   string
	shape shape
	// get returns the text, which is the same for values that mean the same. "" means that the key does not apply.
	get func(*T) string
	// set takes a text, or for byTopic each of its elements. Its error says what is allowed.
	set func(*T, string) error
	// excludes are keys that may not be given with this one.
	excludes []string
	// always says that an export has the key even with its default.
	always bool
	// mention is a word by which a refusal of the server is known to be about this key.
	mention string
}

// kind describes what a section of the file holds.
type kind[T any] struct {
	noun, section string
	fields        []field[T]
	// fresh returns one with the defaults, and an error if none can have the name.
	fresh func(name string) (T, error)
	name  func(*T) string
	// differs, unless it is nil, reports whether the broker groups have different settings.
	differs func(*T) bool
}

func (k *kind[T]) keys() []string {
	keys := make([]string, len(k.fields))
	for i, f := range k.fields {
		keys[i] = f.key
	}
	return keys
}

func (f field[T]) without(keys ...string) field[T] { f.excludes = keys; return f }
func (f field[T]) mentioned(word string) field[T]  { f.mention = word; return f }
func (f field[T]) exported() field[T]              { f.always = true; return f }
func (f field[T]) shaped(s shape) field[T]         { f.shape = s; return f }

// codec converts the values of one type.
type codec[V any] struct {
	format func(V) string
	parse  func(string) (V, error)
}

// plain is a field that has a place of its own.
func plain[T, V any](key string, c codec[V], at func(*T) *V) field[T] {
	return field[T]{
		key: key,
		get: func(t *T) string { return c.format(*at(t)) },
		set: func(t *T, text string) (err error) { *at(t), err = c.parse(text); return err },
	}
}

func number[N int | int32 | int64](least, most N) codec[N] {
	return codec[N]{func(n N) string { return fmt.Sprint(n) }, func(text string) (N, error) {
		n, err := quantity.ParseNumber(text)
		if err != nil || n < int64(least) || n > int64(most) {
			return 0, fmt.Errorf("allowed: a whole number from %d to %d", least, most)
		}
		return N(n), nil
	}}
}

var truth = codec[bool]{strconv.FormatBool, func(text string) (bool, error) {
	is, err := quantity.ParseBool(text)
	if err != nil {
		return false, errors.New("allowed: true and false")
	}
	return is, nil
}}

// optional adds a word for no value.
func optional[V any](none string, c codec[V]) codec[*V] {
	format := func(v *V) string {
		if v == nil {
			return none
		}
		return c.format(*v)
	}
	return codec[*V]{format, func(text string) (*V, error) {
		if strings.EqualFold(text, none) {
			return nil, nil
		}
		v, err := c.parse(text)
		if err != nil {
			return nil, fmt.Errorf("%w, or %s", err, none)
		}
		return &v, nil
	}}
}

// word takes one of some words in small or capital letters. The first one stands for "" if firstIsNone is set.
func word(firstIsNone bool, words ...string) codec[string] {
	return codec[string]{func(s string) string { return cmp.Or(s, words[0]) }, func(text string) (string, error) {
		switch i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, text) }); {
		case i < 0:
			return "", errors.New("allowed: " + strings.Join(words, ", "))
		case i == 0 && firstIsNone:
			return "", nil
		default:
			return words[i], nil
		}
	}}
}

func split(text string) (elements []string) {
	for e := range strings.SplitSeq(text, ",") {
		if e = strings.TrimSpace(e); e != "" {
			elements = append(elements, e)
		}
	}
	return elements
}
