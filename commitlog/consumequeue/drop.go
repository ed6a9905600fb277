package consumequeue

// From is a physical offset below which no unit from Min on names a record.
func (q *Queue) From() int64 { return q.from.Load() }

// Drop takes a queue out of the set, with all its units. Its readers get ErrRange or ErrClosed. Its folder is removed
// before the next point or table is written, or before a new queue of that name gets files. It is for Batch's
// goroutine, and must not run beside Flush or WriteTable. No table that lists the queue may be left.
func (s *Set) Drop(q *Queue) {
	s.raiseMu.Lock()
	defer s.raiseMu.Unlock()
	q.writing.Lock()
	defer q.writing.Unlock()
	q.rw.Lock()
	defer q.rw.Unlock()
	if q.gone.Swap(true) {
		return
	}
	s.mu.Lock()
	delete(s.queues, key{q.topic, q.id})
	s.mu.Unlock()
	if end := q.max.Swap(0); end > 0 {
		s.total.Add(-end)
		s.count.Add(-1)
		s.raised.Lock()
		s.raised.firsts -= q.min.Swap(0)
		s.raised.Unlock()
	}
	if h := q.held.Swap(nil); h != nil {
		s.holding.bytes.Add(-int64(len(h.units)))
	}
	_ = q.pool.drop(q) // Nothing in its files is needed.
	s.leftovers.add(q.dir)
}

// Superseded returns the queue that must be dropped before Add takes the unit of a record with queue offset 0, or nil.
// That is a queue which began with another record: its topic was freed, and the name is used again.
func (b *Batch) Superseded(topic []byte, queueID int32, phyOffset int64) *Queue {
	q := b.set.queues[key{string(topic), queueID}]
	if q == nil || q.slot < 0 && q.Min() == 0 && q.From() == phyOffset {
		return nil
	}
	return q
}
