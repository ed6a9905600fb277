package accounted

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// never is later than every event.
const never = time.Duration(math.MaxInt64)

// moment bounds when something first happened: not before may, and certainly by must.
type moment struct{ may, must time.Duration }

var notHappened = moment{never, never}

func (m *moment) add(e *Event) {
	m.may = min(m.may, e.Start)
	if e.Outcome == OK {
		m.must = min(m.must, e.End)
	}
}

// message is what happened to one message, whatever the group.
type message struct {
	*Event                                 // its Send
	committed, withdrawn, givenUp, deleted moment
	seen                                   time.Duration // when the first consumer had it
}

func (m *message) copies() int { return max(m.Copies, 1) }

// readable bounds when the message came into its queue.
func (m *message) readable() moment {
	at := moment{max(m.Start, m.Due), m.seen}
	switch {
	case m.Outcome == Refused || m.withdrawn.must != never:
		return notHappened
	case m.Transaction:
		if at.may = max(at.may, m.committed.may); m.Due == 0 {
			at.must = min(at.must, m.committed.must)
		}
	case m.Due == 0 && m.Outcome == OK:
		at.must = min(at.must, m.End)
	}
	return at
}

// promised reports whether the message must be readable at the end, which is at the given time.
func (m *message) promised(end time.Duration) bool {
	if m.seen < end {
		return m.Outcome != Refused && m.withdrawn.must == never
	}
	if m.Outcome != OK || m.withdrawn.may != never {
		return false
	}
	return !m.Transaction || m.committed.must != never || m.committed.may != never && m.givenUp.may == never
}

// checker has a history sorted by message and by group.
type checker struct {
	Verdict
	messages map[string]*message
	sent     []*message // in the order of sending
	groups   map[string]*group
	names    []string // of the groups, in the order of their subscriptions
}

// Check judges a history. Each group needs a Report with Drained. The same history gives the same Verdict.
func Check(history []Event) Verdict {
	events := make([]*Event, 0, len(history))
	for i := range history {
		if e := &history[i]; e.Outcome != Refused || e.Kind == Send {
			events = append(events, e)
		}
	}
	slices.SortStableFunc(events, func(a, b *Event) int { return cmp.Compare(a.Start, b.Start) })
	c := &checker{messages: map[string]*message{}, groups: map[string]*group{}}
	for _, e := range events {
		c.declare(e)
	}
	for _, e := range events {
		c.add(e)
	}
	for _, m := range c.sent {
		c.checkEnd(m)
	}
	for _, name := range c.names {
		c.groups[name].check()
	}
	return c.Verdict
}

func (c *checker) violate(rule Rule, group, message, format string, args ...any) {
	c.Violations = append(c.Violations, Violation{rule, group, message, fmt.Sprintf(format, args...)})
}

// declare takes the events that others refer to.
func (c *checker) declare(e *Event) {
	switch e.Kind {
	case Send:
		if c.messages[e.Message] != nil {
			c.violate(Unjudged, "", e.Message, "names two messages")
			return
		}
		m := &message{e, notHappened, notHappened, notHappened, notHappened, never}
		c.messages[e.Message], c.sent = m, append(c.sent, m)
	case Subscribe:
		if c.groups[e.Group] == nil {
			c.groups[e.Group], c.names = newGroup(c, e.Group), append(c.names, e.Group)
		}
		if g := c.groups[e.Group]; g.topics[e.Topic] == nil {
			g.topics[e.Topic] = e
		}
	}
}

func (c *checker) add(e *Event) {
	m, g := c.messages[e.Message], c.groups[e.Group]
	switch e.Kind {
	case Send, Subscribe:
	case Commit, Withdraw, GiveUp, Delete:
		if m == nil {
			c.violate(Unjudged, "", e.Message, "was never sent")
			return
		}
		m.add(e)
	default:
		if g == nil {
			c.violate(Unjudged, e.Group, "", "has never subscribed")
			return
		}
		g.add(e, m)
	}
}

func (m *message) add(e *Event) {
	switch e.Kind {
	case Commit:
		m.committed.add(e)
	case Withdraw:
		m.withdrawn.add(e)
	case GiveUp:
		m.givenUp.add(e)
	case Delete:
		m.deleted.add(e)
		m.deleted.may = max(m.deleted.may, m.Start)
	}
}

// checkEnd judges a transaction that its producer has not ended. The groups judge those that it has.
func (c *checker) checkEnd(m *message) {
	if m.Transaction && m.Outcome == OK && min(m.committed.may, m.withdrawn.may, m.givenUp.may) == never {
		c.violate(LeftOpen, "", m.Message, "was acknowledged at %v", m.End)
	}
}
