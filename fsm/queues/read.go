package queues

import (
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

// Get reads messages from a queue offset on, and allocates nothing. It sets the request's MinFloor and Skip.
//
// With ErrGone, the queue continues at res.NextBeginOffset. With ErrNotYet, the reader must stay at its offset. Without
// an error, res may be empty because no message has matched, or because the offset is not below the queue's end. In all
// cases res has RocketMQ's status, and the caller releases it.
func (r *Reader) Get(req *store.GetRequest, res *store.GetResult) error {
	req.Skip = nil
	if holdsCopies(req.Topic) {
		req.Skip = r.expired
	}
	return r.get(req, res)
}

// GetWithExpired is Get for a caller that accounts for each offset of the span. It includes the copies of expired
// messages, which Expired recognizes.
func (r *Reader) GetWithExpired(req *store.GetRequest, res *store.GetResult) error {
	req.Skip = nil
	return r.get(req, res)
}

// Expired reports whether a record is a message that has expired or was purged, or is a copy of such a message.
func (r *Reader) Expired(v record.View) bool { return r.expired(v) }

// holdsCopies reports whether a topic has messages of other topics, which expire in any order.
func holdsCopies(topic []byte) bool { return record.OfGroup(topic) || record.SendForbidden(topic) }

func (r *Reader) get(req *store.GetRequest, res *store.GetResult) error {
	req.MinFloor = r.cfg.Tables.QueueFirst(req.Topic, req.QueueID)
	r.cfg.Source.Get(req, res)
	switch {
	case res.Status == store.OffsetTooSmall, res.Status == store.MessageWasRemoving:
		return ErrGone
	case res.Status == store.Fetching:
		return ErrFetching
	case res.Status == store.OffsetFoundNull:
		return ErrNotYet
	case res.Status == store.OffsetOverflowOne && req.Offset < res.MaxOffset:
		return ErrNotDispatched
	}
	return nil
}

// MessageAt calls use with the message at exactly one offset of a queue, or returns ErrGone or ErrNotYet. The record is
// valid until use returns.
func (r *Reader) MessageAt(topic string, queueID int32, offset int64, use func(record.View) error) error {
	var got store.GetResult
	defer got.Release()
	err := r.GetWithExpired(&store.GetRequest{Topic: []byte(topic), QueueID: queueID, Offset: offset, MaxMsgs: 1}, &got)
	switch {
	case err != nil:
	case got.Count == 0 && offset < r.Span(topic, queueID).First:
		err = ErrGone // The queue of a deleted topic has no files any more.
	case got.Status == store.NoMatchedMessage && got.NextBeginOffset > offset:
		err = ErrGone // It is in a hole of the tier.
	case got.Count == 0:
		err = ErrNotDispatched
	case record.View(got.Buffers[0]).QueueOffset() != offset:
		err = ErrGone // The read has passed over what a trim has just deleted.
	case r.expired(got.Buffers[0]):
		err = ErrExpired
	default:
		return use(got.Buffers[0])
	}
	return fmt.Errorf("offset %d of queue %s/%d: %w", offset, topic, queueID, err)
}

// RecordAt returns a counted view of the message at a physical offset, or ErrGone, ErrNotYet or ErrNoRecord. A node
// that may be behind the leader must not pass ErrNoRecord on (Never-Guess).
func (r *Reader) RecordAt(phyOffset int64) (rec record.View, release func(), err error) {
	rec, release, err = r.RecordWithExpired(phyOffset)
	if err == nil && r.expired(rec) {
		release()
		return nil, nil, ErrExpired
	}
	return rec, release, err
}

// RecordWithExpired is RecordAt for transactions, which need their records whatever consumers see.
func (r *Reader) RecordWithExpired(phyOffset int64) (rec record.View, release func(), err error) {
	if phyOffset < 0 {
		return nil, nil, ErrNoRecord
	}
	rec, release, err = r.cfg.Source.RecordAt(phyOffset)
	if err != nil {
		return nil, nil, r.whyNoRecord(phyOffset, err)
	}
	return rec, release, nil
}

func (r *Reader) whyNoRecord(phyOffset int64, err error) error {
	if !errors.Is(err, store.ErrNotFound) || r.cfg.Source.Replacing() {
		return r.notYet(err)
	}
	if low, _ := r.cfg.Source.LogRange(); phyOffset < low {
		return ErrGone
	}
	if damage := r.cfg.Source.DamageAt(phyOffset); damage != nil { // A damaged header looks like no record.
		return r.notYet(damage)
	}
	return ErrNoRecord
}

// BytesBehind returns how far before the end of the log a message begins, or 0 if that is not known. It reads no
// message.
func (r *Reader) BytesBehind(topic []byte, queueID int32, offset int64) int64 {
	phyOffset, ok := r.cfg.Source.PositionAt(topic, queueID, offset)
	if !ok {
		return 0
	}
	_, end := r.cfg.Source.LogRange()
	return end - phyOffset
}
