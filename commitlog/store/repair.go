package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog"
	"raftmq/commitlog/mappedfile"
)

// ErrQuarantined: bytes that are damaged on this node, until they are repaired.
var ErrQuarantined = commitlog.ErrQuarantined

// Copy is a node that may have intact log bytes. Fetch copies [from, to) of them to w, in order.
type Copy struct {
	Node  string
	Fetch func(ctx context.Context, from, to int64, w io.Writer) error
}

// Pace of repairs: how long one attempt of a range may take, and the pauses between two attempts, which grow.
const (
	repairTimeout    = 10 * time.Minute
	repairPauseFirst = 500 * time.Millisecond
	repairPauseMost  = 30 * time.Second
)

// repairer restores damaged ranges of the log from other nodes, in a goroutine of its own.
type repairer struct {
	wake chan struct{} // capacity 1

	mu       sync.Mutex
	attempts map[int64]attempt // by begin of the range; guarded by mu
	// current is the range that is being repaired; guarded by mu. The log forgets it a moment before it is counted as
	// repaired, and the statistics must show it as one or the other.
	current *commitlog.Damage

	found, repaired, repairedBytes atomic.Uint64
}

type attempt struct {
	since time.Time // when the range was first seen here
	tried string    // why no copy has helped yet
}

// DamagedRange is a range of the log that this node can't serve.
type DamagedRange struct {
	From, To  int64
	File      string
	Pos       int64 // of From in File
	RaftIndex uint64
	Reason    string
	Since     time.Time
	// Tried is why no other node could supply the bytes; "" before the first attempt has ended.
	Tried string
}

// RepairStats are counters since start, and what is damaged now.
type RepairStats struct {
	Found, Repaired, RepairedBytes uint64
	Damaged                        []DamagedRange
}

// Metrics reports the figures by their names as metrics.
func (s RepairStats) Metrics(gauge, counter func(name, help string, value float64)) {
	var bytes int64
	for _, d := range s.Damaged {
		bytes += d.To - d.From
	}
	gauge("damaged_ranges", "ranges of the log that are damaged and not served", float64(len(s.Damaged)))
	gauge("damaged_bytes", "bytes of the log that are damaged and not served", float64(bytes))
	counter("damage_found_total", "damaged ranges of the log that were found", float64(s.Found))
	counter("damage_repaired_total", "damaged ranges of the log that were repaired", float64(s.Repaired))
}

// canRepair reports whether damage is repaired while the store runs.
func (s *Store) canRepair() bool { return s.cfg.Copies != nil }

// DamageAt returns an error if the log is damaged at a physical offset, and has that damage repaired. A record's own
// checksum covers only its body. So call DamageAt before giving a message up because its header or its properties make
// no sense. It reads the record's whole Raft entry.
func (s *Store) DamageAt(phyOffset int64) error {
	if phyOffset < s.log.MinOffset() || phyOffset >= s.PublishedEnd() {
		return nil
	}
	err := s.log.VerifyEntryAt(phyOffset)
	s.quarantine(err)
	return err
}

// quarantine takes damage that err names away from readers and has it repaired. False: err names no
// damage, or there is no node to repair it from.
func (s *Store) quarantine(err error) bool {
	var damage *commitlog.DamageError
	if !s.canRepair() || !errors.As(err, &damage) {
		return false
	}
	return s.quarantineRanges(damage.Damages)
}

func (s *Store) quarantineRanges(list []commitlog.Damage) bool {
	fresh, err := s.log.Quarantine(list...)
	if err != nil {
		if !errors.Is(err, commitlog.ErrClosed) && s.alive() == nil {
			s.fatal(err)
		}
		return true
	}
	r := &s.repairer
	r.found.Add(uint64(len(fresh)))
	signal(r.wake)
	return true
}

// QuarantineLog takes [from, to) away from readers, to be compared with another node's bytes: they
// differ from what the replicas hold.
func (s *Store) QuarantineLog(from, to int64, reason error) error {
	if err := s.alive(); err != nil {
		return err
	}
	if !s.canRepair() {
		return fmt.Errorf("store: log bytes [%d, %d) need repair, and there is no other copy: %w", from, to,
			reason)
	}
	s.quarantineRanges([]commitlog.Damage{s.log.DamageAt(from, to, reason)})
	return s.alive()
}

// repairLoop ends with the store.
func (s *Store) repairLoop() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.loops.Go(func() { // ends with the loop at the latest
		select {
		case <-s.stop:
			cancel()
		case <-ctx.Done():
		}
	})
	pause := repairPauseFirst
	for {
		damaged := s.log.Damaged()
		if len(damaged) == 0 {
			pause = repairPauseFirst
			select {
			case <-s.repairer.wake:
			case <-s.stop:
				return
			}
			continue
		}
		if s.failure.Load() != nil {
			return
		}
		if s.repairRound(ctx, slices.Clone(damaged)) {
			pause = repairPauseFirst
			continue
		}
		select {
		case <-time.After(pause):
			pause = min(2*pause, repairPauseMost)
		case <-s.repairer.wake:
		case <-s.stop:
			return
		}
	}
}

// repairRound tries to repair each range from each copy; true when all are repaired.
func (s *Store) repairRound(ctx context.Context, damaged []commitlog.Damage) (all bool) {
	s.noteDamaged(damaged)
	all = true
	copies := s.cfg.Copies(ctx)
	for _, d := range damaged {
		if ctx.Err() != nil || s.alive() != nil {
			return false
		}
		s.repairer.begin(d)
		why := s.repairRange(ctx, d, copies)
		if why == "" {
			s.logger.Warn("repaired damaged log bytes", "from", d.From, "to", d.To, "file", d.File, "offset", d.Pos)
			s.scrubber.again.Store(true)
			s.scrubber.forgetSums(d.From, d.To, s.cfg.SegmentSize)
			s.wakeBlocked()
			s.wakeRecords(d.From, d.To)
		} else {
			all = false
			if d.From >= s.log.FileMin() { // Otherwise the next round tries what the deletion has left of the range.
				s.noteAttempt(d, why)
			}
		}
		s.repairer.end(d, why == "")
	}
	return all
}

// repairRange tries one copy after the other. It returns why none could repair the range, "" when
// it is repaired.
func (s *Store) repairRange(ctx context.Context, d commitlog.Damage, copies []Copy) (why string) {
	if len(copies) == 0 {
		// it may have been repaired
		copies = []Copy{{Fetch: func(context.Context, int64, int64, io.Writer) error { return errNoCopy }}}
	}
	var tried []string
	for _, c := range copies {
		trying, cancel := context.WithTimeout(ctx, repairTimeout)
		var fetched error
		err := s.log.Repair(d, s.cfg.Sums, func(from, to int64, w io.Writer) error {
			err := c.Fetch(trying, from, to, w)
			if err != nil {
				fetched = err
			}
			return err
		})
		cancel()
		switch {
		case err == nil:
			return ""
		case ctx.Err() != nil:
			return "the store stops"
		case errors.Is(err, mappedfile.ErrFault), errors.Is(err, mappedfile.ErrPoisoned): // this node's device
			s.fatal(fmt.Errorf("store: repair of log bytes [%d, %d): %w", d.From, d.To, err))
			return err.Error()
		case errors.Is(err, commitlog.ErrBadCopy):
			tried = append(tried, c.Node+": its bytes do not match either")
			s.logger.Warn("another node's bytes do not match the journal", "node", c.Node, "from", d.From, "to", d.To,
				"error", err)
		case fetched != nil:
			tried = append(tried, fmt.Sprintf("%s: %v", c.Node, fetched))
		case isNoSpace(err):
			return fmt.Sprintf("no space to repair it: %v", err)
		case s.replacing.Load() || errors.Is(err, commitlog.ErrClosed):
			return "the log is being replaced"
		case d.From < s.log.FileMin(): // The removal has ended the quarantine of those bytes.
			return "its segment was deleted meanwhile"
		default:
			s.fatal(fmt.Errorf("store: repair of log bytes [%d, %d): %w", d.From, d.To, err))
			return err.Error()
		}
	}
	return strings.TrimPrefix(strings.Join(tried, "; "), ": ")
}

var errNoCopy = errors.New("there is no other node to fetch them from")

// wakeBlocked wakes dispatch and index, which wait at a damaged range.
func (s *Store) wakeBlocked() {
	s.dispatcher.Load().Wake()
	s.index.wake()
}

func (s *Store) noteDamaged(damaged []commitlog.Damage) {
	r := &s.repairer
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range damaged {
		if _, ok := r.attempts[d.From]; !ok {
			r.attempts[d.From] = attempt{since: s.cfg.Now()}
		}
	}
}

// noteAttempt logs each reason once.
func (s *Store) noteAttempt(d commitlog.Damage, why string) {
	r := &s.repairer
	r.mu.Lock()
	a := r.attempts[d.From]
	news := a.tried != why
	a.tried = why
	r.attempts[d.From] = a
	r.mu.Unlock()
	if news && s.alive() == nil {
		s.logger.Error("could not repair damaged log bytes yet, all other messages are served", "from", d.From,
			"to", d.To, "file", d.File,
			"offset", d.Pos, "raft-index", d.RaftIndex, "reason", why)
	}
}

func (r *repairer) begin(d commitlog.Damage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = &d
}

func (r *repairer) end(d commitlog.Damage, repaired bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = nil
	if repaired {
		delete(r.attempts, d.From)
		r.repaired.Add(1)
		r.repairedBytes.Add(uint64(d.To - d.From))
	}
}

// RepairStats returns a snapshot.
func (s *Store) RepairStats() RepairStats {
	r := &s.repairer
	r.mu.Lock()
	defer r.mu.Unlock()
	damaged := s.log.Damaged()
	if c := r.current; c != nil &&
		!slices.ContainsFunc(damaged, func(d commitlog.Damage) bool { return d.From < c.To && c.From < d.To }) {
		damaged = append([]commitlog.Damage{*c}, damaged...)
	}
	out := RepairStats{Found: r.found.Load(), Repaired: r.repaired.Load(), RepairedBytes: r.repairedBytes.Load()}
	for _, d := range damaged {
		a := r.attempts[d.From]
		x := DamagedRange{
			From:      d.From,
			To:        d.To,
			File:      d.File,
			Pos:       d.Pos,
			RaftIndex: d.RaftIndex,
			Since:     a.since,
			Tried:     a.tried,
		}
		if d.Reason != nil {
			x.Reason = d.Reason.Error()
		}
		out.Damaged = append(out.Damaged, x)
	}
	return out
}
