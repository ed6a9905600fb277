// Package retention decides which segments of the commit log have expired. It runs on the leader
// only, looks at the leader's own log and disk, and proposes command.LogTrim: so every node
// trims the same range with the same entry, whatever its own clock and disk (Deterministic-Apply).
// This package removes no files; each node's store removes its own when it has applied the command.
//
// The rules are those of RocketMQ's CleanCommitLogService: whole segments, oldest first, never the
// last; older than FileReservedTime, during the hours of DeleteWhen, or when the disk is fuller
// than MaxUsedRatio, or when an operator asks; and without regard to age when the disk is fuller
// than CleanForciblyRatio. Seven differences, on purpose:
//
//   - Age is the store time of a segment's newest record, not the modification time of its file: that one is different
//     on every node and is lost with a copy.
//   - No single wall clock decides an age (Ages).
//   - A last segment that fills too slowly is closed, so that messages expire at any traffic.
//   - Forced cleaning takes messages from consumers that are behind, on all nodes. So it begins
//     only when the disk has been too full for half a minute (F27), and not while Spare reports
//     that a node with free space could lead.
//   - It removes only as many segments as the disk is too full by, not always ten.
//   - It spares the newest messages, as many as fill one segment. The last segment alone may be almost empty.
//   - It removes no more while segments of the previous round are still on disk.
//
// Followers have an influence only when so many are full that messages are refused. Expired segments then go at once.
// Others go one per round, but only while the leader's own disk is above MaxUsedRatio: equal disks differ by some
// percent, which must not end all writes, and other programs that fill the followers' disks must not empty the log.
//
// Each trim carries the number of messages that each group has not consumed in its range (Counter), so the loss is on
// record exactly when the messages are gone. Each node forecasts when its disk will reach the limit (Watch).
//
// Topics hides messages earlier, for topics that have a retention of their own or are purged. With tiered storage,
// segments move to the bucket instead of being deleted (offload.go).
package retention

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// Store is this node's store.
type Store interface {
	Log
	SegmentSize() int64
	// NewestBefore is the store time of the newest record below a segment boundary, ms.
	NewestBefore(boundary int64) (millis int64, err error)
	// UsedBefore is the size of the segment before a boundary, without the unused rest after an early closing.
	UsedBefore(boundary int64) (int64, error)
	QueueBytes(topic string, queueID int32) (int64, error)
	Space() store.Space
	MissingReserve() int64
	MinFreeBytes() int64
	Flags() store.RunningFlags
	Stats() store.Stats
	// Cleaning: segments of what was trimmed still take space.
	Cleaning() bool
	CleanedTo() int64
	OffsetAtPosition(topic string, queueID int32, phyOffset int64) (int64, error)
}

// Config of a Loop. Zero values take the defaults in parentheses.
type Config struct {
	Store  Store
	Tables *metadata.Tables
	Commit command.Commit
	Ages   *Ages

	// Current returns the limits as they are now. It is called in each round.
	Current func() Limits
	// Spare is called before forced cleaning: true when another node that could lead has free
	// space. nil: none has.
	Spare func(ctx context.Context) bool
	// PeersFull reports whether messages are refused because too many voters have full disks. nil: never.
	PeersFull func() bool
	// Holders are asked before each trim.
	Holders []Holder
	// GiveUpTransactions is transaction.Service.GiveUpBelow. It is called before each deletion, unless it is nil.
	GiveUpTransactions func(ctx context.Context, expiredTo, to int64) (safe int64, err error)
	// Offload is tier.Offloader.Offload. It is called only while the tables say that tiered storage is on.
	Offload func(ctx context.Context, from int64, terms command.Terms) (*command.Offload, error)
	// Unread is Counter.Unread.
	Unread func(from, expiredTo, to int64) ([]command.Loss, error)
	// Topics runs with the Loop, unless it is nil.
	Topics *Topics
	// CaughtUp reports whether this node has caught up with a leader since it started.
	CaughtUp func() bool
	// Describe returns the warning about a disk that is filling.
	Describe func(*Outlook) string

	Interval time.Duration  // between two rounds
	Location *time.Location // of DeleteWhen (time.Local)
	Now      func() time.Time
	Logger   hclog.Logger
}

// Holder has records in the log that must outlive a trim.
type Holder struct {
	// Name says in the plural what those records are.
	Name string
	// Save stores the needed records below a physical offset elsewhere. It returns how far the log can be trimmed, also
	// with an error.
	Save func(ctx context.Context, to int64) (safe int64, err error)
}

// Limits are the settings that may change while a Loop runs.
type Limits struct {
	FileReservedTime   time.Duration
	DeleteWhen         []int // hours of the day, 0 to 23
	MaxUsedRatio       int   // percent
	CleanForciblyRatio int   // percent
	CleanForcibly      bool
	RefuseRatio        int // percent above which this node's store refuses messages
	// Tiered is the setting tiered-storage. It takes effect when the tables have recorded it.
	Tiered bool
}

func (c *Config) ensureDefaults() {
	if c.Location == nil {
		c.Location = time.Local
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger()).Named("retention")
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
	// mostLosses is how many losses of one trim are recorded by name, which keeps its command small enough.
	mostLosses = 25_000
	// grace is how many rounds the disk must have been too full before forced cleaning.
	grace = 3
	// closings is how often the last segment is closed at most within FileReservedTime. A message stays longer than
	// that time by up to one such part, and each closing adds the unused rest of a segment to the backup.
	closings = 4
)

// Loop is the decision maker. One Run at a time.
type Loop struct {
	// Watch runs on every node, also while the Loop does not.
	Watch *Watch

	limits Limits // of the present round
	cfg    Config
	logger hclog.Logger
	manual atomic.Int32 // rounds left that an operator has asked for
	heldUp heldUp
	wake   chan struct{}
	over   int // rounds in a row above CleanForciblyRatio
	waited int // rounds of patience so far
	stall  atomic.Pointer[Stall]
}

// New returns a loop; Run runs it.
func New(cfg Config) *Loop {
	cfg.ensureDefaults()
	return &Loop{Watch: &Watch{cfg: cfg}, cfg: cfg, logger: cfg.Logger, wake: make(chan struct{}, 1)}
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
	if l.cfg.Topics != nil {
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { l.cfg.Topics.Run(ctx, l.cfg.Interval) })
	}
	l.over, l.waited, l.heldUp = 0, 0, heldUp{} // The rounds of an earlier leadership say nothing about the disk now.
	tick := time.NewTicker(l.cfg.Interval)
	defer tick.Stop()
	defer l.stall.Store(nil)
	defer l.Watch.waitsFor.Store(nil)
	l.recordTieredStorage(ctx)
	for {
		var offload <-chan time.Time
		if l.cfg.Tables.TieredStorage() {
			offload = time.After(offloadPause)
		}
		select {
		case <-offload:
			l.offloadDue(ctx)
			continue
		case <-tick.C:
		case <-l.wake:
		case <-ctx.Done():
			return
		}
		l.round(ctx)
	}
}

func (l *Loop) round(ctx context.Context) {
	var waitsFor string
	defer l.Watch.waitsFor.Store(&waitsFor)
	l.recordTieredStorage(ctx)
	settings := l.cfg.Tables.ChangedSettings()
	l.limits = l.cfg.Current()
	if l.cfg.Tables.TieredStorage() {
		l.closeSlowSegment(ctx)
		l.offloadDue(ctx)
		return
	}
	l.stall.Store(nil)
	trigger := l.trigger(ctx)
	if trigger.reason == "" {
		return
	}
	l.closeSlowSegment(ctx)
	low, _ := l.cfg.Store.LogRange()
	expiredTo, to := l.reach(forcedTo(l.cfg.Store, trigger.segments))
	if to <= low {
		return
	}
	to, holder, err := l.release(ctx, to)
	if err != nil && ctx.Err() == nil {
		l.logger.Warn(holder+" hold up the deletion of old segments", "at", to, "error", err)
		waitsFor = fmt.Sprintf("the copies of %s (%v)", holder, err)
	}
	if to, err = l.giveUpTransactions(ctx, trigger, low, expiredTo, to); err != nil {
		waitsFor = fmt.Sprintf("the copies of open transactions (%v)", err)
	}
	terms := command.Terms{Settings: settings, KeepHalvesFrom: new(l.expiredHalves(ctx))}
	for deleted := true; deleted && low < to; {
		end, offload := to, (*command.Offload)(nil)
		if l.cfg.Tables.NeedsOffload() {
			end = low + l.cfg.Store.SegmentSize()
			if offload, err = l.holes(low, terms); err != nil {
				l.logger.Warn("could not find the tiered topics in a segment, so its deletion waits", "error", err)
				return
			}
		}
		deleted = l.delete(ctx, trigger, low, max(low, expiredTo), end, offload)
		low = end
	}
}

// delete trims the log [low, to), counts the losses, and reports whether that has succeeded.
func (l *Loop) delete(ctx context.Context, trigger trigger, low, expiredTo, to int64, offload *command.Offload) bool {
	if l.cfg.Topics != nil {
		defer l.cfg.Topics.Counter.lock()()
	}
	d := &command.Deletion{From: low, ExpiredTo: min(expiredTo, to), Millis: l.cfg.Now().UnixMilli()}
	newest, _ := l.cfg.Store.NewestBefore(to) // It is only logged.
	var err error
	d.Losses, err = l.cfg.Unread(low, d.ExpiredTo, to)
	if err != nil && trigger.reason != forSpace {
		l.logger.Warn("could not count the unread messages, so their deletion waits", "error", err)
		return false
	} else if err != nil { // Damage that no node can repair must not let the disk fill up.
		l.logger.Warn("could not count all unread messages before their deletion", "error", err)
	}
	if err := l.trim(ctx, *d, to, offload); err != nil {
		if ctx.Err() == nil {
			l.logger.Warn("could not trim the log, retrying in the next round", "to", to, "error", err)
		}
		return false
	}
	l.report(d, to, trigger.reason, newest)
	if to > d.ExpiredTo {
		l.Watch.forced.Store(d.Millis)
	}
	return true
}

// closeSlowSegment closes the last segment when its first message has used up a part of its time. A new segment needs
// space, so that does not happen while messages are refused.
func (l *Loop) closeSlowSegment(ctx context.Context) {
	s := l.cfg.Store
	if l.cfg.Tables.Level() < command.LevelSegmentClose || !s.Flags().Writeable() || l.peersFull() {
		return
	}
	_, end := s.LogRange()
	from := lastSegment(end, s.SegmentSize())
	first, found, err := s.NextMessage(from)
	if found && l.cfg.Ages.horizon(l.limits.FileReservedTime/closings).covers(first) {
		err = l.cfg.Commit(ctx, command.SegmentClose{From: from})
	}
	if err != nil && ctx.Err() == nil {
		l.logger.Warn("could not close the last segment, retrying in the next round", "from", from, "error", err)
	}
}

func (l *Loop) peersFull() bool { return l.cfg.PeersFull != nil && l.cfg.PeersFull() }

func (l *Loop) trim(ctx context.Context, d command.Deletion, to int64, offload *command.Offload) error {
	trim := command.LogTrim{MinOffset: to, Offload: offload}
	if l.cfg.Tables.Level() >= command.LevelLosses {
		d.Losses, trim.Deletion = d.Losses[:min(len(d.Losses), mostLosses)], &d
	}
	return l.cfg.Commit(ctx, trim)
}

// report logs a deletion. It is a warning unless all messages had expired and everybody had consumed them.
func (l *Loop) report(d *command.Deletion, to int64, reason string, newest int64) {
	who, unread := describeLosses(d.Losses)
	stored := time.UnixMilli(newest).UTC().Format(time.RFC3339)
	args := []any{"from", d.From, "to", to, "newest", stored, "unread", unread}
	if unread > 0 {
		args = append(args, "unread-by", who)
	}
	switch {
	case to > d.ExpiredTo:
		l.logger.Warn("deleted messages that had not expired, because the disk is too full", append(args,
			"unexpired-bytes", to-d.ExpiredTo, "disk-space-clean-forcibly-ratio", l.limits.CleanForciblyRatio)...)
	case unread > 0:
		l.logger.Warn("deleted expired messages that had not been consumed", append(args,
			"file-reserved-time", l.limits.FileReservedTime.String())...)
	default:
		l.logger.Info("deleted expired messages", append(args, "reason", reason)...)
	}
}

// release lets the holders save their records below a boundary. It returns the boundary up to which that has succeeded,
// and the holder that prevents more, with its error.
func (l *Loop) release(ctx context.Context, to int64) (released int64, holder string, failure error) {
	for _, h := range l.cfg.Holders {
		safe, err := h.Save(ctx, to)
		if safe < to {
			to, holder, failure = safe-safe%l.cfg.Store.SegmentSize(), h.Name, err
		}
	}
	return to, holder, failure
}

// forSpace is the reason of a round that deletes because a disk is too full.
const forSpace = "space"

// trigger is why a round deletes.
type trigger struct {
	reason   string // "" when it doesn't
	segments int64  // segments to remove whatever their age; 0: only expired ones
}

func (l *Loop) trigger(ctx context.Context) (t trigger) {
	full, segments := space(l.cfg.Store, l.limits)
	switch {
	case l.manual.Load() > 0:
		l.manual.Add(-1)
		t.reason = "manual"
	case slices.Contains(l.limits.DeleteWhen, l.cfg.Now().In(l.cfg.Location).Hour()):
		t.reason = "time"
	}
	peersFull := l.peersFull()
	if full || peersFull {
		t.reason = forSpace
	}
	if full && peersFull {
		segments = max(segments, 1)
	}
	if segments == 0 || !l.limits.CleanForcibly {
		l.over, l.waited, l.heldUp = 0, 0, heldUp{}
		return t
	}
	l.Watch.look() // The warning comes before the deletion.
	// A handover does not help against full followers, but a leader that is full itself is about to hand over.
	mayHandOver := !peersFull || l.cfg.Store.Flags()&store.FlagDiskFull != 0
	if l.over++; l.over <= grace || mayHandOver && l.cfg.Spare != nil && l.cfg.Spare(ctx) {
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
func space(s Store, limits Limits) (full bool, segments int64) {
	for _, d := range disks(s) {
		ratio := d.Ratio()
		if ratio > float64(limits.CleanForciblyRatio)/100 {
			used := d.Total - d.Free
			over := float64(used) - float64(used+d.Usable)*float64(limits.CleanForciblyRatio)/100
			segments = max(segments, int64(math.Ceil(over/float64(s.SegmentSize()))), 1)
		}
		full = full || segments > 0 || ratio < 0 || ratio > float64(limits.MaxUsedRatio)/100
	}
	return full, segments
}

// disks returns the disks that retention frees. A store that has released its reserve stays full until there is room
// for a new one.
func disks(s Store) []store.Disk {
	space, reserve := s.Space(), s.MissingReserve()
	list := []store.Disk{space.CommitLog, space.ConsumeQueue}
	for i := range list {
		list[i].Free, list[i].Usable = list[i].Free-reserve, list[i].Usable-reserve
	}
	return list
}

// lastSegment is where the segment begins that is being written.
func lastSegment(end, size int64) int64 { return (max(end, 1) - 1) / size * size }

// reach returns the segment boundary up to which a round may trim, and the one up to which segments have expired. The
// segments below forced go whatever their age. The last segment stays, and so does one whose messages are not in their
// queues yet: they could not be counted, and the store would keep its file.
func (l *Loop) reach(forced int64) (expiredTo, to int64) {
	size := l.cfg.Store.SegmentSize()
	low, end := l.cfg.Store.LogRange()
	expiredTo, to = low, low
	last := min(lastSegment(end, size), l.cfg.Store.Stats().DispatchedTo)
	horizon := l.cfg.Ages.horizon(l.limits.FileReservedTime)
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
		expired := horizon.covers(store.Stamp{PhyOffset: boundary - 1, Millis: millis})
		if !expired && boundary > forced {
			break
		}
		if expired && expiredTo == to {
			expiredTo = boundary
		}
		to = boundary
	}
	return expiredTo, to
}
