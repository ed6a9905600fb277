package messaging

import (
	"bytes"
	"maps"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

const (
	// countBatch is how many delayed messages one read returns at most, and countBytes how many bytes.
	countBatch = 1024
	countBytes = 4 << 20
	// countTime bounds one update of the counts. The next one continues where it has ended.
	countTime = 100 * time.Millisecond
	// partMessages is how many offsets of a level share their counts. A trim can remove delivered messages before they
	// are subtracted. Then only their part is read again, and not a whole tiered backlog.
	partMessages = 4096
)

// waitingRetries counts by group the retries that wait in the queues of the delay levels. The counts are derived from
// the log: a message is read once when it has arrived and once when it was delivered. Every node keeps them up to
// date, so a new leader has them at once, and a node that restarts counts what is waiting then.
type waitingRetries struct {
	mu     sync.Mutex
	levels []countedLevel
	turn   int // the level with which the next update begins
}

// countedLevel has the parts of a level's queue, by their first offsets.
type countedLevel map[int64]*countedPart

// countedPart has the retries among the messages [from, to).
type countedPart struct {
	from, to int64
	inHoles  int64 // how many offsets of the part were in holes of the tier
	byGroup  map[string]int64
}

// Waiting returns by group how many failed messages wait for the delay of their retry.
func (rs *Retries) Waiting() map[string]int64 {
	rs.countRetries()
	rs.waiting.mu.Lock()
	defer rs.waiting.mu.Unlock()
	sums := map[string]int64{}
	for _, l := range rs.waiting.levels {
		for _, part := range l {
			for group, n := range part.byGroup {
				sums[group] += n
			}
		}
	}
	return sums
}

func (rs *Retries) countRetries() {
	w := &rs.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.levels) < int(rs.s.MaxDelayLevel()) {
		w.levels = append(w.levels, countedLevel{})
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

func (l countedLevel) update(s *Service, queueID int32, deadline time.Time) {
	span, tiered := s.Span(record.ScheduleTopic, queueID), s.tables.TieredQueue(record.ScheduleTopic, queueID)
	next := span.Next(s.tables.DelayProgress(int(queueID) + 1))
	maps.DeleteFunc(l, func(_ int64, p *countedPart) bool {
		return next >= p.to || span.First > p.from || span.End < p.to // It is delivered, or cannot be read again.
	})
	fetching := false
	for first := next - next%partMessages; first < span.End; first += partMessages {
		from, to := max(first, next), min(first+partMessages, span.End)
		if fetching && first < tiered.End {
			continue
		}
		p, inHoles := l[first], tiered.Holes.Within(first, to).Count()
		if p == nil || from < p.from || inHoles != p.inHoles {
			p = &countedPart{from: from, to: from, inHoles: inHoles, byGroup: map[string]int64{}}
			l[first] = p
		}
		p.from = p.count(s, queueID, p.from, from, -1, deadline)
		p.to = p.count(s, queueID, p.to, to, +1, deadline)
		fetching = p.to < to
		if time.Now().After(deadline) {
			return
		}
	}
}

// count adds sign for each retry among the messages [from, to), and returns how far it has come.
func (p *countedPart) count(s *Service, queueID int32, from, to, sign int64, deadline time.Time) int64 {
	var got store.GetResult
	for from < to {
		req := store.GetRequest{Topic: scheduleTopic, QueueID: queueID, Offset: from, MaxBytes: countBytes}
		req.MaxMsgs = int(min(to-from, countBatch))
		s.Source.Get(&req, &got)
		for v := range got.Records {
			topic, _ := record.Property(v.Properties(), record.PropertyRealTopic)
			if group, ok := bytes.CutPrefix(topic, []byte(record.RetryPrefix)); ok {
				p.byGroup[string(group)] += sign
				if p.byGroup[string(group)] == 0 {
					delete(p.byGroup, string(group))
				}
			}
			from = v.QueueOffset() + 1
		}
		if got.Status == store.NoMatchedMessage { // This is a hole in the tier.
			from = min(got.NextBeginOffset, to)
		}
		got.Release()
		if from == req.Offset || time.Now().After(deadline) {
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
			err := queues.Await(rs.s.ctx, func() error { return rs.s.Queues.GetWithExpired(&req, &got) })
			if err != nil || got.NextBeginOffset <= req.Offset {
				return false // It cannot be read now.
			}
			req.Offset = got.NextBeginOffset
			for v := range got.Records {
				if !visit(v) {
					return false
				}
			}
		}
	}
	return true
}
