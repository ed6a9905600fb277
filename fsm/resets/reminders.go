package resets

import (
	"maps"
	"time"

	"raftmq/fsm/metadata"
)

// A push consumer with a full cache does not pull, so no response can move it. The leader sends it a reminder instead.
// The consumer then drops the queue, pauses, commits the reminder's offset, and begins at the stored offset.

// Placeholder replaces the offset in a reminder that may run after a later reset. No node stores a negative offset, so
// the consumer begins at the offset of the newest reset. Its commit of Placeholder shows that the reminder has run.
const Placeholder = -220

const (
	// remindAfter is how long a consumer has for its next pull.
	remindAfter = 2 * time.Second
	// reminderTime is how long a stock consumer pauses while it runs a reminder.
	reminderTime = 10 * time.Second
	// reminderPatience is how long a queue waits for a sign that its reminder has run. The reminder may be lost.
	reminderPatience = 40 * time.Second
	// reminderLostAfter is how long a reset stays pending for a reminder that a move has overtaken.
	reminderLostAfter = 15 * time.Minute
)

// Pending has pending resets by their queues.
type Pending = map[metadata.GroupQueue]metadata.PendingReset

// Reminder is a request to one consumer about queues of one topic.
type Reminder struct {
	// Runner names what runs the reminder. A runner gets one reminder at a time.
	Runner string
	// Broadcaster is as in Pull.
	Broadcaster uint64
	// HasPlaceholder says that the reminder names Placeholder instead of offsets.
	HasPlaceholder bool
	Queues         Pending
}

// sentReminder is a reminder that is not known to have run.
type sentReminder struct {
	at             time.Time
	offset         int64 // of the reset for which it was sent
	hasPlaceholder bool
	// overtaken says that something else has moved the consumer, so that no pull shows that the reminder has run.
	overtaken bool
	// besideEarlier says that an earlier reminder may be waiting too. Commits of Placeholder cannot be counted, because
	// a client can repeat a commit. So nothing shows that both reminders have run.
	besideEarlier bool
}

// Unnoticed returns the pending resets that a consumer may not know yet.
func (g *Gate) Unnoticed() Pending {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending := g.tables.PendingResets()
	for q, reset := range pending {
		if p := g.openLocked(q, reset); !p.isUnnoticedBy(0) || g.age(p.since) < remindAfter {
			delete(pending, q)
		}
	}
	return pending
}

func (p *progress) isUnnoticedBy(broadcaster uint64) bool {
	return p != nil && !p.followed && p.noticeOf(broadcaster).isMissing()
}

func (n *notice) isMissing() bool { return !n.pulled && !n.reminded }

// Remind removes from the reminders of one topic the queues that are not due. The caller must send the rest now.
// postponed says that some queues wait for an earlier reminder, so that the caller must try again.
func (g *Gate) Remind(reminders []Reminder) (postponed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.busy, func(_ string, since time.Time) bool { return g.age(since) >= reminderTime+remindAfter })
	type position struct {
		queue       metadata.GroupQueue
		broadcaster uint64
	}
	// Several members may seem to have the same queue. They are reminded together.
	waits, hasEarlier := map[position]bool{}, map[position]bool{}
	for _, r := range reminders {
		_, isBusy := g.busy[r.Runner]
		for q, reset := range r.Queues {
			current, _ := g.tables.PendingReset([]byte(q.Group), []byte(q.Topic), q.QueueID)
			if current != reset || !g.openLocked(q, reset).isUnnoticedBy(r.Broadcaster) {
				delete(r.Queues, q)
			} else if isBusy || g.awaitsReminder(g.progress[q], r.Broadcaster) {
				waits[position{q, r.Broadcaster}] = true
			} else if earlier := g.progress[q].sent[r.Broadcaster]; earlier.hasPlaceholder {
				hasEarlier[position{q, r.Broadcaster}] = g.age(earlier.at) < reminderLostAfter
			}
		}
	}
	for _, r := range reminders {
		for q, reset := range r.Queues {
			p := g.progress[q]
			if waits[position{q, r.Broadcaster}] {
				p.noticeOf(r.Broadcaster).postponed = true
				p.broadcastSince = g.now()
				delete(r.Queues, q)
				continue
			}
			p.noticeOf(r.Broadcaster).reminded = true
			p.sent[r.Broadcaster] = sentReminder{
				at:             g.now(),
				offset:         reset.Offset,
				hasPlaceholder: r.HasPlaceholder,
				besideEarlier:  hasEarlier[position{q, r.Broadcaster}],
			}
			g.busy[r.Runner] = g.now()
		}
	}
	return len(waits) > 0
}

// awaitsReminder reports whether a consumer is still expected to drop the queue. It must not also be moved meanwhile.
func (g *Gate) awaitsReminder(p *progress, broadcaster uint64) bool {
	sent, found := p.sent[broadcaster]
	return found && !sent.overtaken && g.age(sent.at) < reminderPatience
}

// noteRestart ends the wait for a reminder if the pull begins where that reminder leads.
func (g *Gate) noteRestart(p *progress, pull Pull) {
	sent, found := p.sent[pull.Broadcaster]
	if !found || sent.overtaken || g.age(sent.at) < reminderTime {
		return
	}
	if pull.beginsAt(sent.offset, true) || pull.Broadcaster == 0 && pull.beginsAt(p.offset, true) {
		p.noteRun(pull.Broadcaster)
	}
}

// noteRun records that a reminder has run, which has overtaken any other reminder.
func (p *progress) noteRun(broadcaster uint64) {
	sent := p.sent[broadcaster]
	if !sent.besideEarlier {
		delete(p.sent, broadcaster)
		return
	}
	sent.overtaken = true
	p.sent[broadcaster] = sent
}

// noteMove records that a response moves the consumer, whose reminder may still be waiting.
func (p *progress) noteMove() {
	if sent := p.sent[0]; sent.hasPlaceholder {
		sent.overtaken = true
		p.sent[0] = sent
	}
}

// mayEmptyCache reports whether a reminder may still run after the consumer has followed the reset. The consumer would
// then commit the end of the messages that it drops.
func (g *Gate) mayEmptyCache(p *progress) bool {
	sent := p.sent[0]
	return sent.overtaken && g.age(sent.at) < reminderLostAfter
}

// ReminderHasRun notes a consumer's commit of Placeholder. The consumer has dropped its messages, so it must begin at
// the offset of the newest reset. If that reset has ended, the caller must repeat it with the returned offset.
func (g *Gate) ReminderHasRun(q metadata.GroupQueue) (offset int64, mustRepeat bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	reset, pending := g.tables.PendingReset([]byte(q.Group), []byte(q.Topic), q.QueueID)
	isOpen := pending && g.openLocked(q, reset) != nil
	p := g.progress[q]
	if p == nil {
		return 0, false
	}
	p.noteRun(0)
	p.noticeOf(0).reminded = true
	if isOpen {
		p.followed = false
	}
	stored, hasOffset := g.tables.ConsumerOffset(q.Group, q.Topic, q.QueueID)
	return min(stored, p.offset), hasOffset && !isOpen && g.storing[q] == 0
}
