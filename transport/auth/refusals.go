package auth

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Stats are counters since the start of the node.
type Stats struct {
	Refused uint64 // requests that were refused
	Passed  uint64 // requests that were served although Enforcing would refuse them
	Closed  uint64 // connections that were closed because no user had signed a request on them
	// OldSecret counts the requests that were signed with a user's old secret.
	OldSecret uint64
	Limited   uint64 // requests and connections that were beyond a user's limits
}

type counters struct{ refused, passed, closed, oldSecret, limited atomic.Uint64 }

// Stats returns a snapshot.
func (a *Access) Stats() Stats {
	c := &a.stats
	return Stats{c.refused.Load(), c.passed.Load(), c.closed.Load(), c.oldSecret.Load(), c.limited.Load()}
}

// usedOldSecret counts a request that was signed with a user's old secret, and logs its client once a minute.
func (a *Access) usedOldSecret(name string, from netip.Addr) {
	a.stats.oldSecret.Add(1)
	if ok, _ := a.outdated.first(name+" "+from.String(), a.cfg.Now()); ok {
		a.logger.Info("a client signs with its user's old secret key", "user", name, "from", from)
	}
}

// Refuse counts and logs the refusal of a question. It returns enforced: without that, the request is served.
func (a *Access) Refuse(q *Question, request string, enforced bool) bool {
	if enforced {
		a.stats.refused.Add(1)
	} else {
		a.stats.passed.Add(1)
		if a.cfg.OnPassed != nil {
			a.cfg.OnPassed()
		}
	}
	if ok, before := a.refused.first(q.Refusal, a.cfg.Now()); ok {
		text := "refused a request"
		if !enforced {
			text = "served a request that --access-control enforcing refuses"
		}
		a.logger.Warn(text, "request", request, "from", q.from, "reason", q.Refusal, "not-logged-before", before)
	}
	return enforced
}

const (
	refusalWindow = time.Minute // in which each reason is logged once
	maxReasons    = 100         // that are logged in it
)

// refusalLog keeps clients that try again and again from filling the log.
type refusalLog struct {
	mu       sync.Mutex
	began    time.Time
	logged   map[string]bool
	unlogged int
}

// first reports whether a refusal is to be logged, and how many were not since the last line.
func (l *refusalLog) first(reason string, now time.Time) (ok bool, before int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.began).Abs() >= refusalWindow {
		l.began, l.logged = now, map[string]bool{}
	}
	if l.logged[reason] || len(l.logged) >= maxReasons {
		l.unlogged++
		return false, 0
	}
	l.logged[reason] = true
	before, l.unlogged = l.unlogged, 0
	return true, before
}
