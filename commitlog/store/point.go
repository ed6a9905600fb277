package store

import (
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/throttle"
)

// points moves the two recovery points, the log's and the queues': dispatch reports its position, a
// flush of queues and log makes everything up to there durable, then the files are written.
type points struct {
	wake  chan struct{} // move now; capacity 1
	grown chan struct{} // move if a point is still far behind; capacity 1

	mu      sync.Mutex
	latest  consumequeue.Point // dispatched
	written consumequeue.Point // in the file
	bytes   int64              // of new log that move the points at once
	// floor is where the log ended when the queues were opened as of their table: these may hold units up to there, and
	// before dispatch has come there again no point says so.
	floor int64

	// flushMu is held through a move; it guards the rest.
	flushMu   sync.Mutex
	file      *consumequeue.PointFile
	suspended bool      // the queues are unreliable: write no more points
	adopted   bool      // the queues were opened as of their table
	heldWait  bool      // the last flush found no space for held units
	tableNext time.Time // when the table of queues may be written again
	tableFrom int64     // no table is written while the point is below it, because a queue was dropped there

	slow throttle.Throttle
}

// dispatched is called by dispatch's goroutine, once a batch.
func (p *points) dispatched(queues *consumequeue.Set, to int64) {
	p.mu.Lock()
	if to >= p.floor {
		p.latest = queues.Point(to) // under the lock: raised must not fall between
	}
	much := p.latest.PhyOffset-p.written.PhyOffset >= p.bytes
	p.mu.Unlock()
	if much {
		signal(p.grown)
	}
}

// moveNow requests that the points move before the interval has passed.
func (p *points) moveNow() {
	signal(p.wake)
}

func (p *points) state() (latest, written consumequeue.Point) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest, p.written
}

func (p *points) close() error {
	p.flushMu.Lock()
	defer p.flushMu.Unlock()
	if p.file == nil {
		return nil
	}
	return p.file.Close()
}

// pointLoop moves the points in the background.
func (s *Store) pointLoop() {
	if !s.points.adopted {
		s.writeTable(false) // this start had none
	}
	tick := time.NewTicker(s.cfg.PointInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.points.wake:
		case <-s.points.grown:
			if !s.pointsBehind() {
				continue // it was signalled during the last move
			}
		case <-s.stop:
			return
		}
		if s.failure.Load() != nil {
			return
		}
		if latest, written := s.points.state(); latest == written && !s.index.dirty() {
			continue
		}
		err := s.flushAll()
		if isNoSpace(err) {
			if ok, suppressed := s.points.slow.Allow(s.cfg.Now()); ok {
				s.logger.Warn("could not advance the recovery points, the disk is full", "error", err,
					"suppressed", suppressed)
			}
			continue
		}
		if err != nil {
			s.fatal(err)
			return
		}
	}
}

// pointsBehind reports whether the recovery point of the queues or of the key index lags by PointBytes or more.
func (s *Store) pointsBehind() bool {
	latest, written := s.points.state()
	return latest.PhyOffset-written.PhyOffset >= s.cfg.PointBytes ||
		s.index != nil && s.index.mark().PhyOffset()-s.index.flushed.Load() >= s.cfg.PointBytes
}

// FlushAll makes log, journal and queues durable up to what is published at the call and
// stores the recovery points. Called by Persist (Flush-Before-Truncate), on any goroutine.
func (s *Store) FlushAll() error {
	if err := s.alive(); err != nil {
		return err
	}
	if err := s.commitNow(); err != nil {
		return s.fatal(err)
	}
	reached := make(chan error, 1)
	s.dispatcher.Load().Wait(s.log.MaxOffset(), func(err error) { reached <- err })
	if err := <-reached; err != nil {
		return fmt.Errorf("store: flush: %w", err)
	}
	switch err := s.flushAll(); {
	case isNoSpace(err):
		return err // tried again later
	case err != nil:
		return s.fatal(err)
	}
	return nil
}

// FlushLog makes log and journal durable up to what is published at the call. Unlike FlushAll it does not wait for
// dispatch, which damaged bytes may hold up. Any goroutine may call it.
func (s *Store) FlushLog() error {
	if err := s.alive(); err != nil {
		return err
	}
	if err := s.commitNow(); err != nil {
		return s.fatal(err)
	}
	_, err := flushTarget{s}.Flush(0)
	if err != nil && !isNoSpace(err) {
		return s.fatal(err)
	}
	return err
}

// flushAll flushes what is dispatched and moves the points there (Point-Behind-All).
func (s *Store) flushAll() error {
	p := &s.points
	defer s.wakeForFreed()
	p.flushMu.Lock()
	defer p.flushMu.Unlock()
	// The flush certainly includes only what dispatch had reached before it.
	latest, written := p.state()
	mark := s.index.mark()
	if err := s.flushQueues(); err != nil {
		return err
	}
	// Dispatch only sees what is published, so this covers latest.
	end, err := s.log.SetRecoveryPoint()
	if err != nil {
		return err
	}
	if err := s.index.flush(mark, end.LogEnd); err != nil {
		return err
	}
	if p.suspended {
		return s.writeCheckpoint(end.LogEnd, consumequeue.Point{})
	}
	if latest == written {
		return s.writeCheckpoint(end.LogEnd, written)
	}
	if end.LogEnd < latest.PhyOffset {
		return fmt.Errorf("store: log is durable up to %d only, dispatched up to %d", end.LogEnd, latest.PhyOffset)
	}
	if err := p.file.Write(latest); err != nil {
		return err
	}
	p.mu.Lock()
	p.written = latest
	p.mu.Unlock()
	s.writeTableLocked(latest.PhyOffset, false)
	return s.writeCheckpoint(end.LogEnd, latest)
}

// tableRate bounds what writing the table of queues costs, bytes a second.
const tableRate = 2 << 20

// writeTable saves the table of queues for the next start. Without it the start must read the files
// of all queues; with an older one dispatch begins earlier. now: also before the table is due.
func (s *Store) writeTable(now bool) {
	s.points.flushMu.Lock()
	defer s.points.flushMu.Unlock()
	latest, _ := s.points.state() // first: the table may have more, and not less
	s.writeTableLocked(latest.PhyOffset, now)
}

func (s *Store) writeTableLocked(to int64, now bool) {
	p, began := &s.points, time.Now()
	if _, written := p.state(); p.suspended || written.PhyOffset < p.tableFrom || began.Before(p.tableNext) && !now {
		return
	}
	size, err := s.queues.WriteTable(filepath.Join(s.cfg.Dir, tableName), to)
	if err != nil {
		s.logger.Debug("could not write the queue table", "error", err)
	}
	p.tableNext = began.Add(max(s.cfg.PointInterval/2, time.Duration(size)*time.Second/tableRate))
}

// suspend writes no more points and removes the file, so that the next Open builds the queues
// again.
func (s *Store) suspendPoints() error {
	p := &s.points
	p.flushMu.Lock()
	defer p.flushMu.Unlock()
	if p.suspended {
		return nil
	}
	p.suspended = true
	return s.folder.remove(tableName, pointName)
}
