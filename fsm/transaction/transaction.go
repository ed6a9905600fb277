// Package transaction asks producers for the outcome of half messages that have none (RocketMQ's
// TransactionalMessageCheckService and TransactionalMessageServiceImpl.check): on the leader, each
// open half message when it is old enough, and then once an interval.
//
// It decides which half messages to check, and when to give up; the broker sends the checks
// (Checker) and ends transactions. The replicated tables record which half messages have ended, and
// how often the others were checked.
//
// Unlike RocketMQ it does not store a half message again each time that it asks: its offset in the
// half topic's queue identifies it permanently, so that its end counts exactly once, and an open
// half message does not delay later ones (F19).
//
// Invariants: a check is counted only when it was really sent to a producer (F21); giving up is one
// command, which is rejected when the half message has ended meanwhile.
package transaction

import (
	"cmp"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/arrivals"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

const (
	// batchBytes and batchMessages bound the checks that are sent without a pause and counted by one command. They
	// also bound the copies that are proposed without a wait.
	batchBytes    = 512 << 10
	batchMessages = 256
	// mostFetches is for how many half messages one pass asks the bucket.
	mostFetches = 32
	// pace is a pause between two batches with checks: they all may go to the same producer.
	pace = 50 * time.Millisecond
	// shortestTick and longestTick bound the time between two passes, by which a check may be late.
	shortestTick, longestTick = 10 * time.Millisecond, 500 * time.Millisecond
	// failurePause is the longest pause after a pass has failed.
	failurePause = 10 * time.Second
	// longestBackOff is the most intervals between two checks that the producer does not answer.
	longestBackOff = 4
	// arrivalSpan is the age up to which this node measures half messages itself, since their store
	// time may be from a clock that differs.
	arrivalSpan = 10 * time.Minute
)

// Checker asks producers.
type Checker interface {
	// CheckTransaction asks one live producer of the half message's group for its state, without
	// waiting for the answer, and reports whether a check was sent. times counts this check too.
	// half is a view.
	CheckTransaction(half record.View, times int) bool
	// HasProducer reports whether a producer is online that could be asked about a half message with this store time.
	HasProducer(group, topic string, stored time.Time) bool
}

// Store has the half messages. It includes the bucket, because open half messages are offloaded.
type Store interface {
	queues.Source
	ReadableOffset(topic string, queueID int32) int64
}

// Config of a Service. Zero values take the defaults in parentheses.
type Config struct {
	Store   Store
	Tables  *metadata.Tables
	Checker Checker
	command.Proposer
	// Room returns how many bytes of records a majority can store, even if ProposeRecords refuses. (no limit)
	Room func(ctx context.Context) int64
	// Current returns the limits as they are now. It is called before each pass.
	Current func() Limits
	// InStep reports whether this node gets messages as soon as they are stored. It must be quick. nil: it never does.
	InStep func() bool
	// ClockError is how far a store time may be behind this node's clock because the clock of a former leader
	// differed. It is read before each pass. nil: 0.
	ClockError func() time.Duration
	Now        func() time.Time // (time.Now)
	Logger     hclog.Logger     // (none)
}

// Limits are the settings that may change while a Service runs.
type Limits struct {
	Timeout  time.Duration // the age at the first check, unless the message has CHECK_IMMUNITY_TIME_IN_SECONDS
	Interval time.Duration // between two checks
	MaxCheck int           // the checks after which a half message is given up
	MaxAge   time.Duration // the age at which it is given up, however often it was checked; see pass.maxAge
}

// tick is the time between two passes.
func (l Limits) tick() time.Duration {
	return min(max(min(l.Timeout, l.Interval)/10, shortestTick), longestTick)
}

// Service checks while Run runs.
type Service struct {
	limits Limits    // of the present pass
	since  time.Time // when this node began to lead
	passed time.Time // when the last pass began
	cfg    Config
	logger hclog.Logger
	// arrivals are those of half messages
	arrivals *arrivals.Times

	mu      sync.Mutex
	waiting map[int64]*schedule // the open half messages that this leader has seen

	checks, unasked, givenUp atomic.Uint64
	unreadable               atomic.Int64 // half messages that the last pass could not read
}

// New returns a service. Run starts it.
func New(cfg Config) *Service {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Room == nil {
		cfg.Room = func(context.Context) int64 { return math.MaxInt64 }
	}
	if cfg.InStep == nil {
		cfg.InStep = func() bool { return false }
	}
	if cfg.ClockError == nil {
		cfg.ClockError = func() time.Duration { return 0 }
	}
	cfg.Logger = cmp.Or(cfg.Logger, hclog.NewNullLogger())
	tieredEnd := func() int64 { return cfg.Tables.Tier().Topics[record.HalfTopic].Queues[0].End }
	s := &Service{
		cfg:      cfg,
		limits:   cfg.Current(),
		logger:   cfg.Logger.Named("transaction"),
		waiting:  map[int64]*schedule{},
		since:    cfg.Now(),
		arrivals: arrivals.New(arrivalSpan, cfg.Now(), tieredEnd),
	}
	cfg.Store.OnArrival(func(topic []byte, queueID int32, next, tagsCode int64) {
		fetched := tagsCode == arrivals.AnyTag
		if string(topic) == record.HalfTopic && queueID == 0 && !fetched {
			s.arrivals.Note(next, cfg.Now(), cfg.InStep())
		}
	})
	// What was dispatched before the listener was there.
	s.arrivals.Note(cfg.Store.MaxOffset(record.HalfTopic, 0), cfg.Now(), false)
	return s
}

// Run passes over the open half messages until ctx, which ends with the leadership, is done.
func (s *Service) Run(ctx context.Context) {
	s.mu.Lock()
	clear(s.waiting)
	s.mu.Unlock()
	s.limits, s.since = s.cfg.Current(), s.cfg.Now()
	timer := time.NewTimer(s.limits.tick())
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		if limits := s.cfg.Current(); limits != s.limits {
			s.limits = limits
			s.visitAll()
		}
		pause := s.limits.tick()
		if err := s.pass(ctx); err != nil && ctx.Err() == nil {
			s.logger.Warn("a round of transaction checks ended early, the next round continues", "error", err)
			pause = min(s.limits.Interval, failurePause)
		}
		timer.Reset(pause)
	}
}

// Stats are counters since start and gauges now.
type Stats struct {
	Checks  uint64 // producers were asked
	Unasked uint64 // no producer of the group was online
	GivenUp uint64
	Open    int64 // half messages without an end
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	counter("transaction_checks_total", "producers asked about a half message by this node as leader",
		float64(s.Checks))
	counter("transaction_given_up_total", "half messages given up by this node as leader", float64(s.GivenUp))
	gauge("transaction_open", "half messages that were neither committed nor rolled back", float64(s.Open))
}

// Stats returns a snapshot.
func (s *Service) Stats() Stats {
	return Stats{
		Checks:  s.checks.Load(),
		Unasked: s.unasked.Load(),
		GivenUp: s.givenUp.Load(),
		Open:    s.cfg.Tables.OpenHalves(s.cfg.Store.MaxOffset(record.HalfTopic, 0)),
	}
}
