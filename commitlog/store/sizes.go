package store

import (
	"context"

	"raftmq/commitlog/consumequeue"
)

// QueueBytes returns how many bytes of the log the messages of a queue take, from an offset on. It is exact, except
// that a long queue is sampled after a start or a trim.
func (s *Store) QueueBytes(topic string, queueID int32, from int64) (int64, error) {
	q := s.boundsOf(topic, queueID).queue
	if q == nil {
		return 0, nil
	}
	n, err := q.Bytes(from)
	if err != nil && q.Min() > from { // A trim has removed the file meanwhile.
		return q.Bytes(from)
	}
	return n, err
}

// measureStep is how many queues MeasureQueues visits between two pauses.
const measureStep = 64

// MeasureQueues reads the sizes that a start or a trim has outdated, so that QueueBytes need not. A queue that cannot
// be read is left to QueueBytes, which reports the error.
func (s *Store) MeasureQueues(ctx context.Context) {
	n := 0
	s.queues.Range(func(q *consumequeue.Queue) bool {
		_ = q.Measure()
		if n++; n%measureStep == 0 && !s.pause(checkPause) {
			return false
		}
		return ctx.Err() == nil
	})
}
