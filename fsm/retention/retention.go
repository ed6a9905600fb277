// Package retention decides which segments of the commit log have expired. It runs on the leader
// only, looks at the leader's own log, clock and disk, and proposes command.LogTrim: so every node
// trims the same range with the same entry, whatever its own clock and disk (Deterministic-Apply).
// This package removes no files; each node's store removes its own when it has applied the command.
//
// The rules are those of RocketMQ's CleanCommitLogService: whole segments, oldest first, never the
// last; older than FileReservedTime, during the hours of DeleteWhen, or when the disk is fuller
// than MaxUsedRatio, or when an operator asks; and without regard to age when the disk is fuller
// than CleanForciblyRatio. Four differences, on purpose:
//
//   - Age is the store time of a segment's newest record, not the modification time of its file: that one is different
//     on every node and is lost with a copy.
//   - Forced cleaning takes messages from consumers that are behind, on all nodes. So it begins
//     only when the disk has been too full for half a minute (F27), and not while Spare reports
//     that a node with free space could lead.
//   - It removes only as many segments as the disk is too full by, not always ten.
//   - It removes no more while segments of the previous round are still on disk.
//
// A follower whose disk is fuller than the leader's has no influence: it reports that in its own
// log and status, and suffers no harm before its disk is full.
package retention

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"

	"github.com/hashicorp/go-hclog"
)

// Store is the leader's store.
type Store interface {
	LogRange() (min, max int64)
	SegmentSize() int64
	// NewestBefore is the store time of the newest record below a segment boundary, ms.
	NewestBefore(boundary int64) (millis int64, err error)
	Space() store.Space
	MissingReserve() int64
	// Cleaning: segments of what was trimmed still take space.
	Cleaning() bool
}

// Config of a Loop. Zero values take the defaults in parentheses.
type Config struct {
	Store   Store
	Propose func(ctx context.Context, command []byte) error

	// Current returns the limits as they are now. It is called in each round.
	Current func() Limits
	// Spare is called before forced cleaning: true when another node that could lead has free
	// space. nil: none has.
	Spare func(ctx context.Context) bool
	// Keep is called before the log is trimmed up to an offset. It saves the records below it that are still needed,
	// and returns how far the log can be trimmed, also with an error. nil: no record is needed.
	Keep func(ctx context.Context, to int64) (safe int64, err error)

	Interval time.Duration  // between two rounds
	Location *time.Location // of DeleteWhen (time.Local)
	Now      func() time.Time
	Logger   hclog.Logger
}

// Limits are the settings that may change while a Loop runs.
type Limits struct {
	FileReservedTime   time.Duration
	DeleteWhen         []int // hours of the day, 0 to 23
	MaxUsedRatio       int   // percent
	CleanForciblyRatio int   // percent
	CleanForcibly      bool
}

func (c *Config) ensureDefaults() {
	if c.Location == nil {
		c.Location = time.Local
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
}

// ParseDeleteWhen reads RocketMQ's deleteWhen: hours of the day separated by ';', such as 04 or 02;14.
func ParseDeleteWhen(text string) ([]int, error) {
	var hours []int
	for _, part := range strings.Split(text, ";") {
		hour, err := strconv.Atoi(strings.TrimSpace(part))
		if err != nil || hour < 0 || hour > 23 {
			return nil, fmt.Errorf("retention: %q in %q is not an hour of the day, 0 to 23", part, text)
		}
		hours = append(hours, hour)
	}
	return hours, nil
}

// Limits of a round (RocketMQ's DELETE_FILES_BATCH_MAX and MAX_MANUAL_DELETE_FILE_TIMES).
const (
	mostSegments = 10
	manualRounds = 20
	// patience is how many rounds forced cleaning waits for segments that are still being read.
	patience = 12
	// grace is how many rounds the disk must have been too full before forced cleaning.
	grace = 3
)

// Loop is the decision maker. One Run at a time.
type Loop struct {
	limits Limits // of the present round
	cfg    Config
	logger hclog.Logger
	manual atomic.Int32 // rounds left that an operator has asked for
	wake   chan struct{}
	over   int // rounds in a row above CleanForciblyRatio
	waited int // rounds of patience so far
}

// New returns a loop; Run runs it.
func New(cfg Config) *Loop {
	cfg.ensureDefaults()
	return &Loop{cfg: cfg, logger: cfg.Logger.Named("retention"), wake: make(chan struct{}, 1)}
}

// Arm makes the next rounds delete what is old enough at any hour (DELETE_EXPIRED_COMMITLOG).
func (l *Loop) Arm() {
	l.manual.Store(manualRounds)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run decides once in each Interval until ctx, which ends with the leadership.
func (l *Loop) Run(ctx context.Context) {
	tick := time.NewTicker(l.cfg.Interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.wake:
		case <-ctx.Done():
			return
		}
		l.round(ctx)
	}
}

func (l *Loop) round(ctx context.Context) {
	l.limits = l.cfg.Current()
	trigger := l.trigger(ctx)
	if trigger.reason == "" {
		return
	}
	low, _ := l.cfg.Store.LogRange()
	to, newest := l.reach(&trigger)
	if to > low && l.cfg.Keep != nil {
		to, newest = l.keep(ctx, low, to, newest)
	}
	if to <= low {
		return
	}
	l.logger.Info("deleting expired messages", "reason", trigger.reason, "forced", trigger.segments > 0, "from", low,
		"to", to,
		"newest", time.UnixMilli(newest).UTC().Format(time.RFC3339))
	encoded, err := command.AppendJSON(nil, command.KindLogTrim, command.LogTrim{MinOffset: to})
	if err == nil {
		err = l.cfg.Propose(ctx, encoded)
	}
	if err != nil && ctx.Err() == nil {
		l.logger.Warn("could not trim the log, retrying in the next round", "to", to, "error", err)
	}
}

// keep has the needed records below a boundary saved. It returns what reach does, as far as that succeeded.
func (l *Loop) keep(ctx context.Context, low, to, newest int64) (int64, int64) {
	safe, err := l.cfg.Keep(ctx, to)
	if err != nil && ctx.Err() == nil {
		l.logger.Warn("waiting timer messages hold up the deletion of old segments", "at", safe, "error", err)
	}
	if safe -= safe % l.cfg.Store.SegmentSize(); safe > low && safe < to {
		newest, _ = l.cfg.Store.NewestBefore(safe) // it is only logged
	}
	return min(safe, to), newest
}

// trigger is why a round deletes.
type trigger struct {
	reason   string // "" when it doesn't
	segments int64  // segments to remove whatever their age; 0: only expired ones
}

func (l *Loop) trigger(ctx context.Context) (t trigger) {
	full, segments := l.space()
	switch {
	case l.manual.Load() > 0:
		l.manual.Add(-1)
		t.reason = "manual"
	case slices.Contains(l.limits.DeleteWhen, l.cfg.Now().In(l.cfg.Location).Hour()):
		t.reason = "time"
	}
	if full {
		t.reason = "space"
	}
	if segments == 0 || !l.limits.CleanForcibly {
		l.over, l.waited = 0, 0
		return t
	}
	if l.over++; l.over <= grace || l.cfg.Spare != nil && l.cfg.Spare(ctx) {
		return t
	}
	// Trimmed segments must be removed first, before it is known how many more must go.
	if l.cfg.Store.Cleaning() && l.waited < patience {
		l.waited++
		return t
	}
	l.waited = 0
	t.segments = segments
	return t
}

// space reports whether the disk asks for cleaning, and how many segments it is above
// CleanForciblyRatio. A disk whose usage cannot be read asks for cleaning, as in RocketMQ.
func (l *Loop) space() (full bool, segments int64) {
	s, reserve := l.cfg.Store.Space(), l.cfg.Store.MissingReserve()
	for _, d := range []store.Disk{s.CommitLog, s.ConsumeQueue} {
		// A store that has released its reserve stays full until there is room for a new one.
		d.Free, d.Usable = d.Free-reserve, d.Usable-reserve
		ratio := d.Ratio()
		if ratio > float64(l.limits.CleanForciblyRatio)/100 {
			used := d.Total - d.Free
			over := float64(used) - float64(used+d.Usable)*float64(l.limits.CleanForciblyRatio)/100
			segments = max(segments, int64(math.Ceil(over/float64(l.cfg.Store.SegmentSize()))), 1)
		}
		full = full || ratio < 0 || ratio > float64(l.limits.MaxUsedRatio)/100
	}
	return full, segments
}

// reach is the segment boundary up to which a round may trim, and the newest store time below it. The last segment
// stays, and the first that is too young ends it.
func (l *Loop) reach(t *trigger) (to, newest int64) {
	size := l.cfg.Store.SegmentSize()
	low, end := l.cfg.Store.LogRange()
	to = low
	last := (max(end, 1) - 1) / size * size
	oldest := l.cfg.Now().Add(-l.limits.FileReservedTime).UnixMilli()
	for n := int64(0); n < mostSegments; n++ {
		boundary := (low/size + 1 + n) * size
		if boundary > last {
			break
		}
		millis, err := l.cfg.Store.NewestBefore(boundary)
		if err != nil {
			l.logger.Warn("could not determine the age of a segment", "before", boundary, "error", err)
			break
		}
		if millis > oldest && n >= t.segments {
			break
		}
		to, newest = boundary, millis
	}
	return to, newest
}
