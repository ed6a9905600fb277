package resets

import (
	"time"

	"raftmq/fsm/metadata"
)

// A push consumer with a full cache does not pull, so no response can move it. The leader sends it the offsets instead.

const (
	// remindAfter is how long a consumer has for its next pull.
	remindAfter = 2 * time.Second
	// reminderTime is how long a stock consumer pauses after it was sent offsets. It must not also be moved meanwhile.
	reminderTime = 10 * time.Second
)

// Unnoticed returns the pending resets that a consumer may not know yet.
func (g *Gate) Unnoticed() map[metadata.GroupQueue]metadata.PendingReset {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending := g.tables.PendingResets()
	for q, reset := range pending {
		if p := g.openLocked(q, reset); !p.isUnnoticedBy(0) || g.now().Sub(p.since).Abs() < remindAfter {
			delete(pending, q)
		}
	}
	return pending
}

func (p *progress) isUnnoticedBy(broadcaster uint64) bool {
	return p != nil && *p.noticeOf(broadcaster) == notice{}
}

// Remind reports whether a consumer has not noticed a reset yet. If so, the caller must send it the offset now.
// broadcaster is as in Pull.
func (g *Gate) Remind(q metadata.GroupQueue, reset metadata.PendingReset, broadcaster uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if current, _ := g.tables.PendingReset([]byte(q.Group), []byte(q.Topic), q.QueueID); current != reset {
		return false
	}
	p := g.openLocked(q, reset)
	if !p.isUnnoticedBy(broadcaster) {
		return false
	}
	p.noticeOf(broadcaster).reminded = g.now()
	return true
}
