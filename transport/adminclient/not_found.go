package adminclient

import (
	"errors"
	"fmt"
	"regexp"
)

// ErrNoTopic: a topic that the cluster does not have.
var ErrNoTopic = errors.New("does not exist")

// ErrNoGroup: a consumer group that the cluster does not know.
var ErrNoGroup = errors.New("does not exist")

// NotFound is ErrNoTopic or ErrNoGroup with the name that was asked for.
type NotFound struct {
	Name string
	noun string
	kind error
}

func (e *NotFound) Error() string { return fmt.Sprintf("%s %s %v", e.noun, e.Name, e.kind) }
func (e *NotFound) Unwrap() error { return e.kind }

// NoTopic returns the NotFound of a topic.
func NoTopic(name string) error { return &NotFound{name, "topic", ErrNoTopic} }

// NoGroup returns the NotFound of a consumer group.
func NoGroup(name string) error { return &NotFound{name, "group", ErrNoGroup} }

// noGroupRemark is how a leader refuses an operation on an unknown consumer group. That refusal has no code of its own.
var noGroupRemark = regexp.MustCompile(`^group \S+ does not exist$`)

// lacksGroup reports whether a broker group does not know the consumer group of an operation.
func lacksGroup(err error) bool { return err != nil && noGroupRemark.MatchString(err.Error()) }
