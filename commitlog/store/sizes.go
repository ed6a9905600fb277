package store

import (
	"context"

	"raftmq/commitlog/consumequeue"
)

// QueueSize is a queue with its messages [Min, Max), and how many bytes of the log they take.
type QueueSize struct {
	Topic    string
	ID       int32
	Min, Max int64
	Bytes    int64
	// Exact is false for a long queue from a start until MeasureQueues has read it, and for a damaged one.
	Exact bool
}

// QueueSizes yields the queues that have messages in the log, also those of deleted topics.
func (s *Store) QueueSizes(yield func(QueueSize) bool) {
	s.queues.Range(func(q *consumequeue.Queue) bool {
		if q.Min() >= q.Max() {
			return true
		}
		bytes, exact, _ := q.Bytes() // Readers report the damage.
		return yield(QueueSize{q.Topic(), q.ID(), q.Min(), q.Max(), bytes, exact})
	})
}

// QueueBytes returns how many bytes of the log the messages of one queue take.
func (s *Store) QueueBytes(topic string, queueID int32) (int64, error) {
	q := s.queues.Queue([]byte(topic), queueID)
	if q == nil {
		return 0, nil
	}
	bytes, _, err := q.Bytes()
	return bytes, err
}

// measureStep is how many queues MeasureQueues visits between two pauses.
const measureStep = 64

// MeasureQueues reads the sizes that a start or a trim has outdated, so that QueueSizes need not. A queue that cannot
// be read is tried again at the next call.
func (s *Store) MeasureQueues(ctx context.Context) {
	n := 0
	s.queues.Range(func(q *consumequeue.Queue) bool {
		_ = q.Measure(func() bool { return s.pause(checkPause) && ctx.Err() == nil })
		if n++; n%measureStep == 0 && !s.pause(checkPause) {
			return false
		}
		return ctx.Err() == nil
	})
}
