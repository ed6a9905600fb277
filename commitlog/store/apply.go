package store

import (
	"fmt"

	"raftmq/commitlog"
	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/record"
)

// Position describes the log in a snapshot: replicated, equal on all nodes at equal RaftIndex.
type Position = commitlog.Position

// QueueOffset is the next offset of one queue.
type QueueOffset = commitlog.QueueOffset

// Appended says where a command's records went.
type Appended = commitlog.Appended

// Recovered is the position of the last whole journalled entry on disk (zero when empty).
// Its QueueOffsets is nil.
func (s *Store) Recovered() Position {
	index, term, end := s.log.Recovered()
	return Position{RaftIndex: index, RaftTerm: term, LogEnd: end}
}

// Restore sets the replay position from a snapshot, before the first entry after it. Entries
// at or below the recovered index are then recomputed and compared with the journal, not written.
// A snapshot that is ahead of the recovered log is commitlog.ErrBehind (the bytes must be installed
// first), one that contradicts it ErrDiverged.
func (s *Store) Restore(p Position) error {
	if err := s.alive(); err != nil {
		return err
	}
	if err := s.log.Restore(p); err != nil {
		return err
	}
	// Queues whose messages are all gone continue where they were (F09).
	s.restoreTails(p)
	s.hideDoubtfulQueues(p)
	return nil
}

// BeginEntry starts the bytes of one Raft entry.
func (s *Store) BeginEntry(raftIndex, raftTerm uint64) error {
	if err := s.alive(); err != nil {
		return err
	}
	s.beginBatch()
	return s.log.BeginEntry(raftIndex, raftTerm)
}

// CheckQueue returns an ErrRecords when topic and queueID cannot name a queue. It depends on nothing else: an entry
// with such records can be rejected on all nodes alike (Deterministic-Apply).
func CheckQueue(topic []byte, queueID int32) error {
	if !consumequeue.ValidTopic(topic) || queueID < 0 || queueID > record.MaxQueueID {
		return fmt.Errorf("%w: topic %q with queue id %d is not a valid queue", ErrRecords, topic, queueID)
	}
	return nil
}

// Append copies n contiguous records of one topic and queue into the log, all in one segment (the
// blank filler and roll before them if they do not fit), assigns their queue and physical
// offsets, and raises a store timestamp that is below the log's last one. An error here must
// stop the node (Apply-Never-Waits), but for ErrRecords: a topic or queue id that can be no
// queue, which is refused on every node alike with nothing written (F69).
func (s *Store) Append(topic []byte, queueID int32, records []byte, n int) (Appended, error) {
	if !consumequeue.ValidTopic(topic) || queueID < 0 || n < 1 || len(records) < record.MinSize {
		return Appended{}, fmt.Errorf("%w: topic %q, queue %d, %d records in %d bytes", ErrRecords, topic, queueID, n,
			len(records))
	}
	a, err := s.log.Append(topic, queueID, records, n)
	if err != nil {
		return a, err
	}
	// Dispatch has already passed entries that are replayed, and never new ones.
	replayed := a.PhyOffset < s.DispatchedTo()
	// Prepared and rollback types have no place in a queue.
	if record.AssignsQueueOffset(record.View(records).SysFlag()) {
		s.tails.append(topic, queueID, a, n, replayed)
	}
	if !replayed && !record.IsLiteNotes(records) {
		s.putMessages.Add(uint64(n))
		s.putBytes.Add(uint64(len(records)))
	}
	if !replayed {
		s.appended(len(records))
	}
	return a, nil
}

// NextPosition returns where Append would put records of a total size.
func (s *Store) NextPosition(size int) int64 { return s.log.NextPosition(size) }

// EndEntry writes the entry's journal record if it produced bytes. Readers see it after Publish.
func (s *Store) EndEntry() error { return s.log.EndEntry() }

// EntrySum returns the log's end after the entry that was ended last, and the CRC-32C of its bytes.
func (s *Store) EntrySum() (logEnd int64, sum uint32) { return s.log.EntrySum() }

// Publish makes all ended entries readable, or leaves that to the commit thread, and wakes their
// readers. Once per Apply batch.
func (s *Store) Publish() {
	s.log.Publish()
	// After the log: an offset that is below a max offset is in the log.
	s.tails.publish()
	if _, applied := s.log.AppliedRange(); !s.tails.complete.Load() && applied >= s.log.MaxOffset() {
		s.tails.complete.Store(true)
		signal(s.cleaner.wake) // Freed queues can be told from others now.
	}
	if s.commit != nil {
		s.commit.Wake() // it wakes the others
	} else {
		s.committed()
	}
	s.endBatch()
}

// Position returns the current replicated position (for a snapshot). FSM goroutine only.
func (s *Store) Position() Position { return s.log.Position() }

// AppliedRange is MinOffset and LogEnd of Position.
func (s *Store) AppliedRange() (low, end int64) { return s.log.AppliedRange() }
