package commitlog

import (
	"fmt"
	"maps"
	"slices"

	"raftmq/commitlog/record"
)

// queueTable holds the next offset of every queue (RocketMQ's topicQueueTable). The writer's.
type queueTable struct {
	topics map[string][]int64 // by queue id; -1 for a queue never written
}

// counters returns the offsets of topic with room for queueID. No allocation once it is there.
func (t *queueTable) counters(topic []byte, queueID int32) ([]int64, error) {
	offsets := t.topics[string(topic)]
	if int(queueID) < len(offsets) && queueID >= 0 {
		return offsets, nil
	}
	if queueID < 0 || queueID > record.MaxQueueID {
		return nil, fmt.Errorf("%w: queue id %d, must be 0 to %d", ErrRecords, queueID, record.MaxQueueID)
	}
	for len(offsets) <= int(queueID) {
		offsets = append(offsets, -1)
	}
	if t.topics == nil {
		t.topics = make(map[string][]int64)
	}
	t.topics[string(topic)] = offsets
	return offsets, nil
}

// load replaces the table.
func (t *queueTable) load(list []QueueOffset) error {
	t.topics = nil
	for _, q := range list {
		offsets, err := t.counters([]byte(q.Topic), q.QueueID)
		if err != nil {
			return err
		}
		offsets[q.QueueID] = q.Next
	}
	return nil
}

// list returns the queues that were written, sorted by topic and queue. Apply waits for it, and after a start once for
// each mark that is applied again, so only the topics are sorted.
func (t *queueTable) list() []QueueOffset {
	queues := 0
	for _, offsets := range t.topics {
		queues += len(offsets)
	}
	if queues == 0 {
		return nil
	}
	list := make([]QueueOffset, 0, queues)
	for _, topic := range slices.Sorted(maps.Keys(t.topics)) {
		for id, next := range t.topics[topic] {
			if next >= 0 {
				list = append(list, QueueOffset{Topic: topic, QueueID: int32(id), Next: next})
			}
		}
	}
	return list
}

// QueueNext is the next offset of a queue, 0 if it was never written. FSM goroutine only.
func (l *Log) QueueNext(topic []byte, queueID int32) int64 {
	if offsets := l.queues.topics[string(topic)]; queueID >= 0 && int(queueID) < len(offsets) {
		return max(0, offsets[queueID])
	}
	return 0
}

// NextOffsets returns the next offset of each queue of a topic that was written. FSM goroutine only.
func (l *Log) NextOffsets(topic string) map[int32]int64 {
	offsets := map[int32]int64{}
	for id, next := range l.queues.topics[topic] {
		if next >= 0 {
			offsets[int32(id)] = next
		}
	}
	return offsets
}

// FreeTopic forgets the next offsets of a topic, so that its queues begin at 0 again. FSM goroutine only.
func (l *Log) FreeTopic(topic string) { delete(l.queues.topics, topic) }

// Position returns the current replicated position (for a snapshot). FSM goroutine only.
func (l *Log) Position() Position {
	return Position{
		RaftIndex:          l.lastIndex,
		RaftTerm:           l.lastTerm,
		LogEnd:             l.pos,
		LastStoreTimestamp: l.lastStoreTimestamp,
		MinOffset:          l.trimmed,
		QueueOffsets:       l.queues.list(),
	}
}

// AppliedRange is MinOffset and LogEnd of Position, which costs as much as there are queues.
func (l *Log) AppliedRange() (low, end int64) { return l.trimmed, l.pos }
