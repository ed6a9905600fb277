package modeltest

import (
	"time"

	"raftmq/fsm/rollback"
)

// strangerGroup is the consumer group of the client with wrong offsets. The model owes it nothing.
const strangerGroup = "stranger"

// nameWrongOffset lets a client name an offset that no node has given to it, at some distance from the end of a queue.
// That happens soon after a start, while the other consumers have messages that they have not committed.
func (w *world) nameWrongOffset(s step) {
	topic := s[1]
	w.topic(topic)
	w.mustIn(w.holders(topic), func(b *brokerGroup) error {
		return b.svc.Rollback.Prepare(ctx, rollback.Leader{First: true}, b.svc.Commit)
	})
	w.sendPlain(step{"send", topic, "2", "x"})
	for _, g := range groups {
		w.fetchOnly(step{"fetch", g, "oldest", "3"})
	}
	stranger := &consumer{group: strangerGroup, conn: w.newConnection(), socket: make(chan struct{})}
	for _, q := range w.queuesOf(topic) {
		b := w.cluster[q.on]
		offset := b.svc.Span(q.topic, q.id).End + int64(s.number(3))
		w.note("wrong offset", q, offset)
		if s[2] == "pull" {
			b.svc.Rollback.Pull(b.consumerIn(stranger, q), offset, offset)
		} else {
			b.svc.Rollback.Commit(b.consumerIn(stranger, q), offset)
		}
	}
	w.pass(time.Second)
}

// requireRollback judges that a consumer is moved back or that its commit is refused, so that messages come again. Only
// a broker group that has really gone back may do that (Suspicion-Stays-Local).
func (w *world) requireRollback(c *consumer, q queue) {
	if w.cluster[q.on].base == nil {
		violate("needless duplicates", "%s must read %v again, although no fault has touched it", c.group, q)
	}
}
