package messaging

import (
	"errors"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

// ReadMessage calls use with the message that consumers and tools see at an offset of the commit log, and returns its
// error. The record and the message's slices are valid until use returns. ErrNoMessage has its cause from package
// queues.
func (s *Service) ReadMessage(phyOffset int64, use func(record.View, *record.Message) error) error {
	rec, release, err := s.Queues.RecordAt(phyOffset)
	if errors.Is(err, queues.ErrNotYet) {
		return s.typed(err)
	} else if err != nil {
		return &Error{Reason: ErrNoMessage, Number: phyOffset, Cause: err}
	}
	defer release()
	return s.decode(rec, use)
}

// readWithExpired is ReadMessage for transactions, which need a record even if it has expired.
func (s *Service) readWithExpired(phyOffset int64, use func(record.View, *record.Message) error) error {
	rec, release, err := s.Queues.RecordWithExpired(phyOffset)
	if errors.Is(err, queues.ErrNotYet) {
		return s.typed(err)
	} else if err != nil {
		return &Error{Reason: ErrNoMessage, Number: phyOffset}
	}
	defer release()
	return s.decode(rec, use)
}

// readLocal is readWithExpired without the bucket, for deduplication and for reports.
func (s *Service) readLocal(phyOffset int64, use func(record.View, *record.Message) error) error {
	rec, release, err := s.store.RecordAt(phyOffset)
	if errors.Is(err, store.ErrNotFound) {
		return &Error{Reason: ErrNoMessage, Number: phyOffset}
	} else if err != nil {
		return s.typed(err)
	}
	defer release()
	return s.decode(rec, use)
}

func (s *Service) decode(rec record.View, use func(record.View, *record.Message) error) error {
	var m record.Message
	if _, err := record.Decode(rec, &m); err != nil {
		s.Logger.Error("a message is damaged on this node", "phy-offset", rec.PhyOffset(), "error", err)
		return s.typed(err)
	}
	return use(rec, &m)
}
