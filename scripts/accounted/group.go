package accounted

import (
	"slices"
	"time"
)

// group is what happened in one consumer group.
type group struct {
	c              *checker
	name           string
	topics         map[string]*Event // its subscriptions
	accounts       map[*message]*account
	skips, reports []*Event
	stalled        bool // at the end it has messages left that its figures count
}

// account is what happened to one message in one group. Each list is in the order of the events' starts.
type account struct {
	deliveries, consumptions, failures, releases, letters []*Event
}

func newGroup(c *checker, name string) *group {
	return &group{c: c, name: name, topics: map[string]*Event{}, accounts: map[*message]*account{}}
}

var untouched account

func (g *group) account(m *message) *account {
	if a := g.accounts[m]; a != nil {
		return a
	}
	return &untouched
}

func (g *group) add(e *Event, m *message) {
	switch {
	case e.Kind == Skip:
		g.skips = append(g.skips, e)
		return
	case e.Kind == Report:
		g.reports = append(g.reports, e)
		return
	case m == nil || g.topics[m.Topic] == nil:
		if e.Kind == Deliver || e.Kind == DeadLetter {
			g.c.violate(NotItsOwn, g.name, e.Message, "was not sent to one of its topics")
		}
		return
	case g.accounts[m] == nil:
		g.accounts[m] = &account{}
	}
	switch a := g.accounts[m]; e.Kind {
	case Deliver:
		a.deliveries, m.seen = append(a.deliveries, e), min(m.seen, e.End)
	case Consume:
		a.consumptions = append(a.consumptions, e)
	case Fail:
		a.failures = append(a.failures, e)
	case Release:
		a.releases = append(a.releases, e)
	case DeadLetter:
		a.letters = append(a.letters, e)
	}
}

// wants reports whether the group's filter lets a message of one of its topics pass.
func (g *group) wants(m *message) bool {
	tags := g.topics[m.Topic].Tags
	return tags == nil || slices.Contains(tags, m.Tag)
}

// owns reports whether a message of one of its topics certainly lies after the group's starting position.
func (g *group) owns(m *message) bool {
	s := g.topics[m.Topic]
	return len(g.account(m).deliveries) > 0 || m.deleted.may >= s.End && (!s.FromEnd || m.readable().may >= s.End)
}

// each visits the messages of the group's topics.
func (g *group) each(visit func(*message, *account)) {
	for _, m := range g.c.sent {
		if g.topics[m.Topic] != nil {
			visit(m, g.account(m))
		}
	}
}

func (g *group) check() {
	g.each(func(m *message, a *account) {
		if len(a.deliveries) > 0 {
			g.checkRight(m, a)
			g.checkRepeats(m, a)
		}
		g.checkLetters(m, a)
	})
	for _, s := range g.skips {
		g.checkSkip(s)
	}
	var last *Event
	for _, r := range g.reports {
		if r.Drained {
			last = r
		}
	}
	if last == nil {
		g.c.violate(Unjudged, g.name, "", "has no report from after its consumers had finished")
	} else {
		g.checkStates(last)
	}
	for _, r := range g.reports {
		g.checkFigures(r)
	}
}

// checkRight judges whether the group may get a message at all.
func (g *group) checkRight(m *message, a *account) {
	first, copies := never, map[int64]bool{}
	for _, d := range a.deliveries {
		first, copies[d.Copy] = min(first, d.End), true
	}
	switch {
	case m.Outcome == Refused:
		g.c.violate(NotItsOwn, g.name, m.Message, "was refused, and came at %v", first)
	case !g.wants(m):
		g.c.violate(NotItsOwn, g.name, m.Message, "has the tag %q, and came at %v", m.Tag, first)
	case m.withdrawn.must != never:
		g.c.violate(Withdrawn, g.name, m.Message, "was withdrawn at %v, and came at %v", m.withdrawn.must, first)
	case m.Transaction && first < m.committed.may:
		g.c.violate(Uncommitted, g.name, m.Message, "came at %v", first)
	case first < m.Due:
		g.c.violate(Early, g.name, m.Message, "was due at %v, and came at %v", m.Due, first)
	case len(copies) > m.copies():
		g.c.violate(Multiplied, g.name, m.Message, "came in %d copies, and its sends explain %d", len(copies),
			m.copies())
	}
}

// checkRepeats judges the further deliveries of a popped message.
func (g *group) checkRepeats(m *message, a *account) {
	if g.topics[m.Topic].Pulls {
		return
	}
	for _, d := range a.deliveries {
		for _, c := range a.consumptions {
			if c.Outcome == OK && follows(d, c) {
				g.c.violate(CameAgain, g.name, m.Message, "was acknowledged at %v, and came at %v", c.End, d.End)
				return
			}
		}
		for _, held := range a.deliveries {
			same := held != d && held.Copy == d.Copy && held.Attempt == d.Attempt && d.Attempt > 0
			if same || follows(d, held) && d.End < held.Until && !a.released(held, d.End) {
				g.c.violate(HeldTwice, g.name, m.Message, "came at %v, invisible until %v, and at %v", held.End,
					held.Until, d.End)
				return
			}
		}
	}
}

// follows reports whether a delivery is certainly later than an event of the same copy.
func follows(delivery, e *Event) bool {
	return delivery.Copy == e.Copy && (delivery.Start > e.End || e.Attempt > 0 && delivery.Attempt > e.Attempt)
}

// released reports whether a delivery may have been given back by some time.
func (a *account) released(d *Event, by time.Duration) bool {
	return slices.ContainsFunc(a.releases, func(r *Event) bool {
		return r.Copy == d.Copy && r.Start <= by && (r.End >= d.Start || r.Outcome == Unknown)
	})
}

func (g *group) checkLetters(m *message, a *account) {
	for _, letter := range a.letters {
		switch {
		case len(a.failures) == 0:
			g.c.violate(NeverFailed, g.name, m.Message, "came %d times", len(a.deliveries))
		case !g.topics[m.Topic].Pulls && slices.ContainsFunc(a.consumptions, func(c *Event) bool {
			return c.Outcome == OK && c.Copy == letter.Copy
		}):
			g.c.violate(CameAgain, g.name, m.Message, "was acknowledged, and is a dead letter")
		}
	}
}

// checkSkip judges whether there were as many messages as an operator was told. checkStates judges that there were no
// more.
func (g *group) checkSkip(s *Event) {
	most := 0
	g.each(func(m *message, a *account) {
		if m.Topic == s.Topic && m.readable().may <= s.End {
			most += g.unfinishedCopies(m, a, s.Start)
		}
	})
	if s.Outcome == OK && s.Count > most {
		g.c.violate(WrongSkip, g.name, "", "was told %d at %v, when at most %d were waiting", s.Count, s.End, most)
	}
}

// maySkip reports whether one of the group's skips may have met a message by some time.
func (g *group) maySkip(m *message, by time.Duration) bool {
	return slices.ContainsFunc(g.skips, func(s *Event) bool {
		return s.Topic == m.Topic && s.Start <= by && (m.readable().may <= s.End || s.Outcome == Unknown)
	})
}

// skipped is how many messages operators were told to be skipped by some time.
func (g *group) skipped(by time.Duration) (n int) {
	for _, s := range g.skips {
		if s.Start <= by {
			n += s.Count
		}
	}
	return n
}

// checkStates finds the last state of each message.
func (g *group) checkStates(last *Event) {
	states := &g.c.States
	var skipped, missing []*message
	g.each(func(m *message, a *account) {
		switch promised := m.promised(last.Start); {
		case !promised && m.Outcome != OK:
		case !promised && m.withdrawn.may != never:
			states.Withdrawn++
		case !promised:
			states.GivenUp++
		case !g.wants(m):
			states.Filtered++
		case len(a.letters) > 0:
			states.DeadLetters++
		case len(a.consumptions) > 0:
			states.Consumed++
		case !g.owns(m):
			states.NotOwn++
		case m.deleted.may != never:
			states.Lost++ // checkFigures has compared the number
		case g.maySkip(m, never):
			skipped = append(skipped, m)
		default:
			missing = append(missing, m)
		}
	})
	waiting, surplus := last.Figures.Lag+last.Figures.WaitingRetries, max(len(skipped)-g.skipped(never), 0)
	states.Skipped += len(skipped) - surplus
	rule, skipRule := Vanished, WrongSkip
	if left := int64(len(missing) + surplus); left > 0 && waiting >= left {
		rule, skipRule, g.stalled = Stalled, Stalled, true
	}
	if surplus > 0 {
		g.c.violate(skipRule, g.name, "", "was told of %d skipped messages, and %d never came, such as %s",
			g.skipped(never), len(skipped), skipped[0].Message)
	}
	for _, m := range missing {
		g.c.violate(rule, g.name, m.Message, "was sent to %s at %v and came %d times; the lag is %d", m.Topic, m.End,
			len(g.account(m).deliveries), last.Figures.Lag)
	}
}
