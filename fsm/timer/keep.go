package timer

import (
	"context"
	"errors"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// leastFreeBytes is the space below which nothing is renewed while this node refuses messages. Above it, renewing is
// allowed even then, because it is what lets retention free the disk.
const leastFreeBytes = 64 << 20

// Keep is called before the log is trimmed up to a physical offset. It stores the unfinished records below that offset
// again at the end of the log, and returns how far the log can be trimmed now. It copies about one segment at most.
// The returned offset is valid together with an error too. Leader only.
func (s *Service) Keep(ctx context.Context, to int64) (safe int64, err error) {
	if s.cfg.Tables.Level() < command.LevelTimers {
		return to, nil
	}
	low, _ := s.cfg.Store.LogRange()
	began, copied := time.Now(), int64(0)
	for safe = low; safe < to && copied < s.cfg.Store.SegmentSize(); {
		reached, n, err := s.renew(ctx, to)
		if errors.Is(err, metadata.ErrTimerVersion) {
			continue
		}
		if err != nil {
			return max(safe, reached), err
		}
		safe, copied = max(safe, reached), copied+n
	}
	if copied > s.cfg.Store.SegmentSize()/2 && 2*copied > safe-low {
		// The log consists mostly of waiting timers, so copying frees little. It gets a tenth of the time.
		s.mu.Lock()
		s.restAt = time.Now().Add(9 * time.Since(began))
		s.mu.Unlock()
	}
	return safe, nil
}

var errResting = errors.New("timer: the oldest segments consist mostly of waiting timer messages")

// renew proposes one command that raises the floor. It returns a physical offset, at most to, below which no
// unfinished record is left, and how many bytes it has copied.
func (s *Service) renew(ctx context.Context, to int64) (reached, copied int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	progress, end, err := s.state(ctx)
	if err != nil {
		return 0, 0, err
	}
	b := &s.batch
	b.start()
	b.Renews, b.Floor = true, progress.Floor
	refusal := s.mayRenew()
	reached, err = s.collect(progress, end, to, refusal == nil)
	if err == nil && b.Floor > progress.Floor {
		err = s.propose(ctx, progress)
	}
	if err != nil {
		return 0, 0, err
	}
	if reached == to || b.Floor > progress.Floor {
		refusal = nil
	}
	return reached, int64(len(b.Records)), refusal
}

func (s *Service) mayRenew() error {
	if time.Now().Before(s.restAt) {
		return errResting
	}
	if st := s.cfg.Store; !st.Flags().Writeable() && st.Space().CommitLog.Usable >= leastFreeBytes {
		return nil
	}
	return s.cfg.MayStore()
}

// scanLimit is how many finished records one command passes over, so that deliveries do not wait long.
const scanLimit = 64 * chunkSize

// collect adds the unfinished records below the physical offset to, in the order of the queue, and raises the batch's
// floor behind them. It returns the physical offset that the floor stands for, or 0 if it does not know it.
func (s *Service) collect(progress *metadata.TimerProgress, end, to int64, mayCopy bool) (int64, error) {
	b, q := &s.batch, &s.index.queue
	var open []entry
	for b.Floor < end {
		if b.Floor-progress.Floor >= scanLimit {
			return 0, nil
		}
		stop := min(end, b.Floor+batchRecords)
		open = open[:0]
		if err := q.each(b.Floor, stop, func(e entry) {
			if !progress.Finished(e.offset, e.Expiry()) {
				open = append(open, e)
			}
		}); err != nil {
			return 0, err
		}
		for _, e := range open {
			b.Floor = e.offset
			v, err := q.read(e)
			if err != nil {
				return 0, err
			}
			at := v.PhyOffset()
			stays := at >= to || !mayCopy || !b.hasRoom(v)
			if !stays {
				err = s.carry(e, v, progress)
			}
			q.release()
			if stays || err != nil {
				return min(at, to), err
			}
		}
		b.Floor = stop
	}
	return to, nil
}

// carry renews one record, unless its topic was deleted.
func (s *Service) carry(e entry, v record.View, progress *metadata.TimerProgress) error {
	if topic, _, _ := record.RealQueue(v.Properties()); !progress.TopicDeleted(topic, e.offset) {
		return s.batch.renew(v)
	}
	if !e.Recall {
		s.batch.discarded++
	}
	return nil
}
