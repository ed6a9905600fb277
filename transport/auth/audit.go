package auth

import (
	"net/netip"
	"sync"
	"time"

	"raftmq/transport/api"
)

// Outcomes of a change.
const (
	OutcomePermitted = "permitted" // and made
	outcomeTolerated = "served, enforcing would refuse it"
	OutcomeRefused   = "refused" // by access control
	OutcomeFailed    = "failed"
	OutcomeUnknown   = "unknown"
)

// Change is a change that a user has asked for.
type Change struct {
	request, what, user string
	from                netip.Addr
	tolerated           bool // Enforcing would refuse it
	polled              bool // its tool repeats it until it is done
}

// Change returns the change that the user of a question asks for with a request. If its tool polls, the repeats get no
// lines of their own.
func (q *Question) Change(request, what string, polled bool) *Change {
	return &Change{request, what, q.User(), q.from, q.Refusal != "", polled}
}

// Audit writes the audit log's line for a change, on the node that the user has asked.
func (a *Access) Audit(c Change, outcome, reason string) {
	if outcome == OutcomePermitted && c.tolerated {
		outcome = outcomeTolerated
	}
	if c.polled && a.drain.repeats(c, outcome, a.cfg.Now()) {
		return
	}
	line := []any{"request", c.request, "what", c.what, "user", c.user, "from", c.from,
		"node", a.cfg.Node, "outcome", outcome}
	if reason != "" {
		line = append(line, "reason", reason[:min(len(reason), api.MaxAudited)])
	}
	a.audit.Info("change requested", line...)
}

// pollPause is the longest pause between two requests of one "raftmq node drain", which repeats its request until the
// node is drained.
const pollPause = 10 * time.Second

// lastChange recognizes a request that is repeated.
type lastChange struct {
	mu      sync.Mutex
	change  Change
	outcome string
	at      time.Time
}

func (l *lastChange) repeats(c Change, outcome string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := l.change == c && l.outcome == outcome && now.Sub(l.at) < pollPause
	l.change, l.outcome, l.at = c, outcome, now
	return same
}

// FirstSend returns what writes the audit log's line for a topic that a send creates, once that is known to be done.
func (a *Access) FirstSend(cmd Request, topic string) (created func()) {
	if a.Mode() == Disabled {
		return func() {}
	}
	from, name, _ := requester(cmd)
	what := "topic=" + topic + " created by its first send"
	c := Change{request: cmd.Name(), what: what, user: string(name), from: from}
	return func() { a.Audit(c, OutcomePermitted, "") }
}
