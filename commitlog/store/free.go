package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"raftmq/commitlog/consumequeue"
)

// mostDropped bounds the freed queues that go in one round of the cleaner, since dispatch closes their files.
const mostDropped = 1024

// NextOffsets returns the next offset of each queue of a topic. FSM goroutine only.
func (s *Store) NextOffsets(topic string) map[int32]int64 { return s.log.NextOffsets(topic) }

// FreeTopic forgets the queues of a topic whose records are all trimmed. The next record of each gets offset 0. Readers
// see no queue from now on, and the files go later. FSM goroutine only.
func (s *Store) FreeTopic(topic string) {
	for id := range s.log.NextOffsets(topic) {
		s.tails.drop(topic, id)
	}
	s.log.FreeTopic(topic)
	signal(s.cleaner.wake)
}

// restoreTails takes the next offsets of a snapshot that the log has restored.
func (s *Store) restoreTails(p Position) {
	s.tails.restore(p.QueueOffsets, p.LogEnd >= s.log.MaxOffset())
	signal(s.cleaner.wake) // There may be files of trimmed segments and of freed queues.
}

// trimmedInto reports whether a queue is empty or begins with a trimmed record, as every freed queue does.
func (s *Store) trimmedInto(q *consumequeue.Queue) bool {
	return q.Min() == q.Max() || q.From() < s.log.MinOffset()
}

// hideDoubtfulQueues is for a snapshot that dispatch cannot reach before a repair. A queue that may have been freed and
// begun again in the bytes between is not shown until dispatch has passed them.
func (s *Store) hideDoubtfulQueues(p Position) {
	if p.MinOffset == 0 || s.DispatchedTo() >= p.LogEnd || !s.dispatcher.Load().Blocked() {
		return
	}
	s.queues.Range(func(q *consumequeue.Queue) bool {
		if t := s.tails.findOf(q.Topic(), q.ID()); t != nil && s.trimmedInto(q) {
			t.shownAt.Store(p.LogEnd)
		}
		return true
	})
}

// freed reports whether a queue belongs to a topic that was freed, and has no units left.
func (s *Store) freed(q *consumequeue.Queue) bool {
	return q.Min() == q.Max() && s.tails.complete.Load() && s.tails.findOf(q.Topic(), q.ID()) == nil
}

// offerFreed hands freed queues to dispatch, which is the only writer of the set. It waits until their records' files
// are gone and the point counts them as empty, so that neither a start nor a check of the folder misses them.
func (s *Store) offerFreed() {
	_, written := s.points.state()
	if begin := s.queues.Begin(); written.Begin < begin || s.log.FileMin() < begin || s.replacing.Load() {
		return
	}
	var list []*consumequeue.Queue
	s.queues.Range(func(q *consumequeue.Queue) bool {
		if s.freed(q) {
			list = append(list, q)
		}
		return len(list) < mostDropped
	})
	if len(list) > 0 {
		s.cleaner.freed.Store(&list)
		s.wakeForFreed()
	}
}

func (s *Store) wakeForFreed() {
	if s.cleaner.freed.Load() != nil {
		s.dispatcher.Load().Wake()
	}
}

// dropFreed drops the queues that the cleaner has offered. Dispatch calls it between two batches, at a physical offset.
// It does not wait for a flush, which wakes dispatch when it ends.
func (s *Store) dropFreed(at int64) error {
	if s.cleaner.freed.Load() == nil || !s.points.flushMu.TryLock() {
		return nil
	}
	defer s.points.flushMu.Unlock()
	for _, q := range *s.cleaner.freed.Swap(nil) {
		if !s.freed(q) {
			continue
		}
		if err := s.dropQueueLocked(q, at); err != nil {
			return err
		}
	}
	s.points.dispatched(s.queues, at)
	s.points.moveNow() // which removes the folders
	return nil
}

// dropQueueLocked drops a queue when dispatch is at a physical offset. A table from before would describe the files of
// the next queue with this name. A later one is valid once no start dispatches the old records again.
func (s *Store) dropQueueLocked(q *consumequeue.Queue, at int64) error {
	// It needs no sync: after a power cut no table counts.
	if err := os.Remove(filepath.Join(s.cfg.Dir, tableName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("store: %w", err)
	}
	s.points.tableFrom = at
	s.queues.Drop(q)
	return nil
}

// supersede makes room for a queue's record with offset 0 at a physical offset. It is for dispatch.
func (b queueBuilder) supersede(topic []byte, queueID int32, at int64) error {
	q := b.batch.Superseded(topic, queueID, at)
	if q == nil {
		return nil
	}
	b.s.points.flushMu.Lock()
	defer b.s.points.flushMu.Unlock()
	return b.s.dropQueueLocked(q, at)
}

// outdates reports whether got, which is unit n of a queue, names a later record with the same queue offset as want.
// Then want is of a freed queue, and its trim has not been applied again since the start.
func (s *Store) outdates(q *consumequeue.Queue, n int64, got, want consumequeue.Unit) bool {
	if got.PhyOffset <= want.PhyOffset {
		return false
	}
	_, err := s.storeTime(q, n, got)
	return !errors.Is(err, errDamagedUnit)
}
