package messaging

import (
	"sync"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// Groups whose names collide share a retry topic. What the others have in it is neither lag nor a loss of a group.

const (
	// foreignScan is how many messages one count reads at most. The next one continues where it has ended.
	foreignScan = 1 << 16
	// foreignQueues is for how many queues the results are kept.
	foreignQueues = 1024
)

// foreignRetries is derived from the log: a message is read once for each group that shares its topic.
type foreignRetries struct {
	mu     sync.Mutex
	queues map[offsetKey]*scannedQueue
}

// scannedQueue has the retries of other groups among the messages [from, to).
type scannedQueue struct {
	from, to int64
	last     int64 // the physical offset of message to - 1, which shows whether the queue is still the same
	foreign  command.Stretches
}

// sharesRetryTopic reports whether another group uses a group's retry topic, or may have left retries in it.
func (rs *Retries) sharesRetryTopic(group, topic string) bool {
	for other, popped := range record.RetryGroups(topic) {
		if other == group {
			continue
		}
		_, exists := rs.s.tables.Group(other)
		if _, begun := rs.s.tables.Start(other, topic); begun || exists && popped == "" {
			return true
		}
	}
	return false
}

// Foreign returns which of the messages [from, to) of a queue a group passes over as the retries of others.
func (rs *Retries) Foreign(group, topic string, queueID int32, from, to int64) command.Stretches {
	if from >= to || !rs.sharesRetryTopic(group, topic) {
		return nil
	}
	own := ownedBy(group, topic)
	if own == nil {
		return nil
	}
	rs.foreign.mu.Lock()
	defer rs.foreign.mu.Unlock()
	q := rs.scannedLocked(offsetKey{group, topic, queueID}, from)
	var got store.GetResult
	for limit := min(to, q.to+foreignScan); q.to < limit; {
		req := store.GetRequest{Topic: []byte(topic), QueueID: queueID, Offset: q.to, MaxBytes: countBytes}
		req.MaxMsgs = countBatch
		err := rs.s.Queues.GetWithExpired(&req, &got)
		for v := range got.Records {
			q.to, q.last = v.QueueOffset()+1, v.PhyOffset()
			if !own(v.Properties()) {
				q.foreign = q.foreign.Append(command.Stretch{From: q.to - 1, To: q.to})
			}
		}
		inHole := got.Status == store.NoMatchedMessage && got.NextBeginOffset > q.to
		if inHole {
			q.to = got.NextBeginOffset
		}
		found := got.Count > 0 || inHole
		got.Release()
		if err != nil || !found {
			break // What cannot be read counts as the group's own.
		}
	}
	return q.foreign.Within(from, to)
}

// scannedLocked returns what is known of a queue, or begins anew at an offset.
func (rs *Retries) scannedLocked(k offsetKey, from int64) *scannedQueue {
	q, first := rs.foreign.queues[k], rs.s.Span(k.topic, k.queueID).First
	from = max(from, first)
	if q != nil && q.from <= from && from <= q.to && rs.isSameQueue(k, q) {
		if q.from < first {
			q.from, q.foreign = first, q.foreign.Within(first, q.to)
		}
		return q
	}
	if rs.foreign.queues == nil || len(rs.foreign.queues) >= foreignQueues {
		rs.foreign.queues = map[offsetKey]*scannedQueue{}
	}
	q = &scannedQueue{from: from, to: from}
	rs.foreign.queues[k] = q
	return q
}

// isSameQueue is false if the results are those of an earlier topic with that name. It downloads nothing.
func (rs *Retries) isSameQueue(k offsetKey, q *scannedQueue) bool {
	if tiered, ok := rs.s.tables.Tier().Topics[k.topic]; ok {
		return q.last >= tiered.Since
	}
	at, err := rs.s.Queues.OffsetAtPosition(k.topic, k.queueID, q.last)
	return err == nil && at == q.to-1
}

// withoutForeign takes the retries of other groups out of a backlog.
func (rs *Retries) withoutForeign(b queues.Backlog, span queues.Span, k offsetKey) queues.Backlog {
	foreign := rs.Foreign(k.group, k.topic, k.queueID, b.Untaken, span.End)
	if len(foreign) == 0 {
		return b
	}
	b.Lag, b.Unfinished = b.Lag-foreign.Count(), true
	if b.Oldest == foreign[0].From {
		b.Oldest = foreign[0].To
	}
	return b
}
