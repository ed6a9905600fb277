package messaging

import (
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/stats"
)

// The key index cannot find the first copy of every send that a gateway repeats: Go's batches have no key, retries keep
// the key of their original, and the index may be off. Such a copy is one of the last records that its queue had when
// the gateway connected, so the leader looks there.

// maxScanned is how many records at the end of a queue are looked at for one send.
const maxScanned = 1 << 14

// Unanswered is the part of the log that may have first copies of the sends that a gateway repeats on one connection.
// Those sends come in their original order, and each copy that is found moves the beginning. So equal messages without
// a key never share a copy. One goroutine at a time may use it.
type Unanswered struct {
	from, to int64
	awaited  bool // the key index was asked to catch up with to
}

// UnansweredFrom returns the log from a physical offset to its end. All first tries must have their outcome.
func (s *Service) UnansweredFrom(phyOffset int64) Unanswered {
	_, end := s.store.LogRange()
	return Unanswered{from: phyOffset, to: end}
}

// expect prepares the check of a gateway's repeat. A gateway's first tries leave no claims, and may be of this term.
func (d *duplicates) expect(u *Unanswered) {
	if u != nil && !u.awaited {
		u.awaited = true
		d.unclaimed.Add(1)
	}
}

// takesOverdue is takes for a gateway's repeat whose time of delivery has passed, and whose first try may be stored as
// a timer message. m is not prepared yet, and is as before if the result is false.
func (d *duplicates) takesOverdue(m *Send) bool {
	sent := m.Message
	if m.prepare() == nil && m.overdue {
		m.Message, m.asIfOnTime = sent, true
		err := m.prepare()
		m.asIfOnTime = false
		if err == nil && d.takesFromQueue(m) {
			return true
		}
	}
	m.Message = sent
	return false
}

// takesFromQueue is takes for a gateway's repeat, without the key index.
func (d *duplicates) takesFromQueue(m *Send) bool {
	r := &m.resent
	*r = resent{Send: m, try: r.try}
	found, complete := r.scan()
	if found {
		r.answer()
	} else if !complete {
		d.s.Counts.Items.Get(stats.TopicInDoubt, m.topic).Add(int64(len(m.sizes)))
	}
	return found
}

// scan looks for the oldest copy of a gateway's repeat in its queue. complete is false if a copy may have been missed.
func (r *resent) scan() (found, complete bool) {
	u := r.Options.Unanswered
	if u == nil {
		return false, false
	}
	if r.Options.Repeat == RepeatToQueue || isHidden(r.Message.Topic) {
		return r.scanQueue(u, r.Message.QueueID)
	}
	complete = true
	for queueID := int32(0); queueID < r.queues && !found; queueID++ {
		var whole bool
		found, whole = r.scanQueue(u, queueID)
		complete = complete && whole
	}
	return found, complete
}

func (r *resent) scanQueue(u *Unanswered, queueID int32) (found, complete bool) {
	store, topic := r.s.store, string(r.Message.Topic)
	complete = r.s.awaitReadable(topic, queueID)
	first, err := store.OffsetAtPosition(topic, queueID, u.from)
	if err != nil {
		return false, false
	}
	end, err := store.OffsetAtPosition(topic, queueID, u.to)
	if err != nil {
		return false, false
	}
	recent, err := store.OffsetByTime(topic, queueID, r.s.Now().Add(-repeatWindow).UnixMilli())
	if err != nil {
		return false, false
	}
	first = max(first, recent)
	for offset := max(first, end-maxScanned); offset < end; offset++ {
		phyOffset, ok := store.PositionAt(r.Message.Topic, queueID, offset)
		complete = complete && ok
		if ok && r.bornAlike(phyOffset) && r.matches(phyOffset) {
			u.from = phyOffset + r.size()
			return true, true
		}
	}
	return false, complete && end-first <= maxScanned && !r.unread
}

// bornAlike is a quick test that only a copy and few other records pass. So does a record that cannot be read.
func (r *resent) bornAlike(phyOffset int64) bool {
	alike := true
	_ = r.s.ReadMessage(phyOffset, func(_ record.View, have *record.Message) error {
		alike = birthOf(have) == birthOf(&r.Message)
		return nil
	})
	return alike
}

// awaitReadable reports whether a queue has got the units of all its applied records in time.
func (s *Service) awaitReadable(topic string, queueID int32) bool {
	end, deadline := s.store.MaxOffset(topic, queueID), time.Now().Add(indexPatience)
	for s.store.ReadableOffset(topic, queueID) < end {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(time.Millisecond)
	}
	return true
}
