package transaction

import (
	"context"
	"errors"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

var halfTopic = []byte(record.HalfTopic)

// pass visits the half messages that are open when it begins and whose time has come.
func (s *Service) pass(ctx context.Context) error {
	p := &pass{Service: s, begin: s.cfg.Now(), clockError: s.cfg.ClockError()}
	// While the rollback of a check is final, an early check loses the message of a local transaction that still runs.
	// So passes then come only once an interval, as in the releases that had those levels.
	if s.cfg.Tables.Level() < command.LevelOutcomes &&
		min(p.begin.Sub(s.since), p.begin.Sub(s.passed)) < s.limits.Interval {
		return nil
	}
	s.passed = p.begin
	s.forgetEnded()
	defer p.read.Release()
	p.tieredEnd = s.cfg.Tables.TieredQueue(record.HalfTopic, 0).End
	end := max(s.cfg.Store.ReadableOffset(record.HalfTopic, 0), p.tieredEnd)
	nextOpen := s.cfg.Tables.NextOpenHalf
	for half := nextOpen(0); half < end && ctx.Err() == nil; half = nextOpen(half + 1) {
		plan := s.scheduleOf(half)
		switch isTiered := half < p.tieredEnd; {
		case p.begin.Before(plan.visit), isTiered && p.fetches >= mostFetches:
		case isTiered && p.staysOrphaned(half, plan.orphan):
			plan.visit = p.begin.Add(p.limits.Interval)
			p.unasked.Add(1)
		default:
			if err := p.visit(ctx, half, plan); err != nil {
				return errors.Join(err, p.countChecks(ctx))
			}
		}
		if plan.unreadable {
			p.unreadable++
		}
	}
	s.noteUnreadable(p.unreadable)
	return p.countChecks(ctx)
}

// visit reads one half message and considers it.
func (p *pass) visit(ctx context.Context, half int64, plan *schedule) error {
	plan.visit, plan.unreadable = p.begin.Add(p.limits.Interval), false
	p.cfg.Store.Get(&store.GetRequest{Topic: halfTopic, Offset: half, MaxMsgs: 1}, &p.read)
	switch status := p.read.Status; {
	case status == store.Found:
		if err := p.consider(ctx, p.read.Buffers[0], plan); !errors.Is(err, errUnreadable) {
			return err
		}
	case status == store.Fetching:
		plan.visit = p.begin
		p.fetches++
		return nil
	case status == store.NoMatchedMessage: // The entry that makes a hole in the tier also ends its half messages.
		return nil
	case status == store.OffsetTooSmall, status == store.MessageWasRemoving:
		p.logger.Warn("half messages are no longer in the log", "from", half, "to", p.read.NextBeginOffset)
		return p.count(ctx, command.TransactionCheck{LostBelow: p.read.NextBeginOffset})
	case p.cfg.Store.Replacing():
		return errors.New("transaction: half messages cannot be read, the log is being replaced")
	}
	// Damaged on this node and being repaired (the store logs where): a later pass checks it, and the others are not
	// delayed. Or the store closes.
	plan.unreadable = true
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
	tieredEnd  int64 // The half messages below this offset are in the bucket.
	unreadable int
	fetches    int
	read       store.GetResult
	// checked are the half messages whose checks are not counted yet, and checkedBytes is their size.
	checked      []int64
	checkedBytes int
}

// consider asks a producer about one half message, gives up on it, or sets the time of its next visit.
func (p *pass) consider(ctx context.Context, v record.View, plan *schedule) error {
	half := v.QueueOffset()
	age := p.age(half, time.UnixMilli(v.StoreTimestamp()))
	times := p.cfg.Tables.HalfChecks(half)
	later := func(wait time.Duration) error {
		plan.visit = p.begin.Add(min(wait, p.limits.Interval))
		return nil
	}
	if times > 0 && plan.asked.IsZero() { // a former leader may have asked a moment ago
		plan.asked = p.since
	}
	switch immunity, wait := p.immunity(v), p.nextCheck(plan).Sub(p.begin); {
	case age < immunity:
		return later(immunity - age)
	case age >= p.maxAge(half, topicOf(v)):
		return p.giveUp(ctx, v)
	case wait > 0:
		return later(wait)
	case times >= p.limits.MaxCheck:
		return p.giveUp(ctx, v)
	}
	answered := plan.answered.Swap(false)
	if !p.cfg.Checker.CheckTransaction(v, times+1) {
		plan.answered.CompareAndSwap(false, answered)
		p.unasked.Add(1)
		plan.orphan = orphanOf(v)
		return later(age) // its producer may be connecting
	}
	p.checks.Add(1)
	plan.noteAsked(p.begin, answered)
	p.checked, p.checkedBytes = append(p.checked, half), p.checkedBytes+v.Size()
	if len(p.checked) < batchMessages && p.checkedBytes < batchBytes {
		return nil
	}
	err := p.countChecks(ctx)
	select {
	case <-time.After(pace):
	case <-ctx.Done():
	}
	return err
}

// countChecks counts the checks that were sent since the last call.
func (p *pass) countChecks(ctx context.Context) error {
	checked := p.checked
	if p.checked, p.checkedBytes = nil, 0; len(checked) == 0 {
		return nil
	}
	return p.count(ctx, command.TransactionCheck{Checked: checked})
}

// age is the least age of a half message when the pass began.
func (p *pass) age(half int64, stored time.Time) time.Duration {
	return p.arrivals.Age(half, stored, p.clockError, p.begin)
}

// maxAge is the age at which a half message is given up. Limits.MaxAge is only its time on the disk. So the longer
// retention of its topic counts if it will move to the bucket, or has moved there before tiered storage was turned off.
func (p *pass) maxAge(half int64, topic string) time.Duration {
	if !p.cfg.Tables.TieredStorage() && half >= p.tieredEnd {
		return p.limits.MaxAge
	}
	return max(p.limits.MaxAge, p.cfg.Tables.Retention(topic))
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
	return command.Await(ctx, p.cfg.ProposeRecords, command.Encoded(encoded))
}
