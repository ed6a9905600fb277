package transaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// copier gives transactions up: it moves their half messages to TRANS_CHECK_MAX_TIME_TOPIC. It waits for a batch of
// copies at a time, because a filling disk cannot wait for a round of Raft for each half message of a segment.
type copier struct {
	*Service
	propose      func(*command.Proposal) error
	pending      []pendingCopy
	pendingBytes int
}

// pendingCopy is the proposed copy of a half message.
type pendingCopy struct {
	queueOffset, phyOffset int64
	checks                 int
	result                 chan error
}

// giveUp gives one transaction up, and waits for the result.
func (s *Service) giveUp(ctx context.Context, half record.View) error {
	c := copier{Service: s, propose: s.cfg.ProposeRecords}
	if err := c.add(ctx, half); err != nil {
		return err
	}
	return c.wait(ctx)
}

// add proposes the copy of a half message. The caller calls wait after the last half message.
func (c *copier) add(ctx context.Context, half record.View) error {
	p := pendingCopy{
		queueOffset: half.QueueOffset(),
		phyOffset:   half.PhyOffset(),
		checks:      c.cfg.Tables.HalfChecks(half.QueueOffset()),
		result:      make(chan error, 1),
	}
	copied, err := c.copyOf(half, p.checks)
	if err != nil {
		return err
	}
	if err := c.ensureTopic(ctx); err != nil {
		return err
	}
	end := command.TransactionEnd{Outcome: command.GivenUp, Half: p.queueOffset, Count: 1, Records: copied}
	err = c.propose(&command.Proposal{
		Encode: func(dst []byte, storeMillis int64) []byte {
			record.PatchStoreTimestamps(end.Records, storeMillis)
			return command.AppendTransactionEnd(dst, &end)
		},
		Applied: func(_ command.Result, err error) { p.result <- err },
	})
	if err != nil {
		return err
	}
	c.pending = append(c.pending, p)
	c.pendingBytes += len(copied)
	if len(c.pending) < batchMessages && c.pendingBytes < batchBytes {
		return nil
	}
	return c.wait(ctx)
}

// wait returns when all proposed copies have a result. A transaction that has ended meanwhile is no failure.
func (c *copier) wait(ctx context.Context) (failure error) {
	pending := c.pending
	c.pending, c.pendingBytes = nil, 0
	for _, p := range pending {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-p.result:
			if err == nil {
				c.givenUp.Add(1)
				c.logger.Warn("gave up on a half message, its producer did not resolve it",
					"queue-offset", p.queueOffset, "phy-offset", p.phyOffset, "checks", p.checks)
			} else if !errors.Is(err, metadata.ErrTransactionEnded) {
				failure = cmp.Or(failure, err)
			}
		}
	}
	return failure
}

// copyOf returns the record that stands for a half message once its transaction is given up.
func (c *copier) copyOf(half record.View, checks int) ([]byte, error) {
	var m record.Message
	// The record's checksum covers only its body. Damaged properties would reach all nodes in the copy.
	err := c.cfg.Store.DamageAt(half.PhyOffset())
	if err == nil {
		_, err = record.Decode(half, &m)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: offset %d: %w", errUnreadable, half.QueueOffset(), err)
	}
	m.Topic, m.QueueID = []byte(record.CheckMaxTopic), 0
	m.Properties = record.WithCheckTimes(m.Properties, checks)
	return record.Append(nil, &m), nil
}

// ensureTopic creates TRANS_CHECK_MAX_TIME_TOPIC at its first use.
func (c *copier) ensureTopic(ctx context.Context) error {
	if _, ok := c.cfg.Tables.Topic(record.CheckMaxTopic); ok {
		return nil
	}
	put := command.TopicPut{
		OnlyIfAbsent: true,
		Millis:       c.cfg.Now().UnixMilli(),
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
	return command.Await(ctx, c.propose, command.Encoded(encoded))
}
