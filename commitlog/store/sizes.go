package store

import (
	"context"
	"iter"
	"math"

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
func (s *Store) QueueSizes(yield func(QueueSize) bool) { s.QueueSizesAt(math.MaxInt64)(yield) }

// QueueSizesAt is QueueSizes without the messages that were appended since the log had an end.
func (s *Store) QueueSizesAt(end int64) iter.Seq[QueueSize] {
	return func(yield func(QueueSize) bool) {
		s.queues.Range(func(q *consumequeue.Queue) bool {
			size, err := q.SizeBelow(end) // Readers report the damage.
			first := q.Min()
			if first >= size.End {
				return true
			}
			return yield(QueueSize{q.Topic(), q.ID(), first, size.End, size.Bytes, size.Exact && err == nil})
		})
	}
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
