// Package delay delivers delayed messages (RocketMQ's ScheduleMessageService): on the leader, one
// goroutine a level reads the level's schedule queue from the replicated progress on, waits until the
// first message is due, and proposes everything that is due in one command.
//
// It stores nothing itself and has no state that must survive: the replicated tables record what
// was delivered, and the same command that stores the messages changes them.
//
// Invariants: a command is rejected when the level's progress is not the one it was built on, so a
// new leader, a lost answer or a slow deposed leader neither loses nor repeats a message (F15); a
// command is applied whole or not at all (F17); within a level messages keep their order. A message
// that cannot be delivered (its real topic is unknown) is skipped with a warning and delays no
// others.
package delay

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/arrivals"
	"raftmq/fsm/command"
	"raftmq/fsm/destination"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

const (
	// batchBytes and batchMessages bound one command: large enough to deliver a backlog at full
	// speed, small enough that other commands do not wait long.
	batchBytes    = 512 << 10
	batchMessages = 4096
	// retryPause is the pause after a rejected command or a busy proposer.
	retryPause = 100 * time.Millisecond
	// damagePause is the pause after a record that is damaged on this node: it must be neither
	// delivered nor skipped, since other nodes have an intact copy.
	damagePause = 5 * time.Second
	// longestWait bounds one sleep, since the wall clock may be set while a timer runs.
	longestWait = 10 * time.Second
)

// Config of a Deliverer.
type Config struct {
	// Store includes the bucket, because waiting messages are offloaded.
	Store  queues.Source
	Tables *metadata.Tables
	command.Proposer
	CommandBytes int // of the records in one command (512 KiB)
	// Levels are the delays of levels 1, 2, …; those of the store and of the cluster's settings.
	Levels []time.Duration
	// InStep reports whether this node gets messages as soon as they are stored. It must be quick. nil: it never does.
	InStep func() bool
	// ClockError is by how much a store time may make a message look older than it is, because
	// another node's clock was wrong. It must be quick. nil: 0.
	ClockError func() time.Duration
	Now        func() time.Time // (time.Now)
	Logger     hclog.Logger     // (none)
}

// Deliverer delivers while Run runs.
type Deliverer struct {
	cfg    Config
	logger hclog.Logger
	levels []*level

	delivered, discarded, commands atomic.Uint64
}

// New returns a deliverer that listens for arrivals in the schedule topic. Run starts it.
func New(cfg Config) *Deliverer {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.InStep == nil {
		cfg.InStep = func() bool { return false }
	}
	if cfg.ClockError == nil {
		cfg.ClockError = func() time.Duration { return 0 }
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	d := &Deliverer{cfg: cfg, logger: cfg.Logger.Named("delay")}
	for i, after := range cfg.Levels {
		l := &level{d: d, number: i + 1, after: after, arrived: make(chan struct{}, 1)}
		l.arrivals = arrivals.New(after, cfg.Now(), func() int64 {
			return cfg.Tables.Tier().Topics[record.ScheduleTopic].Queues[l.queueID()].End
		})
		d.levels = append(d.levels, l)
	}
	cfg.Store.OnArrival(func(topic []byte, queueID int32, next, tagsCode int64) {
		if string(topic) == record.ScheduleTopic && int(queueID) < len(d.levels) {
			l := d.levels[queueID]
			if fetched := tagsCode == arrivals.AnyTag; !fetched {
				l.arrivals.Note(next, cfg.Now(), cfg.InStep())
			}
			select {
			case l.arrived <- struct{}{}:
			default:
			}
		}
	})
	for _, l := range d.levels { // what was dispatched before the listener was there
		l.arrivals.Note(cfg.Store.MaxOffset(record.ScheduleTopic, l.queueID()), cfg.Now(), false)
	}
	return d
}

// Run delivers until ctx, which ends with the leadership, is done. One Run at a time.
func (d *Deliverer) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, l := range d.levels {
		wg.Go(func() { l.run(ctx) })
	}
	wg.Wait()
}

// Stats are counters since start and a gauge now.
type Stats struct {
	Delivered, Discarded, Commands uint64
	Pending                        int64 // messages in the schedule queues
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	counter("delay_delivered_messages_total", "delayed messages delivered by this node as leader", float64(s.Delivered))
	counter("delay_discarded_messages_total",
		"delayed messages that were skipped because they had no valid destination", float64(s.Discarded))
	gauge("delay_pending_messages", "delayed messages that have not been delivered yet", float64(s.Pending))
}

// Stats returns a snapshot.
func (d *Deliverer) Stats() Stats {
	s := Stats{Delivered: d.delivered.Load(), Discarded: d.discarded.Load(), Commands: d.commands.Load()}
	for _, l := range d.levels {
		s.Pending += max(0, d.cfg.Store.MaxOffset(record.ScheduleTopic, l.queueID())-
			d.cfg.Tables.DelayProgress(l.number))
	}
	return s
}

// level is one delay level. Only its goroutine uses it, except for arrived.
type level struct {
	d        *Deliverer
	number   int
	after    time.Duration
	arrived  chan struct{} // something new may be readable
	arrivals *arrivals.Times

	got          store.GetResult
	batch        batch
	destinations destination.Checker
	failed       bool // the last delivery
}

var scheduleTopic = []byte(record.ScheduleTopic)

func (l *level) queueID() int32 { return int32(l.number - 1) }

func (l *level) run(ctx context.Context) {
	timer := time.NewTimer(longestWait)
	defer timer.Stop()
	for ctx.Err() == nil {
		wait := l.step(ctx)
		if wait == 0 {
			continue
		}
		arrived := l.arrived
		if wait > 0 {
			arrived = nil // the first message is known: later ones are due later
		} else {
			wait = longestWait
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-arrived:
		case <-ctx.Done():
		}
	}
}

// nothing is step's answer for an empty queue, and during a fetch: wait for an arrival.
const nothing = -1

// step delivers the messages that are due and returns how long to wait: 0 not at all, nothing until
// a message arrives.
func (l *level) step(ctx context.Context) time.Duration {
	tables, st := l.d.cfg.Tables, l.d.cfg.Store
	progress := tables.DelayProgress(l.number)
	req := store.GetRequest{
		Topic:    scheduleTopic,
		QueueID:  l.queueID(),
		Offset:   progress,
		MaxMsgs:  batchMessages,
		MaxBytes: cmp.Or(l.d.cfg.CommandBytes, batchBytes),
	}
	st.Get(&req, &l.got)
	defer l.got.Release()
	l.batch.start(l.number, progress)
	switch l.got.Status {
	case store.Found:
		if wait := l.gather(); l.batch.Next == progress {
			return wait
		}
	case store.NoMatchedLogicQueue, store.NoMessageInQueue, store.OffsetOverflowOne, store.Fetching:
		return nothing
	case store.OffsetTooSmall, store.MessageWasRemoving, store.NoMatchedMessage: // The last is a hole in the tier.
		l.d.logger.Warn("delayed messages are no longer in the log", "level", l.number, "from", progress,
			"to", l.got.NextBeginOffset)
		l.batch.Next = l.got.NextBeginOffset
	default: // the store closes, or its log is being replaced
		return retryPause
	}
	return l.deliver(ctx)
}

// gather fills the batch with the messages that are due, and returns how long the next one must
// still wait.
func (l *level) gather() (wait time.Duration) {
	now, clockError := l.d.cfg.Now(), l.d.cfg.ClockError()
	for _, buf := range l.got.Buffers {
		for len(buf) > 0 {
			v := record.View(buf)
			n := v.Size()
			if wait = l.wait(v, now, clockError); wait > 0 {
				return wait
			}
			err := l.take(v[:n:n])
			if errors.Is(err, errUndeliverable) {
				l.d.discarded.Add(1)
				l.d.logger.Warn("skipping a delayed message that cannot be delivered", "level", l.number,
					"queue-offset", v.QueueOffset(),
					"phy-offset", v.PhyOffset(), "error", err)
			} else if err != nil {
				l.d.logger.Error("delayed message is damaged on this node", "level", l.number,
					"queue-offset", v.QueueOffset(), "phy-offset", v.PhyOffset(), "error", err)
				return damagePause
			}
			l.batch.Next = v.QueueOffset() + 1
			buf = buf[n:]
		}
	}
	return 0
}

// take adds a message that is due to the batch, unless it has expired.
func (l *level) take(v record.View) error {
	tables := l.d.cfg.Tables
	if tables.Expired(v) { // Only a retry can have expired, and it was counted as lost.
		return nil
	}
	if err := l.destinations.Check(l.d.cfg.Store, tables, v); err != nil {
		return err
	}
	return l.batch.add(v, tables)
}

// wait is how long a message is not yet due.
func (l *level) wait(v record.View, now time.Time, clockError time.Duration) time.Duration {
	age := l.arrivals.Age(v.QueueOffset(), time.UnixMilli(v.StoreTimestamp()), clockError, now)
	return max(0, min(l.after-age, longestWait))
}

// deliver proposes the batch and waits until it is applied.
func (l *level) deliver(ctx context.Context) time.Duration {
	err := l.batch.propose(ctx, l.d.cfg.ProposeRecords)
	if err == nil {
		l.failed = false
		l.d.commands.Add(1)
		l.d.delivered.Add(uint64(l.batch.Count))
		return 0
	}
	if ctx.Err() == nil && !l.failed { // once, not ten times a second
		l.failed = true
		l.d.logger.Warn("could not deliver delayed messages, retrying", "level", l.number,
			"progress", l.batch.Expected, "messages", l.batch.Count, "error", err)
	}
	return retryPause
}
