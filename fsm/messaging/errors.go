package messaging

import (
	"errors"
	"fmt"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/queues"
	"raftmq/fsm/quota"
	"raftmq/fsm/raftnode"
)

// Reason says why a call failed. Front ends map it to their codes, and errors.Is finds it in an Error.
type Reason string

func (r Reason) Error() string { return string(r) }

// These reasons lie with this node or the cluster. The call may succeed when it is repeated, perhaps at another node.
const (
	ErrNotLeader      Reason = "this node does not lead"
	ErrOutcomeUnknown Reason = "leadership was lost, the outcome is unknown"
	ErrFailed         Reason = "the command failed on this node"
	ErrNoResult       Reason = "the state machine gave no result"
	ErrBusy           Reason = "this node is busy"
	ErrStopping       Reason = "this node is stopping"              // Value: how full the disks are
	ErrNotWriteable   Reason = "this node's store takes no message" // Value: how full the disks are
	ErrPeersFull      Reason = "the disks of so many replicas are full that no majority could store a message"
	ErrNoSegment      Reason = "the next commit log segment cannot be created; the disk may be full or slow"
	ErrStoreStalled   Reason = "the store has been busy with one write for too long"
	ErrNotReadable    Reason = "this node's store cannot be read"
	ErrNoSettings     Reason = "the cluster's settings are not known yet"
	ErrRecovering     Reason = "this node has not caught up with a leader since it started"
	ErrBehind         Reason = "this node may be behind" // Unconfirmed: what it has found
	ErrTooManyReads   Reason = "too many reads are waiting"
	ErrTooManyWaiting Reason = "too many receives are waiting"
	ErrUserLimit      Reason = "the user has reached a limit"
	ErrSendRate       Reason = "the send rate of a quota is exceeded"
)

// These reasons lie with the call itself.
const (
	ErrForbidden          Reason = "the user lacks a permission"
	ErrInvalid            Reason = "the request is invalid"
	ErrBlankTopic         Reason = "the topic's name is blank"
	ErrTopicCharacters    Reason = "the topic's name has illegal characters"
	ErrTopicLength        Reason = "the topic's name is too long"
	ErrGroupName          Reason = "the group's name is illegal"
	ErrReservedTopic      Reason = "clients may not send to this topic"
	ErrNoTopic            Reason = "the topic does not exist"
	ErrNoGroup            Reason = "the group does not exist"    // Value: why its name prevents its creation
	ErrNoQueue            Reason = "the topic has no such queue" // Number: the queue
	ErrGroupDisabled      Reason = "the group may not consume"
	ErrTopicNotReadable   Reason = "the topic may not be read"
	ErrTopicNotWriteable  Reason = "the topic may not be written"
	ErrQuota              Reason = "a quota is used up"
	ErrIllegalMessage     Reason = "the message is illegal"
	ErrMessageType        Reason = "the topic takes another type of message"
	ErrTooLarge           Reason = "the message is too large" // Number: the largest body
	ErrPropertiesTooLarge Reason = "the message's properties are too large"
	ErrNoMessage          Reason = "there is no such message" // Number: its offset in the commit log
	ErrWrongProducerGroup Reason = "the half message belongs to another producer group"
	ErrWrongHalfOffset    Reason = "the half message has another queue offset"
	ErrCommitted          Reason = "the transaction was committed before, and its message is delivered"
	ErrRolledBack         Reason = "the transaction was rolled back before, and its message is not delivered"
	ErrGivenUp            Reason = "the transaction was given up; ending it now needs feature level 6"
	ErrResumed            Reason = "the transaction was given up and then resumed, so a check decides it"
	ErrNotResumable       Reason = "the message is not a half message that was given up"
	ErrStaleHandle        Reason = "the receipt handle is no longer valid"
	ErrLevel              Reason = "the cluster's feature level is too low"
	ErrTimerTime          Reason = "the timer message's time is invalid"
	ErrTimerLevel         Reason = "timer messages need feature level 5; run raftmq cluster upgrade"
	ErrRecallHandle       Reason = "the recall handle is invalid"
	ErrRecallLate         Reason = "the message's time has come, so it may have been delivered"
	ErrFilterType         Reason = "the type of the filter is not supported"
	ErrFilter             Reason = "the filter expression is invalid"

	ErrLiteTopic             Reason = "the lite topic's name is illegal"
	ErrLiteBinding           Reason = "the consumer group is not bound to this topic"
	ErrLiteTopicLimit        Reason = "there are too many lite topics"
	ErrLiteSubscriptionLimit Reason = "there are too many subscriptions to lite topics"
)

var temporary = []Reason{ErrNotLeader, ErrOutcomeUnknown, ErrFailed, ErrNoResult, ErrBusy, ErrStopping, ErrNotWriteable,
	ErrPeersFull, ErrNoSegment, ErrStoreStalled, ErrNotReadable, ErrNoSettings, ErrRecovering, ErrBehind,
	ErrTooManyReads, ErrTooManyWaiting, ErrUserLimit, ErrSendRate}

// Temporary reports whether a call that failed with err may succeed when it is repeated.
func Temporary(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(temporary, e.Reason)
}

var forNextLeader = []error{ErrNotLeader, ErrOutcomeUnknown, ErrStopping, ErrRecovering, ErrBehind}

// ForNextLeader reports whether a call has failed only because this node does not lead, or cannot be sure that it does.
// Every front end repeats such a call at the next leader.
func ForNextLeader(err error) bool {
	return err != nil && slices.ContainsFunc(forNextLeader, func(r error) bool { return errors.Is(err, r) })
}

// Error is the error of every call of the Service: a reason with the facts that belong to it.
type Error struct {
	Reason      Reason
	Name        string // of the topic, group or type of filter
	Value       string
	Number      int64
	Topic       command.TopicConfig // with ErrNoQueue
	Unconfirmed *Error              // with ErrBehind
	Cause       error               // says more than the reason, if it is not nil
}

func (e *Error) Error() string {
	switch {
	case e.Cause != nil:
		return e.Cause.Error()
	case e.Name != "":
		return string(e.Reason) + ": " + e.Name
	}
	return string(e.Reason)
}

// Is reports whether target is the error's reason.
func (e *Error) Is(target error) bool { return target == error(e.Reason) }

func (e *Error) Unwrap() error { return e.Cause }

// failure returns an Error that a sentence describes.
func failure(reason Reason, format string, args ...any) error {
	return &Error{Reason: reason, Cause: fmt.Errorf(format, args...)}
}

// forbidden turns the result of a caller's check of permissions into an Error, or nil.
func forbidden(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Reason: ErrForbidden, Cause: err}
}

func (s *Service) tooLarge() error {
	return &Error{
		Reason: ErrTooLarge,
		Number: int64(s.MaxMessageSize),
		Cause:  fmt.Errorf("%s: a body may have %d bytes, and properties 32 KB", ErrTooLarge, s.MaxMessageSize),
	}
}

// typed turns an error of Raft, the state machine or the store into an Error. It leaves nil and an Error as they are.
func (s *Service) typed(err error) error {
	reason := ErrFailed
	switch _, ok := err.(*Error); {
	case ok || err == nil:
		return err
	case errors.Is(err, raftnode.ErrTooLarge):
		return s.tooLarge()
	case errors.Is(err, raftnode.ErrNotLeader), errors.Is(err, raftnode.ErrClosed):
		reason = ErrNotLeader
	case errors.Is(err, raftnode.ErrLeadershipLost):
		reason = ErrOutcomeUnknown
	case errors.Is(err, raftnode.ErrBusy), errors.Is(err, queues.ErrFetching), errors.Is(err, lite.ErrNotReady):
		reason = ErrBusy
	case errors.Is(err, quota.ErrRate):
		reason = ErrSendRate
	case errors.Is(err, quota.ErrFull):
		reason = ErrQuota
	case errors.Is(err, command.ErrNoResult):
		reason = ErrNoResult
	}
	return &Error{Reason: reason, Cause: err}
}
