package transaction

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// ErrNoRoom says that the disks have no room for the copies of a segment's open half messages.
var ErrNoRoom = errors.New("transaction: the leader's disk, or a majority of the disks, has too little room")

// errUnreadable says that a half message is damaged on this node and awaits its repair, or that the store closes.
var errUnreadable = errors.New("transaction: a half message cannot be read on this node")

// copyGrowth bounds the bytes by which the copy of a half message is larger, with its entry in a consume queue.
const copyGrowth = 128

// GiveUpBelow gives up the open half messages below a segment boundary, before retention deletes them. A pass can come
// too late for that: both act at the same age, and a changed setting can make a half message overdue at once. It
// returns the boundary below which no open half message is left, also with an error. Leader only.
//
// The copies are what lets retention free a disk, so they are stored while the cluster refuses messages too. A segment
// that is copied in part frees nothing, so a segment is begun only if all of its copies fit.
func (s *Service) GiveUpBelow(ctx context.Context, to int64) (safe int64, err error) {
	room := sync.OnceValue(func() int64 { return s.cfg.Room(ctx) })
	var used int64
	size := s.cfg.Store.SegmentSize()
	low, _ := s.cfg.Store.LogRange()
	for safe = low - low%size; safe < to; safe += size {
		end, err := s.cfg.Store.OffsetAtPosition(record.HalfTopic, 0, safe+size)
		if err != nil {
			return safe, err
		}
		var needed int64
		// A half message that cannot be read needs no room, and the second reading reports it.
		_ = s.eachOpenBelow(end, func(v record.View) error {
			needed += int64(v.Size() + copyGrowth)
			return nil
		})
		if needed > 0 && needed > room()-used {
			return safe, fmt.Errorf("%w: the copies of the next segment need %d bytes, and %d bytes are left; "+
				"free some space", ErrNoRoom, needed, room()-used)
		}
		used += needed
		if err := s.eachOpenBelow(end, func(v record.View) error {
			return s.giveUp(ctx, s.cfg.Propose, v, s.cfg.Tables.HalfChecks(v.QueueOffset()))
		}); err != nil {
			return safe, err
		}
	}
	return to, nil
}

// eachOpenBelow visits the open half messages that the log has below a queue offset. It continues after a half message
// that cannot be read, and then fails.
func (s *Service) eachOpenBelow(end int64, visit func(record.View) error) (failure error) {
	var read store.GetResult
	defer read.Release()
	nextOpen := s.cfg.Tables.NextOpenHalf
	for half := nextOpen(s.cfg.Tables.TieredQueue(record.HalfTopic, 0).End); half < end; half = nextOpen(half + 1) {
		s.cfg.Store.Get(&store.GetRequest{Topic: halfTopic, Offset: half, MaxMsgs: 1}, &read)
		switch read.Status {
		case store.Found:
			if err := visit(read.Buffers[0]); errors.Is(err, errUnreadable) {
				failure = err
			} else if err != nil {
				return err
			}
		case store.OffsetTooSmall, store.MessageWasRemoving: // An earlier deletion has counted it as lost.
		default:
			failure = fmt.Errorf("%w: offset %d: %v", errUnreadable, half, read.Status)
		}
	}
	return failure
}

// giveUp moves a half message to TRANS_CHECK_MAX_TIME_TOPIC, whose first use creates it.
func (s *Service) giveUp(ctx context.Context, propose func(*command.Proposal) error, v record.View, times int) error {
	var m record.Message
	// The record's checksum covers only its body. Damaged properties would reach all nodes in the copy.
	err := s.cfg.Store.DamageAt(v.PhyOffset())
	if err == nil {
		_, err = record.Decode(v, &m)
	}
	if err != nil {
		return fmt.Errorf("%w: offset %d: %w", errUnreadable, v.QueueOffset(), err)
	}
	if _, ok := s.cfg.Tables.Topic(record.CheckMaxTopic); !ok {
		if err := s.createTopic(ctx, propose); err != nil {
			return err
		}
	}
	m.Topic, m.QueueID = []byte(record.CheckMaxTopic), 0
	m.Properties = record.WithCheckTimes(m.Properties, times)
	end := command.TransactionEnd{
		Outcome: command.GivenUp,
		Half:    v.QueueOffset(),
		Count:   1,
		Records: record.Append(nil, &m),
	}
	err = command.Await(ctx, propose, func(dst []byte, storeMillis int64) []byte {
		record.PatchStoreTimestamps(end.Records, storeMillis)
		return command.AppendTransactionEnd(dst, &end)
	})
	switch {
	case errors.Is(err, metadata.ErrTransactionEnded):
		return nil
	case err != nil:
		return err
	}
	s.givenUp.Add(1)
	s.logger.Warn("gave up on a half message, its producer did not resolve it", "queue-offset", v.QueueOffset(),
		"phy-offset", v.PhyOffset(),
		"checks", times)
	return nil
}

func (s *Service) createTopic(ctx context.Context, propose func(*command.Proposal) error) error {
	put := command.TopicPut{
		OnlyIfAbsent: true,
		Millis:       s.cfg.Now().UnixMilli(),
		Topic: command.TopicConfig{
			TopicName:       record.CheckMaxTopic,
			ReadQueueNums:   1,
			WriteQueueNums:  1,
			Perm:            metadata.PermRead | metadata.PermWrite,
			TopicFilterType: "SINGLE_TAG",
		},
	}
	encoded, err := command.AppendJSON(nil, command.KindTopicPut, put)
	if err != nil {
		return err
	}
	return command.Await(ctx, propose, command.Encoded(encoded))
}
