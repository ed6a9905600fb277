package transaction

import (
	"context"
	"errors"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

var halfTopic = []byte(record.HalfTopic)

// pass visits every half message once that is open when it begins.
func (s *Service) pass(ctx context.Context) error {
	p := &pass{Service: s, begin: s.cfg.Now(), clockError: s.cfg.ClockError()}
	s.forgetEnded()
	end := s.cfg.Store.ReadableOffset(record.HalfTopic, 0)
	var res store.GetResult
	defer res.Release()
	defer func() { s.noteUnreadable(p.unreadable) }()
	for next := s.cfg.Tables.NextOpenHalf(0); next < end && ctx.Err() == nil; next = s.cfg.Tables.NextOpenHalf(next) {
		s.cfg.Store.Get(&store.GetRequest{
			Topic:    halfTopic,
			Offset:   next,
			MaxMsgs:  batchMessages,
			MaxBytes: batchBytes,
		}, &res)
		switch res.Status {
		case store.Found:
		case store.OffsetTooSmall, store.MessageWasRemoving:
			s.logger.Warn("half messages are no longer in the log", "from", next, "to", res.NextBeginOffset)
			if err := p.count(ctx, command.TransactionCheck{LostBelow: res.NextBeginOffset}); err != nil {
				return err
			}
			next = res.NextBeginOffset
			continue
		default:
			if s.cfg.Store.Replacing() {
				return errors.New("transaction: half messages cannot be read, the log is being replaced")
			}
			// Damaged on this node and being repaired (the store logs where): a later pass checks
			// it, and the others are not delayed. Or the store closes.
			p.unreadable++
			next++
			continue
		}
		next = res.NextBeginOffset
		if err := p.batch(ctx, res.Buffers); err != nil {
			return err
		}
	}
	return nil
}

// noteUnreadable logs when half messages become unreadable on this node, and when all can be read
// again.
func (s *Service) noteUnreadable(n int) {
	switch was := s.unreadable.Swap(int64(n)); {
	case n > 0 && was == 0:
		s.logger.Error("half messages are damaged on this node: their transactions are checked after the repair, "+
			"all others now", "half-messages", n)
	case n == 0 && was > 0:
		s.logger.Info("all half messages can be read again")
	}
}

// pass is the state of one pass.
type pass struct {
	*Service
	begin      time.Time
	clockError time.Duration
	unreadable int
}

// batch looks at the half messages of a few buffers.
func (p *pass) batch(ctx context.Context, buffers [][]byte) error {
	var checked []int64
	for _, b := range buffers {
		for len(b) > 0 {
			v := record.View(b)
			v = v[:v.Size():v.Size()]
			b = b[len(v):]
			asked, err := p.consider(ctx, v)
			if err != nil {
				return err
			}
			if asked {
				checked = append(checked, v.QueueOffset())
			}
		}
	}
	if len(checked) == 0 {
		return nil
	}
	if err := p.count(ctx, command.TransactionCheck{Checked: checked}); err != nil {
		return err
	}
	select {
	case <-time.After(pace):
	case <-ctx.Done():
	}
	return nil
}

// consider asks the producer about one half message, gives up on it, or skips it.
func (p *pass) consider(ctx context.Context, v record.View) (asked bool, err error) {
	half := v.QueueOffset()
	age := p.age(v)
	if p.cfg.Tables.HalfEnded(half) || age < p.immunity(v) {
		return false, nil
	}
	times := p.cfg.Tables.HalfChecks(half)
	if age >= p.limits.MaxAge {
		return false, p.giveUp(ctx, v, times)
	}
	if !p.due(half) {
		return false, nil
	}
	if times >= p.limits.MaxCheck {
		return false, p.giveUp(ctx, v, times)
	}
	if !p.cfg.Checker.CheckTransaction(v, times+1) {
		p.unasked.Add(1)
		return false, nil
	}
	p.checks.Add(1)
	p.noteAsked(half)
	return true, nil
}

// age is the least age of a half message when the pass began.
func (p *pass) age(v record.View) time.Duration {
	return p.arrivals.Age(v.QueueOffset(), time.UnixMilli(v.StoreTimestamp()), p.clockError, p.begin)
}

// immunity is the age before which a half message is not checked.
func (p *pass) immunity(v record.View) time.Duration {
	if text, ok := record.Property(v.Properties(), record.PropertyCheckImmunity); ok {
		if seconds, err := strconv.ParseInt(string(text), 10, 32); err == nil && seconds >= 0 {
			return time.Duration(seconds) * time.Second
		}
	}
	return p.limits.Timeout
}

// count stores the number of checks in the replicated tables.
func (p *pass) count(ctx context.Context, c command.TransactionCheck) error {
	encoded, err := command.AppendJSON(nil, command.KindTransactionCheck, c)
	if err != nil {
		return err
	}
	return command.Await(ctx, p.cfg.Propose, command.Encoded(encoded))
}

// giveUp moves a half message to TRANS_CHECK_MAX_TIME_TOPIC, whose first use creates it.
func (p *pass) giveUp(ctx context.Context, v record.View, times int) error {
	var m record.Message
	if _, err := record.Decode(v, &m); err != nil {
		p.logger.Error("half message is damaged on this node", "queue-offset", v.QueueOffset(),
			"phy-offset", v.PhyOffset(), "error", err)
		return nil // another leader may have an intact copy
	}
	if _, ok := p.cfg.Tables.Topic(record.CheckMaxTopic); !ok {
		if err := p.createTopic(ctx); err != nil {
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
	err := command.Await(ctx, p.cfg.Propose, func(dst []byte, storeMillis int64) []byte {
		record.PatchStoreTimestamps(end.Records, storeMillis)
		return command.AppendTransactionEnd(dst, &end)
	})
	switch {
	case errors.Is(err, metadata.ErrTransactionEnded):
		return nil
	case err != nil:
		return err
	}
	p.givenUp.Add(1)
	p.logger.Warn("gave up on a half message, its producer did not resolve it", "queue-offset", v.QueueOffset(),
		"phy-offset", v.PhyOffset(),
		"checks", times)
	return nil
}

func (p *pass) createTopic(ctx context.Context) error {
	put := command.TopicPut{
		OnlyIfAbsent: true,
		Millis:       p.cfg.Now().UnixMilli(),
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
	return command.Await(ctx, p.cfg.Propose, command.Encoded(encoded))
}
