package pop

import (
	"context"
	"time"

	"raftmq/fsm/pop/inflight"
)

// Look is one look of a receive at its queues. Until Read is called the receive holds no lock and no message, and its
// invisible time has not begun.
type Look struct {
	// Until is when Read must begin at the latest, so that the consumer gets its answer in time.
	Until time.Time
	// Behind returns how many bytes the next messages are before the end of the log: the least and the mean of the
	// queues that have one. It does not read the log.
	Behind func() (least, mean int64)
	// Read reads the queues and proposes the take, without waiting for it. It returns how long the store took, and how
	// far before the end of the log it read. Any goroutine may call it.
	Read func() (took time.Duration, behind int64)
}

// leastPatience is how long a look may be held back although its receive does not wait for messages, as those at the
// shares of a spread topic. Every client allows that much for an answer.
const leastPatience = 50 * time.Millisecond

// pace has read called, unless it returns an error.
func (e *Engine) pace(ctx context.Context, s *subscription, w *waiter, read func() *Batch) error {
	if e.cfg.Pace == nil {
		read()
		return nil
	}
	return e.cfg.Pace(ctx, Look{
		Until:  w.began.Add(max(w.req.Wait, leastPatience)),
		Behind: func() (least, mean int64) { return e.behind(s, w.req.QueueID) },
		Read: func() (time.Duration, int64) {
			b := read()
			return b.readTime, b.behind
		},
	})
}

// behind is Look.Behind for the queues that a receive with this queue id reads.
func (e *Engine) behind(s *subscription, queueID int32) (least, mean int64) {
	var sum, count int64
	add := func(p inflight.Place) {
		next, _, _, _ := e.position(s, p)
		if next == inflight.NoOffset {
			return
		}
		r := e.reader(inflight.Key{Subscription: s.Subscription, Place: p})
		if behind := r.queues.BytesBehind([]byte(r.topic), r.queueID, max(next, r.First)); behind > 0 {
			if sum, count = sum+behind, count+1; count == 1 || behind < least {
				least = behind
			}
		}
	}
	add(inflight.Place{Retry: true})
	for id := range int32(e.queues(s.Topic)) {
		if queueID < 0 || queueID == id {
			add(inflight.Place{QueueID: id})
		}
	}
	return least, sum / max(count, 1)
}
