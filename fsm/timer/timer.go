// Package timer delivers timer messages: messages that are due at any millisecond, and that a producer may recall
// until then. They wait in one queue of the commit log, in the order in which they were sent.
//
// The package writes no file. The replicated tables say which records of that queue are finished, and the consume
// queue has each record's time. One command stores due messages and marks them as finished, and is refused if it was
// built on an older state. So a new leader, a lost answer or a deposed leader neither loses nor repeats a message.
// DESIGN.md has the reasons.
package timer

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/destination"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

const (
	// batchBytes and batchRecords limit one command, so that other commands do not wait long.
	batchBytes   = 1 << 20
	batchRecords = 4096
	// gatherPause is the least time between two deliveries without a backlog, so that close timers share a command.
	gatherPause = 10 * time.Millisecond
	// retryPause is the pause after a failure.
	retryPause = 100 * time.Millisecond
	// longestWait limits one sleep, since the wall clock may be set meanwhile.
	longestWait = 500 * time.Millisecond
	// followInterval is how often a node that does not lead updates its index.
	followInterval = time.Second
)

// Config of a Service.
type Config struct {
	Store  *store.Store
	Tables *metadata.Tables
	command.Proposer
	CommandBytes int // of the records in one command (1 MiB)
	// MayStore returns why the cluster takes no messages now, such as a full disk.
	MayStore func() error
	// Room returns how many bytes of records a majority can store, even if MayStore refuses. (no limit)
	Room   func(ctx context.Context) int64
	Now    func() time.Time // (time.Now)
	Logger hclog.Logger     // (none)
}

// Service keeps an index of the waiting timers on every node, and delivers them on the leader.
type Service struct {
	cfg     Config
	logger  hclog.Logger
	arrived chan struct{}

	// mu is held while a command is built and proposed.
	mu           turn
	index        index
	recalled     recalls
	batch        batch
	destinations destination.Checker

	restAt time.Time // until when Keep renews nothing; only Keep uses it

	pending, overdueSince                    atomic.Int64
	delivered, cancelled, discarded, renewed atomic.Uint64
}

// New returns a service that listens for arrivals in the timer queue. Follow and Run start it.
func New(cfg Config) *Service {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Room == nil {
		cfg.Room = func(context.Context) int64 { return math.MaxInt64 }
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	s := &Service{cfg: cfg, logger: cfg.Logger.Named("timer"), arrived: make(chan struct{}, 1), recalled: recalls{}}
	s.mu, s.index.queue.store = make(turn, 1), cfg.Store
	s.batch.maxBytes = cmp.Or(cfg.CommandBytes, batchBytes)
	cfg.Store.OnArrival(func(topic []byte, queueID int32, _, _ int64) {
		if string(topic) == record.TimerTopic && queueID == record.TimerQueueID {
			select {
			case s.arrived <- struct{}{}:
			default:
			}
		}
	})
	return s
}

// Follow keeps the index current until ctx is done, so that this node can deliver as soon as it leads.
func (s *Service) Follow(ctx context.Context) {
	for sleep(ctx, followInterval, nil) {
		s.follow(ctx)
	}
}

func (s *Service) follow(ctx context.Context) {
	if !s.mu.TryLock() {
		return // this node leads, and is updating the index
	}
	defer s.mu.Unlock()
	progress := s.cfg.Tables.Timers()
	// An error is temporary, and a leader reports it.
	_ = s.index.update(ctx, progress, s.index.queue.readable())
	s.recalled.dropFinished(progress, s.index.end)
	s.noteIndex()
}

// Run delivers until ctx, which ends with the leadership, is done.
func (s *Service) Run(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		wait, err := s.step(ctx)
		if err != nil {
			if !failing && ctx.Err() == nil && !errors.Is(err, metadata.ErrTimerVersion) {
				failing = true // once, not ten times per second
				s.logger.Warn("could not deliver timer messages, retrying", "error", err)
			}
			sleep(ctx, retryPause, nil)
			continue
		}
		failing = false
		if wait > 0 && sleep(ctx, gatherPause, nil) && wait > gatherPause {
			sleep(ctx, wait-gatherPause, s.arrived)
		}
	}
}

// sleep waits for d or a signal, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// step delivers one batch of what is due, and returns how long to wait before the next one.
func (s *Service) step(ctx context.Context) (wait time.Duration, err error) {
	if s.cfg.Tables.Level() < command.LevelTimers {
		return longestWait, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.noteIndex()
	// The clock is read before the end of the queue: a recall that was stored before its time is then always seen.
	now := s.cfg.Now().UnixMilli()
	progress, end, err := s.state(ctx)
	if err == nil {
		err = s.index.update(ctx, progress, end)
	}
	if err != nil {
		return 0, err
	}
	if first := s.index.earliest(); first > now {
		return time.Duration(min(first-now, longestWait.Milliseconds())) * time.Millisecond, nil
	}
	if err := s.cfg.MayStore(); err != nil {
		return 0, err
	}
	order := s.index.upTo(now, progress)
	complete, err := s.gather(order, now)
	if err == nil && s.batch.finished() > 0 {
		err = s.propose(ctx, progress)
	}
	if err != nil {
		order.putBack()
		return 0, err
	}
	s.recalled.dropFinished(s.cfg.Tables.Timers(), s.index.end)
	if complete {
		return gatherPause, nil
	}
	return 0, nil
}

// state returns the progress and an end of the timer queue up to which all can be read. It includes all that was
// acknowledged before the call. Leader only.
func (s *Service) state(ctx context.Context) (*metadata.TimerProgress, int64, error) {
	st, progress := s.cfg.Store, s.cfg.Tables.Timers()
	end := max(st.MaxOffset(record.TimerTopic, record.TimerQueueID), progress.Renewed)
	if low := st.MinOffset(record.TimerTopic, record.TimerQueueID); low > progress.Floor && !st.Replacing() {
		// Retention asks Keep before it trims, so the log was cut by other means.
		s.logger.Warn("timer messages are no longer in the log", "from", progress.Floor, "to", low)
		s.batch.start()
		s.batch.Floor = low
		if err := s.propose(ctx, progress); err != nil {
			return nil, 0, err
		}
		progress = s.cfg.Tables.Timers()
	}
	return progress, end, s.awaitDispatch(ctx, end)
}

var errNotDispatched = errors.New("timer: the consume queue of the timers is behind the log")

func (s *Service) awaitDispatch(ctx context.Context, end int64) error {
	for range 1000 {
		if s.index.queue.readable() >= end {
			return nil
		}
		if !sleep(ctx, time.Millisecond, nil) {
			return ctx.Err()
		}
	}
	return errNotDispatched
}

// gather fills the batch with what is due, and reports whether all of it had room.
func (s *Service) gather(order *order, now int64) (complete bool, err error) {
	b := &s.batch
	b.start()
	b.Steps[0] = command.TimerStep{Below: s.index.end, Millis: now}
	if len(s.index.chunks) > 0 {
		b.Floor = s.index.chunks[0].first
	}
	for seen := 0; ; seen++ {
		e, ok := order.peek()
		if !ok {
			return true, nil
		}
		v, err := s.index.queue.read(e)
		if err != nil {
			return false, err
		}
		if seen == batchRecords || !b.hasRoom(v) {
			s.index.queue.release()
			b.Steps[0].Millis = e.Millis - 1
			b.Steps[1] = command.TimerStep{Below: e.offset, Millis: e.Millis}
			return false, nil
		}
		err = s.take(e, v, order.progress, now)
		s.index.queue.release()
		if err == nil {
			err = order.next()
		}
		if err != nil {
			return false, err
		}
	}
}

// take handles one record that is due.
func (s *Service) take(e entry, v record.View, progress *metadata.TimerProgress, now int64) error {
	b := &s.batch
	topic, queueID, ok := record.RealQueue(v.Properties())
	if !progress.TopicDeleted(topic, e.offset) {
		if err := s.destinations.Check(s.cfg.Store, s.cfg.Tables, v); err != nil {
			return err
		}
	}
	switch {
	case e.Recall:
		s.recalled.add(e.Timer, v)
	case s.recalled.has(e.Timer, v):
		b.cancelled++
	case progress.TopicDeleted(topic, e.offset):
		b.discarded++
	case !ok || record.SendForbidden(topic):
		b.discarded++
		s.logger.Warn("skipping a timer message that has no valid destination", "phy-offset", v.PhyOffset())
	default:
		return b.deliver(v, topic, s.cfg.Tables.DeliveryQueue(topic, queueID), now)
	}
	return nil
}

// propose proposes the batch and counts it when it is applied.
func (s *Service) propose(ctx context.Context, builtOn *metadata.TimerProgress) error {
	b := &s.batch
	b.Expected = builtOn.Version
	err := command.Await(ctx, s.cfg.Propose, func(dst []byte, storeMillis int64) []byte {
		record.PatchStoreTimestamps(b.Records, storeMillis)
		return command.AppendTimerAdvance(dst, &b.TimerAdvance)
	})
	if err != nil {
		return err
	}
	if b.Renews {
		s.renewed.Add(uint64(b.Count))
	} else {
		s.delivered.Add(uint64(b.Count))
	}
	s.cancelled.Add(uint64(b.cancelled))
	s.discarded.Add(uint64(b.discarded))
	return nil
}

func (s *Service) noteIndex() {
	s.pending.Store(s.index.pending())
	s.overdueSince.Store(s.index.earliestMessage())
}

// Stats are this node's counters since its start, and the state of the cluster's timers.
type Stats struct {
	// Delivered, Recalled, Discarded and Renewed count what this node did while it led. A message is discarded if its
	// topic was deleted, and renewed if it was stored again because its segment was about to be deleted.
	Delivered, Recalled, Discarded, Renewed uint64
	// Pending counts the messages that wait. One that was recalled, or whose topic was deleted, counts until it is due.
	Pending int64
	// Overdue is how long the earliest waiting message has been due.
	Overdue time.Duration
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	gauge("timer_pending_messages", "timer messages that wait; a recalled one counts until its time",
		float64(s.Pending))
	gauge("timer_overdue_seconds", "how long the earliest waiting timer message has been due", s.Overdue.Seconds())
	counter("timer_delivered_messages_total", "timer messages delivered by this node as leader", float64(s.Delivered))
	counter("timer_recalled_messages_total", "recalled timer messages dropped by this node as leader",
		float64(s.Recalled))
	counter("timer_discarded_messages_total", "timer messages of deleted topics dropped by this node as leader",
		float64(s.Discarded))
	counter("timer_renewed_messages_total", "timer messages and recalls that this node as leader stored again before "+
		"their segment was deleted", float64(s.Renewed))
}

// Stats returns the current values. On a follower they are up to a second old.
func (s *Service) Stats() Stats {
	return Stats{
		Delivered: s.delivered.Load(),
		Recalled:  s.cancelled.Load(),
		Discarded: s.discarded.Load(),
		Renewed:   s.renewed.Load(),
		Pending:   s.pending.Load(),
		Overdue:   s.overdue(),
	}
}

func (s *Service) overdue() time.Duration {
	since := s.overdueSince.Load()
	if since == 0 {
		return 0
	}
	return time.Duration(max(0, s.cfg.Now().UnixMilli()-since)) * time.Millisecond
}
