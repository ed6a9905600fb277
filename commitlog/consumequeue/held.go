package consumequeue

import (
	"math"
	"sync"
	"sync/atomic"
)

// Opening or creating a queue's file takes about 0.2 ms. When a batch has units for many closed queues, their readers,
// and a start that dispatches them again, would wait for all those files. So such units are held in memory, where they
// can be read, and the next Flush writes them. No recovery point covers them before that.
const (
	// maxOpenedInBatch is how many closed queues a batch opens itself.
	maxOpenedInBatch = 64
	// maxHeldBytes bounds the units in memory. Beyond it, a batch waits for the files.
	maxHeldBytes = 16 << 20
)

// heldUnits are the units of a queue from first on, which are not in its files yet. A value is never changed.
type heldUnits struct {
	first int64
	units Units
	fresh bool // the queue has no files
}

func (h *heldUnits) end() int64 { return h.first + int64(h.units.Len()) }

// holding knows the queues of a set that hold units.
type holding struct {
	bytes   atomic.Int64
	writeMu sync.Mutex // held while the units are written; taken before Set.flushMu

	mu     sync.Mutex
	queues []*Queue // guarded by mu; some may have been written since
}

func (h *holding) add(queues ...*Queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queues = append(h.queues, queues...)
}

func (h *holding) take() (queues []*Queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	queues, h.queues = h.queues, nil
	return queues
}

// WriteError is Flush's error when it could not write the held units of a queue. They are kept, so Flush may be called
// again when there is space, or when Repair has made the queue's files again.
type WriteError struct {
	Queue *Queue
	Err   error
}

// Error implements error.
func (e *WriteError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

// holdLocked keeps units in memory, and reports whether it could. q.writing is held.
func (q *Queue) holdLocked(s *Set, units Units, first int64) bool {
	h := heldUnits{first: first, fresh: q.max.Load() == 0}
	old := q.held.Load()
	if old != nil {
		h = *old
	}
	if old == nil && q.files.Load() != nil || h.end() != first || s.holding.bytes.Load() >= maxHeldBytes {
		return false
	}
	h.units = append(h.units, units...) // readers of the old value do not look behind its end
	q.held.Store(&h)
	s.holding.bytes.Add(int64(len(units)))
	if old == nil {
		s.holding.add(q)
	}
	return true
}

// writeHeld writes the units that q holds to its files.
func (q *Queue) writeHeld(s *Set) error {
	q.writing.Lock()
	defer q.writing.Unlock()
	return q.writeHeldLocked(s)
}

func (q *Queue) writeHeldLocked(s *Set) error {
	h := q.held.Load()
	if h == nil {
		return nil
	}
	if err := q.writeFiles(s, h.units, h.first, h.fresh); err != nil {
		return err
	}
	q.held.Store(nil)
	s.holding.bytes.Add(-int64(len(h.units)))
	return nil
}

// inFiles returns the end of the units that are in q's files, 0 if there are none, and the physical offset of the
// first unit that is held instead, math.MaxInt64 if none is.
func (q *Queue) inFiles() (end, heldFrom int64) {
	end = q.max.Load() // first: a unit is held before Max includes it
	switch h := q.held.Load(); {
	case h == nil:
		return end, math.MaxInt64
	case h.fresh:
		return 0, h.units.At(0).PhyOffset
	default:
		return min(end, h.first), h.units.At(0).PhyOffset
	}
}

// writeHeld writes the units that were held at the call. s.holding.writeMu is held.
func (s *Set) writeHeld() error {
	queues := s.holding.take()
	for i, q := range queues {
		err := s.makeRoom(q)
		if err == nil {
			err = q.writeHeld(s)
		}
		if err != nil {
			s.holding.add(queues[i:]...)
			return &WriteError{q, err}
		}
	}
	return nil
}
