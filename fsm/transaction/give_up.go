package transaction

import (
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// GiveUpBelow gives up the open half messages that the log has below a physical offset, before retention deletes them.
// A pass can come too late for that: both act at the same age, and a changed setting can make a half message overdue at
// once. It continues after a half message that cannot be read, and then fails. Leader only.
func (s *Service) GiveUpBelow(ctx context.Context, phyOffset int64) (failure error) {
	end, err := s.cfg.Store.OffsetAtPosition(record.HalfTopic, 0, phyOffset)
	if err != nil {
		return err
	}
	var read store.GetResult
	defer read.Release()
	nextOpen := s.cfg.Tables.NextOpenHalf
	for half := nextOpen(s.cfg.Tables.TieredQueue(record.HalfTopic, 0).End); half < end; half = nextOpen(half + 1) {
		s.cfg.Store.Get(&store.GetRequest{Topic: halfTopic, Offset: half, MaxMsgs: 1}, &read)
		switch read.Status {
		case store.Found:
			if err := s.giveUp(ctx, read.Buffers[0], s.cfg.Tables.HalfChecks(half)); err != nil {
				return err
			}
		case store.OffsetTooSmall, store.MessageWasRemoving: // An earlier deletion has counted it as lost.
		default:
			failure = fmt.Errorf("transaction: half message %d cannot be read: %v", half, read.Status)
		}
	}
	return failure
}

// giveUp moves a half message to TRANS_CHECK_MAX_TIME_TOPIC, whose first use creates it.
func (s *Service) giveUp(ctx context.Context, v record.View, times int) error {
	var m record.Message
	if _, err := record.Decode(v, &m); err != nil {
		s.logger.Error("half message is damaged on this node", "queue-offset", v.QueueOffset(),
			"phy-offset", v.PhyOffset(), "error", err)
		return nil // another leader may have an intact copy
	}
	if _, ok := s.cfg.Tables.Topic(record.CheckMaxTopic); !ok {
		if err := s.createTopic(ctx); err != nil {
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
	err := command.Await(ctx, s.cfg.ProposeRecords, func(dst []byte, storeMillis int64) []byte {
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

func (s *Service) createTopic(ctx context.Context) error {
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
	return command.Await(ctx, s.cfg.ProposeRecords, command.Encoded(encoded))
}
