package retention

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// Pressure says how near a disk is to costing messages. The values are those of a metric.
type Pressure int

// Values of Pressure.
const (
	Fine     Pressure = iota
	Filling           // the disk is near its limit, or will reach it within Notice
	Deleting          // unexpired messages are deleted to keep the disk at its limit
	Refusing          // the store refuses messages
)

const (
	// Notice is how long before it reaches its limit a disk counts as filling.
	Notice = 6 * time.Hour
	// nearPercent is the distance from its limit within which a disk counts as filling at any rate.
	nearPercent = 5
	// deletingFor is how long a disk counts as Deleting after a deletion, if it stays near its limit.
	deletingFor = 10 * time.Minute
	// longestWindow is the longest time over which the rate is measured.
	longestWindow = 10 * time.Minute
	// repeatEvery is the time between two warnings about the same stage, and calmAfter how long the disk must have
	// been fine before the log says so.
	repeatEvery = 10 * time.Minute
	calmAfter   = time.Minute
	// recountEvery is how long the list of the groups at risk is used.
	recountEvery = 5 * time.Second
	// offloadingTime is how long offloading may take to bring the disk back to its ratio.
	offloadingTime = time.Minute
	// maxAges is the number of places in the log whose age a forecast reads.
	maxAges = 256
)

// windows are the times over which rates are measured. Each rate predicts only Notice/longestWindow times its window,
// so a burst of seconds raises no alarm about a disk that would last for hours.
var windows = []time.Duration{10 * time.Second, time.Minute, longestWindow}

// Outlook is the state of a node's disk and what will happen to it.
type Outlook struct {
	Pressure Pressure
	// Percent of the disk are in use. Above LimitPercent, unexpired messages are deleted if Deletes is set, and
	// otherwise new messages are refused.
	Percent, LimitPercent int
	Deletes               bool
	// Seconds is the time until the disk reaches the limit, at BytesPerSecond. It is +Inf if messages expire in time.
	Seconds        float64
	BytesPerSecond int64
	// AtRisk has the unread messages in the older half of the log, while they may be deleted.
	AtRisk []command.Loss
	// Tiered says that old segments move to the bucket. WithoutBucket is then the time in seconds until the disk would
	// reach the limit if no segment left it. It is +Inf while nothing is written.
	Tiered        bool
	WithoutBucket float64
	// DeletionWaitsFor names the copies whose failure has held up the last round of this leader, with the error.
	DeletionWaitsFor string
}

// Watch forecasts when a node's disk reaches its limit, and announces it in the log. Every node runs one.
type Watch struct {
	cfg     Config
	outlook atomic.Pointer[Outlook]
	forced  atomic.Int64 // when this node last deleted unexpired messages, for a cluster that does not record it
	// waitsFor is Outlook.DeletionWaitsFor. It is nil unless this node leads.
	waitsFor atomic.Pointer[string]

	mu      sync.Mutex
	samples []sample
	ages    map[int64]int64 // store times by segment boundary
	counted time.Time       // when AtRisk was
	warned  map[stage]time.Time
	pressed time.Time // when a look last found pressure
	excess  time.Time // since when the disk is above the ratio for offloading, or zero
}

// sample has two figures that only grow while the disk fills, whatever retention deletes.
type sample struct {
	at            time.Time
	written, used int64
}

// Outlook returns the result of the last look.
func (w *Watch) Outlook() *Outlook {
	if o := w.outlook.Load(); o != nil {
		return o
	}
	return &Outlook{Seconds: math.Inf(1), WithoutBucket: math.Inf(1)}
}

// Run looks at the log and the disk every second, or once per Interval if that is shorter, until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	tick := time.NewTicker(min(w.cfg.Interval, time.Second))
	defer tick.Stop()
	for {
		w.cfg.Ages.Look()
		w.look()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (w *Watch) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, limits := w.cfg.Now(), w.cfg.Current()
	tiered := w.cfg.Tables.TieredStorage()
	limits.CleanForcibly = limits.CleanForcibly && !tiered
	o := &Outlook{Deletes: limits.CleanForcibly, Seconds: math.Inf(1), Tiered: tiered, WithoutBucket: math.Inf(1)}
	if disk, room, ok := w.fullest(limits, o); ok {
		margin := (disk.Total - disk.Free + disk.Usable) * nearPercent / 100
		w.measure(now, disk)
		if tiered {
			w.forecastTiered(o, now, limits, room)
		} else {
			w.forecast(o, now, limits.FileReservedTime, room, room <= margin)
		}
		forced := time.UnixMilli(max(w.forced.Load(), w.cfg.Tables.Losses().ForcedMillis))
		switch {
		case w.cfg.Store.Flags()&store.FlagDiskFull != 0:
			o.Pressure, o.Seconds = Refusing, 0
		case o.Deletes && now.Sub(forced) < deletingFor && room <= margin+2*w.cfg.Store.SegmentSize():
			o.Pressure, o.Seconds = Deleting, 0
		case room <= margin || o.Seconds <= Notice.Seconds():
			o.Pressure = Filling
		}
	}
	if o.Pressure != Fine && o.Deletes {
		o.AtRisk = w.atRisk(now)
	} else {
		w.counted = time.Time{}
	}
	if waitsFor := w.waitsFor.Load(); waitsFor != nil {
		o.DeletionWaitsFor = *waitsFor
	}
	w.outlook.Store(o)
	w.announce(now, o)
}

// fullest returns the disk that has the least room below its limit, and notes how full it is.
func (w *Watch) fullest(limits Limits, o *Outlook) (disk store.Disk, room int64, ok bool) {
	percent := limits.RefuseRatio
	if limits.CleanForcibly {
		percent = limits.CleanForciblyRatio
	}
	for _, d := range disks(w.cfg.Store) {
		size := d.Total - d.Free + d.Usable
		if d.Ratio() < 0 {
			continue
		}
		limit := size * int64(percent) / 100
		o.LimitPercent = percent
		if most := size - w.cfg.Store.MinFreeBytes(); !limits.CleanForcibly && most < limit {
			limit, o.LimitPercent = most, int(100*most/size)
		}
		if left := limit - (d.Total - d.Free); !ok || left < room {
			disk, room, ok, o.Percent = d, left, true, int(math.Round(100*d.Ratio()))
		}
	}
	return disk, room, ok
}

// measure keeps one sample per second. A node that is still replaying its log writes faster than its clients do.
func (w *Watch) measure(now time.Time, disk store.Disk) {
	if !w.cfg.CaughtUp() {
		w.samples = w.samples[:0]
	}
	stats := w.cfg.Store.Stats()
	s := sample{now, int64(stats.PutBytes), disk.Total - disk.Free + stats.FileMin}
	if n := len(w.samples); n >= 2 && w.samples[n-1].at.Sub(w.samples[n-2].at) < time.Second {
		w.samples = w.samples[:n-1]
	}
	w.samples = slices.DeleteFunc(append(w.samples, s), func(old sample) bool {
		return old.at.After(now) || now.Sub(old.at) > longestWindow
	})
}

// forecast fills in the earliest time that any window predicts. The growth of other files counts only near the limit,
// because it comes in steps.
func (w *Watch) forecast(o *Outlook, now time.Time, keep time.Duration, room int64, near bool) {
	last := w.samples[len(w.samples)-1]
	for _, window := range windows {
		first := w.samples[slices.IndexFunc(w.samples, func(s sample) bool { return now.Sub(s.at) <= window })]
		grown := last.written - first.written
		if near {
			grown = max(grown, last.used-first.used)
		}
		rate := float64(max(grown, 0)) / window.Seconds()
		seconds := w.secondsLeft(now, keep, room, rate)
		trusted := window == longestWindow || seconds <= float64(Notice/longestWindow)*window.Seconds()
		if trusted && seconds < o.Seconds {
			o.Seconds, o.BytesPerSecond = seconds, int64(rate)
		}
	}
}

// forecastTiered expects the disk to reach its limit only while offloading does not hold it at MaxUsedRatio.
func (w *Watch) forecastTiered(o *Outlook, now time.Time, limits Limits, room int64) {
	first, last := w.samples[0], w.samples[len(w.samples)-1]
	rate := float64(max(last.written-first.written, 0)) / max(last.at.Sub(first.at), windows[0]).Seconds()
	o.WithoutBucket, o.BytesPerSecond = lasts(room, rate), int64(rate)
	switch {
	case o.Percent <= limits.MaxUsedRatio:
		w.excess = time.Time{}
	case w.excess.IsZero():
		w.excess = now
	case now.Sub(w.excess) >= offloadingTime || o.Percent >= o.LimitPercent-nearPercent:
		o.Seconds = o.WithoutBucket
	}
}

// secondsLeft is the time until a segment must go that has not expired by then.
func (w *Watch) secondsLeft(now time.Time, keep time.Duration, room int64, rate float64) float64 {
	if rate <= 0 && room >= 0 || float64(room) > rate*keep.Seconds() {
		return math.Inf(1) // All that is there now expires in time, and what follows needs less than the room.
	}
	size := w.cfg.Store.SegmentSize()
	low, end := w.cfg.Store.LogRange()
	low -= low % size
	step := size * (1 + (end-low)/size/maxAges)
	for start := low; start+size < end; start += step {
		seconds := lasts(room+start-low, rate)
		if seconds < time.UnixMilli(w.age(start+size)).Add(keep).Sub(now).Seconds() {
			return seconds
		}
	}
	if seconds := lasts(room+lastSegment(end, size)-low, rate); seconds < keep.Seconds() {
		return seconds
	}
	return math.Inf(1)
}

// lasts returns the seconds until more than free bytes are written, which is +Inf at a rate of 0.
func lasts(free int64, rate float64) float64 {
	if free < 0 {
		return 0
	}
	return float64(free+1) / rate
}

// age returns the store time of the newest record below a boundary. A segment that cannot be read counts as new.
func (w *Watch) age(boundary int64) int64 {
	millis, ok := w.ages[boundary]
	if ok {
		return millis
	}
	millis, err := w.cfg.Store.NewestBefore(boundary)
	if err != nil {
		return w.cfg.Now().UnixMilli()
	}
	if w.ages == nil || len(w.ages) > 4*maxAges {
		w.ages = map[int64]int64{}
	}
	w.ages[boundary] = millis
	return millis
}

func (w *Watch) atRisk(now time.Time) []command.Loss {
	if now.Sub(w.counted).Abs() < min(recountEvery, w.cfg.Interval) {
		return w.Outlook().AtRisk
	}
	w.counted = now
	size := w.cfg.Store.SegmentSize()
	low, end := w.cfg.Store.LogRange()
	half := ((low+end)/2/size + 1) * size
	losses, _ := w.cfg.Unread(low, low, min(half, sparedFrom(w.cfg.Store))) // It counts what it can read.
	return losses
}

// stage is what one warning is about: a pressure, and how many of the urgencies the time that is left has reached.
type stage struct {
	pressure Pressure
	urgency  int
}

var urgencies = []time.Duration{0, time.Minute, 10 * time.Minute, time.Hour}

// announce warns at each new stage, and repeats the warning while it lasts. The store reports a full disk itself.
func (w *Watch) announce(now time.Time, o *Outlook) {
	if o.Pressure == Fine {
		if w.warned != nil && now.Sub(w.pressed) >= calmAfter {
			w.warned = nil
			w.cfg.Logger.Info("the disk is not filling any more", "used-percent", o.Percent)
		}
		return
	}
	s := stage{pressure: o.Pressure}
	for _, left := range urgencies {
		if o.Seconds <= left.Seconds() {
			s.urgency++
		}
	}
	if w.pressed = now; w.warned == nil {
		w.warned = map[stage]time.Time{}
	}
	if o.Pressure != Refusing && now.Sub(w.warned[s]) >= repeatEvery {
		w.warned[s] = now
		w.cfg.Logger.Warn(w.cfg.Describe(o))
	}
}

// describeLosses names the largest losses for the log.
func describeLosses(losses []command.Loss) (text string, total int64) {
	const most = 20
	var names []string
	for i, l := range losses {
		switch total += l.Messages(); {
		case i == most:
			names = append(names, fmt.Sprintf("and %d more", len(losses)-most))
		case i > most:
		case l.Group == "":
			names = append(names, fmt.Sprintf("%d that waited in %s", l.Messages(), l.Topic))
		default:
			names = append(names, fmt.Sprintf("group %s: %d in %s", l.Group, l.Messages(), l.Topic))
		}
	}
	return strings.Join(names, "; "), total
}
