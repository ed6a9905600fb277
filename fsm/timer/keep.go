package timer

import (
	"context"
	"errors"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Keep is called before the log is trimmed up to a physical offset. It stores the unfinished records below that offset
// again at the end of the log, and returns how far the log can be trimmed now. It copies about one segment at most.
// The returned offset is valid together with an error too. Leader only, and one call at a time.
func (s *Service) Keep(ctx context.Context, to int64) (safe int64, err error) {
	if s.cfg.Tables.Level() < command.LevelTimers {
		return to, nil
	}
	low, _ := s.cfg.Store.LogRange()
	free, err := s.renewAll(ctx, to, plan{})
	if safe = max(low, free.reached); err != nil || safe >= to {
		return safe, err // Nothing had to be copied.
	}
	if time.Now().Before(s.restAt) {
		return safe, errResting
	}
	began := time.Now()
	p, err := s.plan(ctx, to)
	if err != nil {
		return safe, err
	}
	done, err := s.renewAll(ctx, to, p)
	safe = max(safe, done.reached)
	if done.renewed > s.cfg.Store.SegmentSize()/2 && 2*done.renewed > safe-low {
		// The log consists mostly of waiting timers, so copying frees little. It gets a tenth of the time.
		s.restAt = time.Now().Add(9 * time.Since(began))
	}
	return safe, err
}

var errResting = errors.New("timer: the oldest segments consist mostly of waiting timer messages")

// kept is how far Keep has come.
type kept struct {
	reached            int64 // a physical offset below which no unfinished record is left
	renewed, delivered int64 // bytes
}

// renewAll raises the floor towards the physical offset to, as far as the plan allows.
func (s *Service) renewAll(ctx context.Context, to int64, p plan) (k kept, err error) {
	for k.reached < to && k.renewed+k.delivered < s.cfg.Store.SegmentSize() {
		if raised, err := s.renew(ctx, to, p, &k); !raised && !errors.Is(err, metadata.ErrTimerVersion) {
			return k, err
		}
	}
	return k, nil
}

// renew is one command of renewAll, and adds its result to k. It reports whether it has raised the floor.
func (s *Service) renew(ctx context.Context, to int64, p plan, k *kept) (raised bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	progress, end, err := s.state(ctx)
	if err != nil {
		return false, err
	}
	b := &s.batch
	b.start()
	reached, err := s.collect(progress, end, to, p)
	if raised = b.Floor > progress.Floor; err == nil && raised {
		err = s.propose(ctx, progress)
	}
	if err != nil {
		return false, err
	}
	if k.reached = max(k.reached, reached); b.Renews {
		k.renewed += int64(len(b.Records))
	} else {
		k.delivered += int64(len(b.Records))
	}
	return raised, nil
}

// scanLimit is how many finished records one command passes over, so that deliveries do not wait long.
const scanLimit = 64 * chunkSize

// collect adds the unfinished records below the physical offset to, in the order of the queue, and raises the batch's
// floor behind them. It returns the physical offset that the floor stands for, or 0 if it does not know it.
//
// A command either delivers or renews. One that renews a waiting message takes those that are due along, since
// alternating would cost a command for each.
func (s *Service) collect(progress *metadata.TimerProgress, end, to int64, p plan) (reached int64, err error) {
	b := &s.batch
	if b.Floor = max(min(end, progress.Floor+scanLimit), progress.Floor); b.Floor >= end {
		reached = to
	}
	var failed error
	renewsMessage := false
	err = s.index.queue.eachOpen(progress, b.Floor, func(e entry, v record.View) (more bool) {
		at := v.PhyOffset()
		due := p.recalled != nil && !e.Recall && e.Millis <= p.dueMillis
		delivers := due && !renewsMessage
		switch {
		case at < to && deleted(e, v, progress):
			if !e.Recall {
				b.discarded++
			}
		case at < to && due && p.recalled.has(e.Timer, v):
			b.cancelled++
		case at >= min(to, p.copyBelow) || !b.hasRoom(v) || b.Count > 0 && delivers == b.Renews:
			b.Floor, reached = e.offset, min(at, to)
			return false
		case delivers:
			failed = s.take(e, v, progress, p.dueMillis)
		default:
			b.Renews, renewsMessage = true, renewsMessage || !e.Recall
			failed = b.renew(v)
		}
		return failed == nil
	})
	return reached, errors.Join(err, failed)
}

// deleted reports whether a record's topic was deleted since it was sent.
func deleted(e entry, v record.View, progress *metadata.TimerProgress) bool {
	topic, _, _ := record.RealQueue(v.Properties())
	return progress.TopicDeleted(topic, e.offset)
}
