package retention

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
)

// TestForecast has a disk of 100 segments whose limit is 85, and keeps messages for 72 hours.
func TestForecast(t *testing.T) {
	testkit.TooSlowForRace(t)
	never := math.Inf(1)
	for name, c := range map[string]struct {
		percent  int64
		ages     []time.Duration
		perHour  float64 // segments
		writing  time.Duration
		refuses  bool
		pressure Pressure
		hours    float64
	}{
		"idle":                         {50, hours(9, 8, 0), 0, time.Hour, false, Fine, never},
		"idle near the limit":          {81, hours(9, 8, 0), 0, time.Hour, false, Filling, never},
		"above the limit":              {86, hours(9, 8, 0), 0, time.Hour, false, Filling, 0},
		"five hours":                   {35, hours(9, 8, 0), 10, time.Hour, false, Filling, 5},
		"ten hours":                    {35, hours(9, 8, 0), 5, time.Hour, false, Fine, 10},
		"messages expire in time":      {35, hours(9, 8, 0), 0.5, time.Hour, false, Fine, never},
		"expired segments go first":    {75, hours(append(repeat(80, 20), 1, 0)...), 10, time.Hour, false, Filling, 3},
		"some expire meanwhile":        {75, hours(71, 71, 2, 0), 4, time.Hour, false, Filling, 3},
		"a burst":                      {35, hours(9, 8, 0), 50, 10 * time.Second, false, Fine, 60},
		"a burst that fills the disk":  {35, hours(9, 8, 0), 1000, 10 * time.Second, false, Filling, 0.05},
		"messages are refused instead": {40, hours(9, 8, 0), 10, time.Hour, true, Filling, 5},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
			end := now.Add(c.writing)
			f := &fakeStore{ages: c.ages, space: used(c.percent), now: func() time.Time { return end }}
			w := newLoop(Config{Store: f, Current: usual(nil, !c.refuses), Now: func() time.Time { return now }}).Watch
			for ; !now.After(end); now = now.Add(time.Second) {
				w.look()
				f.written += uint64(c.perHour * segment / 3600)
			}
			o := w.Outlook()
			got := o.Seconds / 3600
			if o.Pressure != c.pressure || got != c.hours && !(math.Abs(got/c.hours-1) < 0.02) {
				t.Errorf("pressure %d after %.3f hours, want %d after %v", o.Pressure, got, c.pressure, c.hours)
			}
		})
	}
}

func TestPressureLastsWhileDeletionHoldsTheDisk(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(1, 1, 1, 1, 1), space: used(87), now: func() time.Time { return now }}
	var log bytes.Buffer
	var trims []int64
	l := newLoop(Config{
		Store:   f,
		Commit:  collect(t, &trims),
		Current: usual(nil, true),
		Now:     f.now,
		Logger:  hclog.New(&hclog.LoggerOptions{Output: &log}),
	})
	for range grace + 1 {
		l.round(t.Context())
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "[WARN]  retention: pressure 1") ||
		!strings.Contains(lines[1], "[WARN]  retention: deleted messages that had not expired") {
		t.Fatalf("want a warning, then the deletion:\n%s", log.String())
	}
	for _, step := range []struct {
		after   time.Duration
		percent int64
		flags   store.RunningFlags
		want    Pressure
	}{
		{0, 84, 0, Deleting},
		{time.Minute, 40, 0, Fine},
		{time.Minute, 84, 0, Deleting},
		{time.Minute, 91, store.FlagDiskFull, Refusing},
		{deletingFor, 84, 0, Filling},
	} {
		now, f.space, f.flags = now.Add(step.after), used(step.percent), step.flags
		if l.Watch.look(); l.Watch.Outlook().Pressure != step.want {
			t.Errorf("%+v: pressure %d", step, l.Watch.Outlook().Pressure)
		}
	}
}

func TestPreview(t *testing.T) {
	noon := time.Date(2024, 5, 6, 12, 30, 0, 0, time.UTC)
	four := time.Date(2024, 5, 7, 4, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		keep     time.Duration
		percent  int64
		forcibly bool
		segments int64
		begins   time.Time
	}{
		"nothing is that old":      {50 * time.Hour, 10, true, 0, time.Time{}},
		"at the next hour":         {25 * time.Hour, 10, true, 2, four},
		"at once on a fuller disk": {25 * time.Hour, 80, true, 2, time.Time{}},
		"never the last segment":   {time.Second, 10, true, 4, four},
		"what the disk is over by": {35 * time.Hour, 88, true, 3, time.Time{}},
		"unless that is off":       {35 * time.Hour, 88, false, 1, time.Time{}},
	} {
		f := &fakeStore{ages: hours(40, 30, 20, 10, 1), space: used(c.percent), now: func() time.Time { return noon }}
		limits := usual(nil, c.forcibly)()
		limits.FileReservedTime = c.keep
		p, err := newLoop(Config{Store: f, Now: f.now, Location: time.UTC}).Preview(limits)
		if err != nil || p.Bytes != c.segments*segment || !p.Begins.Equal(c.begins) {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}

func TestForcedDeletionBelowTheRatioForExpiredMessages(t *testing.T) {
	noon := func() time.Time { return time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC) }
	limits := usual(nil, true)()
	limits.CleanForciblyRatio = 50
	var trims []int64
	l := newLoop(Config{
		Store:    &fakeStore{ages: hours(1, 1, 1, 1), space: used(52), now: noon},
		Commit:   collect(t, &trims),
		Current:  func() Limits { return limits },
		Location: time.UTC,
		Now:      noon,
	})
	for range grace + 1 {
		l.round(t.Context())
	}
	if len(trims) != 1 || trims[0] != 2*segment {
		t.Errorf("trimmed to %v", trims)
	}
}

// Other programs take a hundredth of a segment each second, while no message arrives. The limit is 85 segments.
func TestOtherFilesCountOnlyNearTheLimit(t *testing.T) {
	for percent, want := range map[int64]float64{40: math.Inf(1), 80: 300} {
		now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
		f := &fakeStore{ages: hours(9, 8, 0), now: func() time.Time { return now }}
		w := newLoop(Config{Store: f, Current: usual(nil, true), Now: f.now}).Watch
		for second := range int64(201) {
			d := used(percent).CommitLog
			d.Free -= second * segment / 100
			d.Usable = d.Free
			f.space = store.Space{CommitLog: d, ConsumeQueue: d}
			w.look()
			now = now.Add(time.Second)
		}
		if got := w.Outlook().Seconds; got != want && !(math.Abs(got/want-1) < 0.02) {
			t.Errorf("from %d %%, the disk reaches its limit in %.0f s, want %.0f s", percent, got, want)
		}
	}
}

// The disk has 100 segments, and a hundredth of a segment is written each second. Offloading begins above 75 segments,
// and messages are refused above 90.
func TestATieredDiskIsExpectedToFillOnlyWhileOffloadingFallsBehind(t *testing.T) {
	type step struct {
		after   time.Duration
		percent int64
		fills   bool
	}
	for name, steps := range map[string][]step{
		"at the ratio":      {{0, 75, false}, {time.Second, 75, false}, {2 * offloadingTime, 75, false}},
		"long above it":     {{0, 76, false}, {offloadingTime - time.Second, 76, false}, {time.Second, 76, true}},
		"near the limit":    {{0, 84, false}, {time.Second, 84, false}, {time.Second, 85, true}},
		"back at the ratio": {{0, 76, false}, {offloadingTime, 76, true}, {time.Second, 75, false}},
		"above it once again": {
			{0, 76, false}, {offloadingTime, 75, false}, {time.Second, 76, false}, {time.Second, 76, false},
		},
	} {
		now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
		f := &fakeStore{ages: hours(9, 8, 0), now: func() time.Time { return now }}
		w := newLoop(Config{Store: f, Tables: tieredTables(t), Now: f.now}).Watch
		for i, s := range steps {
			now, f.space = now.Add(s.after), used(s.percent)
			f.written += uint64(s.after.Seconds() * segment / 100)
			w.look()
			o, want := w.Outlook(), math.Inf(1)
			if s.fills {
				want = o.WithoutBucket
			}
			if o.Seconds != want || (o.Pressure == Filling) != s.fills || i > 0 && math.IsInf(o.WithoutBucket, 1) {
				t.Errorf("%s, step %d: the outlook is %+v, want a filling disk: %t", name, i, o, s.fills)
			}
		}
	}
}

func TestATieredDiskDeletesNothingAndHasTheRateOfAllSamples(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(9, 8, 0), space: used(50), written: 7000, now: func() time.Time { return now }}
	w := newLoop(Config{Store: f, Tables: tieredTables(t), Current: usual(nil, true), Now: f.now}).Watch
	w.look()
	for _, c := range []struct {
		after time.Duration
		rate  int64
	}{{time.Second, 100}, {39 * time.Second, 50}} { // The first second counts as the shortest window.
		now = now.Add(c.after)
		f.written += 1000
		w.look()
		if o := w.Outlook(); o.BytesPerSecond != c.rate || o.Deletes || o.LimitPercent != 90 {
			t.Errorf("the outlook is %+v, want %d bytes per second and refusals at 90 percent", o, c.rate)
		}
	}
}

func TestOtherFilesCountFromTheMarginOnAndPutTheOlderHalfAtRisk(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(repeat(1, 10)...), space: used(79), now: func() time.Time { return now }}
	w := newLoop(Config{Store: f, Current: usual(nil, true), Now: f.now}).Watch
	w.cfg.Unread = func(from, _, to int64) ([]command.Loss, error) {
		return []command.Loss{{ByDisk: (to - from) / segment}}, nil
	}
	w.look()
	now, f.space = now.Add(windows[0]), used(85-nearPercent)
	w.look()
	if o := w.Outlook(); o.BytesPerSecond != segment/10 || !slices.Equal(o.AtRisk, []command.Loss{{ByDisk: 5}}) {
		t.Errorf("the outlook is %+v, want a segment in ten seconds, and five of ten segments at risk", o)
	}
}
