// Package accounted holds a history against the invariant Accounted-For (docs/internals/invariants.md) and against the
// figures that the product reports. Tests of the server's module and of jepsen's import it; nothing else does.
//
// A history is what producers, listeners and operators did and saw. It may be concurrent and may have unknown outcomes,
// so the checker works with bounds: it reports only what no order of the events explains. A history without overlaps
// and without unknown outcomes is judged exactly.
package accounted

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Kind says what happened.
type Kind int

// The kinds of events, with the fields that each one uses beside Start, End and Outcome.
const (
	// Send: Message, Topic, Tag, Due, Transaction, Copies. One event stands for all attempts.
	Send Kind = iota + 1
	// Commit: Message. The producer commits a transaction, also as its answer to a check.
	Commit
	// Withdraw: Message. The producer rolls a transaction back, or recalls a timer message.
	Withdraw
	// GiveUp: Message. The product reports that it has given a transaction up.
	GiveUp
	// Subscribe: Group, Topic, Tags, FromEnd, Pulls, Polls. By End the group has its starting position in every queue.
	Subscribe
	// Deliver: Group, Message, Copy, Attempt, Until. A consumer has asked at Start and has the message at End.
	Deliver
	// Consume: Group, Message, Copy, Attempt. A listener has succeeded. The outcome is that of its acknowledgement.
	Consume
	// Fail: Group, Message, Copy. A listener has seen the message, and has failed it or has let its time pass.
	Fail
	// Release: Group, Message, Copy. A consumer gives a message back before its time, whether or not it has failed it.
	Release
	// DeadLetter: Group, Message, Copy. It was found among the group's dead letters.
	DeadLetter
	// Skip: Group, Topic, Count. An operator has moved the group forward, and was told how many messages that skips.
	Skip
	// Delete: Message. Retention has deleted it.
	Delete
	// Report: Group, Figures, Drained. The product adds its figures up queue by queue, so take them while no message
	// moves, or until two readings are equal.
	Report
)

var kindNames = [...]string{
	Send:       "send",
	Commit:     "commit",
	Withdraw:   "withdraw",
	GiveUp:     "give up",
	Subscribe:  "subscribe",
	Deliver:    "deliver",
	Consume:    "consume",
	Fail:       "fail",
	Release:    "release",
	DeadLetter: "dead letter",
	Skip:       "skip",
	Delete:     "delete",
	Report:     "report",
}

func (k Kind) String() string { return kindNames[k] }

// Outcome is what the caller knows of an event's effect.
type Outcome int

// The outcomes.
const (
	OK      Outcome = iota // it took effect between Start and End
	Unknown                // it may take effect at any time after Start
	Refused                // it has no effect
)

// Event is one step of a history. The order of events in a history means nothing; their times do. What is only found
// afterwards, such as a dead letter, has the Start 0.
type Event struct {
	Kind       Kind
	Start, End time.Duration
	Outcome    Outcome

	Message      string // a name that no other message of the history has
	Topic, Group string

	Tag         string
	Due         time.Duration // the earliest delivery of a delayed or timer message, else 0
	Transaction bool
	Copies      int // how often the attempts of a send may have stored it (1)

	Tags    []string // those that the group wants (all)
	FromEnd bool     // what was readable before End is not the group's own
	Pulls   bool     // the group commits offsets, so any message may come again
	Polls   bool     // it commits only up to what it got, so the lag keeps filtered messages at the end of a queue

	Copy    int64         // tells the stored copies of a message apart, and stays the same in retries
	Attempt int           // grows with each delivery of a copy to a group; 0 if it is not known
	Until   time.Duration // the earliest end of the invisible time; 0 if there is none

	Count int

	Figures Figures
	// Drained says that the group's consumers have gone on until nothing more came, that all timers were due, and that
	// producers have answered the checks of their transactions. No message changes its state afterwards.
	Drained bool
}

// String has the fields that tell the story of one message.
func (e Event) String() string {
	text := fmt.Sprintf("%v to %v: %v %s, %s", e.Start, e.End, e.Kind, e.Message,
		[...]string{OK: "ok", Unknown: "unknown", Refused: "refused"}[e.Outcome])
	switch {
	case e.Kind == Send:
		text += fmt.Sprintf(", to %s, due at %v, at most %d copies", e.Topic, e.Due, max(e.Copies, 1))
	case e.Group != "":
		text += fmt.Sprintf(", in %s, copy %d, attempt %d", e.Group, e.Copy, e.Attempt)
	}
	return text
}

// Figures are what the product reports of a group, as `raftmq group list` shows them.
type Figures struct {
	Lag, InFlight, WaitingRetries, DeadLetters, Lost int64
}

// Rule names what a Violation breaks.
type Rule string

// The rules.
const (
	Unjudged     Rule = "history incomplete"
	Vanished     Rule = "in no state"
	Stalled      Rule = "never comes"
	NotItsOwn    Rule = "not the group's message"
	Early        Rule = "delivered early"
	Multiplied   Rule = "stored too often"
	HeldTwice    Rule = "in flight twice"
	CameAgain    Rule = "consumed and not finished"
	NeverFailed  Rule = "dead letter that no listener has failed"
	Uncommitted  Rule = "delivered without a commit"
	Withdrawn    Rule = "delivered after a rollback or recall"
	LeftOpen     Rule = "transaction neither ended nor reported"
	WrongSkip    Rule = "wrong number of skipped messages"
	WrongLag     Rule = "wrong lag"
	WrongFlight  Rule = "wrong number in flight"
	WrongLetters Rule = "wrong number of dead letters"
	WrongLost    Rule = "wrong number of lost messages"
)

// Violation is one thing that Check has found.
type Violation struct {
	Rule           Rule
	Group, Message string // "" where it is not about one
	Detail         string
}

func (v Violation) String() string {
	text := string(v.Rule) + ": "
	if v.Group != "" {
		text += "group " + v.Group + ": "
	}
	if v.Message != "" {
		text += v.Message + " "
	}
	return text + v.Detail
}

// States counts the acknowledged messages by their state at the end, once for each group. It shows whether a history
// has reached the states that it was made for.
type States struct {
	Consumed, Filtered, DeadLetters, Skipped, Lost int
	// NotOwn lay before a starting position. Withdrawn and GivenUp never became readable.
	NotOwn, Withdrawn, GivenUp int
}

func (s States) String() string {
	var parts []string
	for _, state := range []struct {
		n    int
		name string
	}{
		{s.Consumed, "consumed"}, {s.Filtered, "filtered out"}, {s.DeadLetters, "dead letters"}, {s.Skipped, "skipped"},
		{s.Lost, "lost"}, {s.NotOwn, "before the start"}, {s.Withdrawn, "withdrawn"}, {s.GivenUp, "given up"},
	} {
		if state.n > 0 {
			parts = append(parts, fmt.Sprint(state.n, " ", state.name))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "no messages")
}

// Verdict is the result of Check.
type Verdict struct {
	Violations []Violation
	States     States
}
