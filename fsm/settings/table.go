// Package settings describes each setting of a topic and of a consumer group once: OfTopics and OfGroups have one row
// for each. The flags of commands, the files of raftmq apply, the HTTP API, the console's forms, the leader's checks,
// restores and imports all come from these rows. docs/internals/code.md has the recipe for a new setting.
//
// The package knows no cluster. Rules that depend on a cluster's state are in fsm/catalog, and the settings of a server
// are in cmd/raftmq/app.
package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
)

//go:generate go test -run TestTheManualListsAllSettings -update

// Setting is a row of a Table.
type Setting[T any] struct {
	// Key is the name of the flag, and the key in a file. JSON is the name in the HTTP API.
	Key, JSON string
	// Label is the title of the field in the console. Help explains the setting at every entrance.
	Label, Help string
	// Example is an allowed value that is not the default.
	Example string
	Value[T]
	// Attribute is the setting's name among RocketMQ's attributes, if it is stored or sent as an attribute.
	Attribute string
	// Level is the feature level that every value except the default needs. LevelOf has the levels of single values.
	Level   command.Level
	LevelOf map[string]command.Level
	// Excludes are the keys that may not be given together with this key.
	Excludes []string
	// Redundant, unless it is nil, reports whether another key says the same. An export then leaves this key out.
	Redundant func(*T) bool
	// AlwaysExported says that an export has the key even with its default.
	AlwaysExported bool
	// Advanced says that few people need the setting. The console shows it on request.
	Advanced bool
	// Note is what a user is told who changes the setting to another value than the default.
	Note string
	// Risky has the values that are more likely a mistake than a wish, each with the reason for refusing it. A file may
	// have them, because an export must describe any cluster.
	Risky map[string]string
}

// Shown returns the value as an export writes it, or "" if the key does not apply.
func (s *Setting[T]) Shown(t *T) string {
	if s.Redundant != nil && s.Redundant(t) {
		return ""
	}
	return s.Get(t)
}

// Table has all settings of a T.
type Table[T any] []*Setting[T]

// Values has the texts of some settings by their keys.
type Values map[string]string

// Has reports whether one of the keys is given.
func (v Values) Has(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return v[key] != "" })
}

// Error is the refusal of one setting. Its text does not name the setting, because each entrance has its own name for
// it.
type Error struct {
	Key string
	Err error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Refuse returns an Error.
func Refuse(key, format string, args ...any) error { return &Error{key, fmt.Errorf(format, args...)} }

// KeyOf returns the key of the setting that an error is about, or "".
func KeyOf(err error) string {
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.Key
	}
	return ""
}

// Keys returns all keys in the order of the table.
func (table Table[T]) Keys() []string {
	keys := make([]string, len(table))
	for i, s := range table {
		keys[i] = s.Key
	}
	return keys
}

// ByKey returns a setting, or nil.
func (table Table[T]) ByKey(key string) *Setting[T] {
	return table.find(func(s *Setting[T]) bool { return s.Key == key })
}

// ByJSON returns a setting, or nil. It ignores case, as encoding/json does for the other fields of a request.
func (table Table[T]) ByJSON(name string) *Setting[T] {
	return table.find(func(s *Setting[T]) bool { return strings.EqualFold(s.JSON, name) })
}

// ByAttribute returns a setting, or nil.
func (table Table[T]) ByAttribute(name string) *Setting[T] {
	return table.find(func(s *Setting[T]) bool { return s.Attribute == name && name != "" })
}

func (table Table[T]) find(match func(*Setting[T]) bool) *Setting[T] {
	if i := slices.IndexFunc(table, match); i >= 0 {
		return table[i]
	}
	return nil
}

// Contradiction returns two of the given settings that exclude each other, or nil twice.
func (table Table[T]) Contradiction(given Values) (first, second *Setting[T]) {
	for _, s := range table {
		for _, other := range s.Excludes {
			if given.Has(s.Key) && given.Has(other) {
				return s, table.ByKey(other)
			}
		}
	}
	return nil, nil
}

// Blamed returns which of the given settings is meant by the refusal of a key, or nil. That is the key itself, or a key
// that sets the same in another way.
func (table Table[T]) Blamed(key string, given Values) *Setting[T] {
	refused := table.ByKey(key)
	if refused == nil {
		return nil
	}
	return table.find(func(s *Setting[T]) bool {
		_, isGiven := given[s.Key]
		return isGiven && (s == refused || slices.Contains(s.Excludes, key) || slices.Contains(refused.Excludes, s.Key))
	})
}

// Set gives t some values, and keeps its other settings. Its error is an Error.
func (table Table[T]) Set(t *T, values Values) error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		s := table.ByKey(key)
		if s == nil {
			return Refuse(key, "this version of raftmq has no setting %.80q: upgrade the cluster", key)
		}
		if err := s.Set(t, values[key]); err != nil {
			return &Error{key, err}
		}
	}
	return nil
}

// CheckRisks refuses a Risky value among the given settings, which t has taken.
func (table Table[T]) CheckRisks(t *T, given Values) error {
	for _, s := range table {
		if reason := s.Risky[s.Get(t)]; reason != "" && given.Has(s.Key) {
			return Refuse(s.Key, "%s", reason)
		}
	}
	return nil
}

// Get returns the values of some keys. An unknown key gets an empty value, so that Set refuses it.
func (table Table[T]) Get(t *T, keys []string) Values {
	values := Values{}
	for _, key := range keys {
		values[key] = ""
		if s := table.ByKey(key); s != nil {
			values[key] = s.Get(t)
		}
	}
	return values
}

// Changes returns the values with which Set turns was into becomes.
func (table Table[T]) Changes(was, becomes *T) Values {
	values := Values{}
	for _, s := range table {
		if text := s.Shown(becomes); text != "" && text != s.Shown(was) {
			values[s.Key] = text
		}
	}
	return values
}

// isSet reports whether a setting has changed to another value than its field's zero value.
func (s *Setting[T]) isSet(was, becomes *T) bool {
	text := s.Get(becomes)
	return text != s.Get(was) && text != s.Get(new(T))
}

// Check refuses a change that cannot be stored as attributes, or that some node of a cluster at a feature level might
// not understand.
func (table Table[T]) Check(was, becomes *T, level command.Level) error {
	for _, s := range table {
		if !s.isSet(was, becomes) {
			continue
		}
		if s.Attribute != "" {
			if err := s.SetAttribute(new(T), s.GetAttribute(becomes)); err != nil {
				return &Error{s.Key, err}
			}
		}
		if needed := max(s.Level, s.LevelOf[s.Get(becomes)]); level < needed {
			return &Error{s.Key, LevelError("it", needed)}
		}
	}
	return nil
}

// LevelError is the refusal of something that needs a higher feature level than the cluster has.
func LevelError(what string, needed command.Level) error {
	return fmt.Errorf("%s needs feature level %d: run raftmq cluster upgrade when all nodes have this version", what,
		needed)
}

// Notes returns the Note of each setting that a change turns on or alters.
func (table Table[T]) Notes(was, becomes *T) (notes []string) {
	for _, s := range table {
		if s.Note != "" && s.isSet(was, becomes) {
			notes = append(notes, s.Note)
		}
	}
	return notes
}

// ReadAttributes gives t the settings that are among RocketMQ's attributes. It skips what it cannot read.
func (table Table[T]) ReadAttributes(t *T, attributes map[string]string) {
	for name, text := range attributes {
		if s := table.ByAttribute(name); s != nil {
			_ = s.SetAttribute(t, text)
		}
	}
}

// Attributes returns the attributes that stand for the settings of t, or nil if there are none. Those of stored that
// still mean the same keep their spelling, and those that are no settings stay.
func (table Table[T]) Attributes(t *T, stored map[string]string) map[string]string {
	var was T
	table.ReadAttributes(&was, stored)
	attributes := map[string]string{}
	maps.Copy(attributes, stored)
	for _, s := range table {
		switch {
		case s.Attribute == "" || s.Get(t) == s.Get(&was):
		case s.isSet(&was, t):
			attributes[s.Attribute] = s.GetAttribute(t)
		default:
			delete(attributes, s.Attribute)
		}
	}
	if len(attributes) == 0 {
		return nil
	}
	return attributes
}
