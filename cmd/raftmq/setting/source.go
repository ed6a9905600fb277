package setting

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"raftmq/commitlog/quantity"
)

// Source is where a value was typed.
type Source struct {
	// Kind is one of the constants below.
	Kind string `json:"source"`
	// Key is the flag, the environment variable or the key in the file, as typed.
	Key  string `json:"key,omitempty"`
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
}

// Values of Source.Kind.
const (
	FromFlag        = "flag"
	FromEnvironment = "environment"
	FromFile        = "file"
	FromDefault     = "default"
	Derived         = "derived" // from other settings or from this machine
)

// String names the place and the setting, as a message begins.
func (s Source) String() string {
	switch s.Kind {
	case FromFlag:
		return "--" + s.Key
	case FromEnvironment:
		return "environment variable " + s.Key
	case FromFile:
		return fmt.Sprintf("%s line %d: %s", s.File, s.Line, s.Key)
	}
	return s.Key
}

// Error says what is wrong with one value.
type Error struct {
	Source Source
	Value  string // as typed
	Err    error  // what is allowed, or the reason
}

// predicate matches a reason that continues the sentence of which the value is the subject. It chooses only the
// punctuation.
var predicate = regexp.MustCompile(`^(is|has|holds|names|needs|begins|exists|contains|contradicts|must|cannot) `)

func (e *Error) Error() string {
	reason := e.Err.Error()
	if predicate.MatchString(reason) {
		return fmt.Sprintf("%s %q %s", e.Source, e.Value, reason)
	}
	return fmt.Sprintf("%s %q: %s", e.Source, e.Value, e.Err)
}

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Err }

// FlagError says what is wrong with a flag's value. reason is "allowed: …", or says what else is wrong.
func FlagError(flag string, value any, reason string) error {
	return WrapFlagError(flag, value, errors.New(reason))
}

// WrapFlagError is FlagError for a reason that callers can inspect.
func WrapFlagError(flag string, value any, reason error) error {
	if d, ok := value.(time.Duration); ok {
		value = quantity.FormatDuration(d)
	}
	return &Error{Source{Kind: FromFlag, Key: flag}, fmt.Sprint(value), reason}
}

// Required is the error for a flag that is missing. what describes its value.
func Required(flag, what string) error { return fmt.Errorf("--%s is required: give it %s", flag, what) }
