package messaging

import (
	"bytes"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

const (
	// countBatch is how many delayed messages one read returns at most, and countBytes how many bytes.
	countBatch = 1024
	countBytes = 4 << 20
	// countTime bounds one update of the counts. The next one continues where it has ended.
	countTime = 100 * time.Millisecond
)

// waitingRetries counts by group the retries that wait in the queues of the delay levels. The counts are derived from
// the log: a message is read once when it has arrived and once when it was delivered. Every node keeps them up to
// date, so a new leader has them at once, and a node that restarts counts what is waiting then.
type waitingRetries struct {
	mu     sync.Mutex
	levels []countedLevel
	turn   int // the level with which the next update begins
}

// countedLevel has the retries among the messages [from, to) of a level's queue.
type countedLevel struct {
	from, to int64
	byGroup  map[string]int64
}

// Waiting returns by group how many failed messages wait for the delay of their retry.
func (rs *Retries) Waiting() map[string]int64 {
	rs.countRetries()
	rs.waiting.mu.Lock()
	defer rs.waiting.mu.Unlock()
	sums := map[string]int64{}
	for _, l := range rs.waiting.levels {
		for group, n := range l.byGroup {
			sums[group] += n
		}
	}
	return sums
}

func (rs *Retries) countRetries() {
	w := &rs.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.levels) < int(rs.s.MaxDelayLevel()) {
		w.levels = append(w.levels, countedLevel{byGroup: map[string]int64{}})
	}
	deadline := time.Now().Add(countTime)
	for range w.levels {
		w.turn = (w.turn + 1) % len(w.levels)
		w.levels[w.turn].update(rs.s, int32(w.turn), deadline)
		if time.Now().After(deadline) {
			return
		}
	}
}

func (l *countedLevel) update(s *Service, queueID int32, deadline time.Time) {
	span := s.Span(record.ScheduleTopic, queueID)
	next := span.Next(s.tables.DelayProgress(int(queueID) + 1))
	if next >= l.to || next < l.from || span.First > l.from || span.End < l.to {
		l.from, l.to = next, next // all that was counted is delivered, or some of it cannot be read again
		clear(l.byGroup)
	}
	l.from = l.count(s, queueID, l.from, next, -1, deadline)
	l.to = l.count(s, queueID, l.to, span.End, +1, deadline)
}

// count adds sign for each retry among the messages [from, to), and returns how far it has come.
func (l *countedLevel) count(s *Service, queueID int32, from, to, sign int64, deadline time.Time) int64 {
	var got store.GetResult
	for from < to {
		req := store.GetRequest{Topic: scheduleTopic, QueueID: queueID, Offset: from, MaxBytes: countBytes}
		req.MaxMsgs = int(min(to-from, countBatch))
		s.store.Get(&req, &got)
		for v := range got.Records {
			topic, _ := record.Property(v.Properties(), record.PropertyRealTopic)
			if group, ok := bytes.CutPrefix(topic, []byte(record.RetryPrefix)); ok {
				l.byGroup[string(group)] += sign
				if l.byGroup[string(group)] == 0 {
					delete(l.byGroup, string(group))
				}
			}
			from = v.QueueOffset() + 1
		}
		found := got.Count > 0
		got.Release()
		if !found || time.Now().After(deadline) {
			break
		}
	}
	return from
}

// EachDelayed visits the messages that wait in the queues of the delay levels, until visit returns false. It reports
// whether it has visited all.
func (rs *Retries) EachDelayed(visit func(record.View) bool) bool {
	var got store.GetResult
	defer got.Release()
	for queueID := range rs.s.MaxDelayLevel() {
		span := rs.s.Span(record.ScheduleTopic, queueID)
		req := store.GetRequest{Topic: scheduleTopic, QueueID: queueID, MaxMsgs: countBatch, MaxBytes: countBytes}
		for req.Offset = span.Next(rs.s.tables.DelayProgress(int(queueID) + 1)); req.Offset < span.End; got.Release() {
			rs.s.store.Get(&req, &got)
			if got.Count == 0 {
				return false // It cannot be read now.
			}
			for v := range got.Records {
				req.Offset = v.QueueOffset() + 1
				if !visit(v) {
					return false
				}
			}
		}
	}
	return true
}
