package messaging

import (
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/raftnode"
)

// The first copy of a send that a gateway repeats is one of the last records that its queue had when the gateway
// connected. The key index cannot find every such copy: Go's batches have no key, retries keep the key of their
// original, and the index may be off. The leader then scans the queue.

// maxScanned is how many records at the end of a queue are looked at for one send.
const maxScanned = 1 << 14

// Unanswered is the part of the log that may have first copies of the sends that a gateway repeats on one connection.
// Those sends come in their original order, and each takes the oldest copy that is left. So equal messages never share
// a copy. One goroutine at a time may use it.
type Unanswered struct {
	from, to int64
	scanFrom int64          // behind the last copy that a scan has found
	taken    map[int64]bool // the physical offsets of the records that stand for a repeat
	awaited  bool           // the key index was asked to catch up with to
}

// UnansweredFrom returns the log from a physical offset to its end. All first tries must have their outcome.
func (s *Service) UnansweredFrom(phyOffset int64) Unanswered {
	return Unanswered{from: phyOffset, to: s.store.PublishedEnd(), scanFrom: phyOffset, taken: map[int64]bool{}}
}

// End returns where the log ended when the gateway connected.
func (u *Unanswered) End() int64 { return u.to }

// take makes the records from phyOffset on the result of a repeat, if they equal it and stand for no other repeat.
func (u *Unanswered) take(r *resent, phyOffset int64) bool {
	at := phyOffset
	for _, size := range r.sizes {
		if u.taken[at] {
			return false
		}
		at += int64(size)
	}
	if !r.bornAlike(phyOffset) || !r.matches(phyOffset) {
		return false
	}
	for _, size := range r.sizes {
		u.taken[phyOffset] = true
		phyOffset += int64(size)
	}
	return true
}

// takesRepeat reports whether the first try of a gateway's repeat is stored, and then responds with that copy.
func (d *duplicates) takesRepeat(m *Send, window time.Duration) (bool, error) {
	state := d.s.raft.State()
	r := &m.resent
	*r = resent{Send: m, try: r.try}
	found, complete := d.lookUp(r, state.Term)
	if !found && !complete {
		found, complete = r.scan()
	}
	switch {
	case found:
		r.answer()
	case !state.Ready || d.s.raft.State().Term != state.Term: // Another leader may have stored a copy meanwhile.
		return false, d.s.typed(raftnode.ErrNotLeader)
	case !complete && window == 0: // The check of a window counts its own doubt.
		d.s.Counts.Items.Get(stats.TopicInDoubt, m.topic).Add(int64(len(m.sizes)))
	}
	return found, nil
}

// lookUp is scan with the candidates of the key index, which are far fewer.
func (d *duplicates) lookUp(r *resent, term uint64) (found, complete bool) {
	u, key := r.Options.Unanswered, r.key()
	if len(key) == 0 || record.OfGroup(r.topic) {
		return false, false
	}
	if !u.awaited { // A gateway's first tries leave no claims, and may be of this term.
		u.awaited = true
		d.unclaimed.Add(1)
	}
	d.awaitIndex(term + d.unclaimed.Load())
	if d.s.store.Indexed() < u.to {
		return false, false
	}
	var candidates []int64
	most := maxCandidates * len(r.sizes) // The records of a batch may share their key.
	beforeLast := r.size() - int64(r.sizes[len(r.sizes)-1])
	since := d.s.Now().Add(-repeatWindow).UnixMilli()
	err := d.s.store.Candidates(string(r.Message.Topic), string(key), since, func(last int64) bool {
		if last-beforeLast < u.from {
			return false
		}
		candidates = append(candidates, last-beforeLast)
		return len(candidates) <= most
	})
	if err != nil || len(candidates) > most {
		return false, false
	}
	for _, phyOffset := range slices.Backward(candidates) {
		if phyOffset < u.to && u.take(r, phyOffset) {
			return true, true
		}
	}
	return false, !r.unread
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
	first, err := store.OffsetAtPosition(topic, queueID, u.scanFrom)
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
		if ok && u.take(r, phyOffset) {
			u.scanFrom = phyOffset + r.size()
			return true, true
		}
	}
	return false, complete && end-first <= maxScanned && !r.unread
}

// bornAlike is a quick test that only a copy and few other records pass. So does a record that cannot be read.
func (r *resent) bornAlike(phyOffset int64) bool {
	alike := true
	_ = r.s.readLocal(phyOffset, func(_ record.View, have *record.Message) error {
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
