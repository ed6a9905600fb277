package modeltest

import (
	"fmt"
	"math/rand/v2"
	"sync"

	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

// readFaults decides which reads of messages get "not yet". They happen only during a request and while time passes,
// so the model itself sees exact figures.
type readFaults struct {
	mu     sync.Mutex
	oneIn  int // 0 for none
	active bool
	random rand.PCG
	count  int // of the reads that have failed
}

// failReads makes one in some reads fail from now on, or none.
func (w *world) failReads(s step) {
	f := &w.network.reads
	f.mu.Lock()
	defer f.mu.Unlock()
	f.oneIn = s.number(1)
}

// during lets reads fail during a call, and reports whether any has.
func (f *readFaults) during(call func()) (failed bool) {
	before := f.failures()
	f.activate(true)
	defer f.activate(false)
	call()
	return f.failures() > before
}

func (f *readFaults) activate(active bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.active = active
}

func (f *readFaults) failures() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

func (f *readFaults) fails() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	fails := f.active && f.oneIn > 0 && f.random.Uint64()%uint64(f.oneIn) == 0
	if fails {
		f.count++
	}
	return fails
}

// unsteadyStore is the source of fsm/queues. It fails as the store does while its bytes are being repaired.
type unsteadyStore struct {
	queues.Source
	faults *readFaults
}

var errUnderRepair = fmt.Errorf("%w, because its bytes are under repair", queues.ErrNotYet)

func (s unsteadyStore) Get(req *store.GetRequest, res *store.GetResult) {
	s.Source.Get(req, res)
	if (res.Status == store.Found || res.Status == store.NoMatchedMessage) && s.faults.fails() {
		first, end := res.MinOffset, res.MaxOffset
		res.Release()
		res.Status, res.MinOffset, res.NextBeginOffset, res.MaxOffset = store.OffsetFoundNull, first, req.Offset, end
	}
}

func (s unsteadyStore) RecordAt(phyOffset int64) ([]byte, func(), error) {
	if s.faults.fails() {
		return nil, nil, errUnderRepair
	}
	return s.Source.RecordAt(phyOffset)
}

func (s unsteadyStore) PositionAt(topic []byte, queueID int32, offset int64) (int64, bool) {
	if s.faults.fails() {
		return 0, false
	}
	return s.Source.PositionAt(topic, queueID, offset)
}

func (s unsteadyStore) StoreTimeAt(topic string, queueID int32, offset int64) int64 {
	if s.faults.fails() {
		return -1
	}
	return s.Source.StoreTimeAt(topic, queueID, offset)
}

// OffsetByTime fails with the offset that would do most harm if a caller used it.
func (s unsteadyStore) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	if s.faults.fails() {
		return s.MaxOffset(topic, queueID), errUnderRepair
	}
	return s.Source.OffsetByTime(topic, queueID, millis)
}

// OffsetAtPosition fails as OffsetByTime does.
func (s unsteadyStore) OffsetAtPosition(topic string, queueID int32, position int64) (int64, error) {
	if s.faults.fails() {
		return s.MaxOffset(topic, queueID), errUnderRepair
	}
	return s.Source.OffsetAtPosition(topic, queueID, position)
}
