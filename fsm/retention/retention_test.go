package retention

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/transaction"

	"github.com/hashicorp/go-hclog"
)

const segment = 1 << 20

// fakeStore is a log of segments with one store time each.
type fakeStore struct {
	missingReserve int64
	written        uint64
	flags          store.RunningFlags

	mu       sync.Mutex
	low      int64
	ages     []time.Duration // of the newest record of each segment from offset 0 on; the last segment is being written
	space    store.Space
	cleaning bool
	unread   error
	now      func() time.Time
}

func (f *fakeStore) LogRange() (int64, int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.low, int64(len(f.ages))*segment - 100
}

func (f *fakeStore) UsedBefore(int64) (int64, error) { return segment, nil }

func (f *fakeStore) QueueBytes(string, int32) (int64, error) { return 0, nil }

func (f *fakeStore) SegmentSize() int64 { return segment }

func (f *fakeStore) NewestBefore(boundary int64) (int64, error) {
	if boundary%segment != 0 {
		return 0, fmt.Errorf("%d is no boundary", boundary)
	}
	return f.now().Add(-f.ages[boundary/segment-1]).UnixMilli(), f.unread
}

// NextMessage says that the log begins with a very old message.
func (f *fakeStore) NextMessage(at int64) (store.Stamp, bool, error) {
	return store.Stamp{}, at == 0, nil
}

func (f *fakeStore) StoreTimeUpTo(int64) (int64, error) { return 0, nil }

func (f *fakeStore) MissingReserve() int64 { return f.missingReserve }

func (f *fakeStore) MinFreeBytes() int64       { return 0 }
func (f *fakeStore) Flags() store.RunningFlags { return f.flags }
func (f *fakeStore) Stats() store.Stats {
	return store.Stats{PutBytes: f.written, DispatchedTo: int64(len(f.ages)) * segment}
}

func (f *fakeStore) Space() store.Space { return f.space }
func (f *fakeStore) Cleaning() bool     { return f.cleaning }

func used(percent int64) store.Space {
	d := store.Disk{Total: 100 * segment, Free: (100 - percent) * segment, Usable: (100 - percent) * segment}
	return store.Space{CommitLog: d, ConsumeQueue: d}
}

func hours(n ...int) (ages []time.Duration) {
	for _, h := range n {
		ages = append(ages, time.Duration(h)*time.Hour)
	}
	return ages
}

func repeat(h, n int) (list []int) {
	for range n {
		list = append(list, h)
	}
	return list
}

// TestRounds is RocketMQ's table of triggers, ages and ratios.
func TestRounds(t *testing.T) {
	four, noon := time.Date(2024, 5, 6, 4, 59, 59, 0, time.UTC), time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		now      time.Time
		ages     []time.Duration
		low      int64
		space    store.Space
		manual   bool
		noForce  bool
		cleaning bool
		unread   error
		when     []int
		want     int64 // segments; 0: nothing is proposed
	}{
		"the hour, old ones": {
			now:   four,
			ages:  hours(100, 80, 73, 72, 71, 1),
			space: used(10),
			want:  4,
		},
		"another hour": {now: noon, ages: hours(100, 80, 1), space: used(10)},
		"two hours a day": {
			now:   noon,
			when:  []int{2, 12},
			ages:  hours(100, 80, 1),
			space: used(10),
			want:  2,
		},
		"the hour, none is old":                    {now: four, ages: hours(71, 70, 1), space: used(10)},
		"an expired one behind a recent one stays": {now: four, ages: hours(80, 10, 90, 1), space: used(10), want: 1},
		"the last is never taken":                  {now: four, ages: hours(100, 100), space: used(10), want: 1},
		"only one segment":                         {now: four, ages: hours(100), space: used(10)},
		"no log":                                   {now: four, space: used(10)},
		"at most ten": {
			now:   four,
			ages:  hours(repeat(100, 30)...),
			space: used(10),
			want:  10,
		},
		"continues from the minimum": {
			now:   four,
			low:   3 * segment,
			ages:  hours(100, 100, 100, 100, 80, 1, 1),
			space: used(10),
			want:  5,
		},
		"a minimum inside a segment": {
			now:   four,
			low:   3*segment - 77,
			ages:  hours(100, 100, 100, 100, 1, 1),
			space: used(10),
			want:  4,
		},
		"an operator asks, old ones": {
			now:    noon,
			manual: true,
			ages:   hours(100, 80, 1, 1),
			space:  used(10),
			want:   2,
		},
		"75 % is not more than 75 %":     {now: noon, ages: hours(100, 80, 1, 1), space: used(75)},
		"76 %, old ones":                 {now: noon, ages: hours(100, 80, 1, 1), space: used(76), want: 2},
		"85 %, still with regard to age": {now: noon, ages: hours(100, 80, 1, 1), space: used(85), want: 2},
		"86 %, one segment over":         {now: noon, ages: hours(1, 1, 1, 1), space: used(86), want: 1},
		"88 %, three segments over":      {now: noon, ages: hours(1, 1, 1, 1, 1), space: used(88), want: 3},
		"88 %, old ones beyond that": {
			now:   noon,
			ages:  hours(90, 90, 90, 90, 80, 1, 1),
			space: used(88),
			want:  5,
		},
		"88 %, but not forcibly": {
			now:     noon,
			noForce: true,
			ages:    hours(80, 1, 1, 1),
			space:   used(88),
			want:    1,
		},
		"95 %, at most ten":      {now: noon, ages: hours(repeat(1, 30)...), space: used(99), want: 10},
		"95 %, a full one stays": {now: noon, ages: hours(1, 1, 1), space: used(95), want: 1},
		"88 %, the round before is not done": {
			now:      noon,
			cleaning: true,
			ages:     hours(80, 1, 1, 1),
			space:    used(88),
			want:     1,
		},
		"queues' disk": {
			now:   noon,
			ages:  hours(100, 1),
			space: store.Space{CommitLog: used(10).CommitLog, ConsumeQueue: used(80).ConsumeQueue},
			want:  1,
		},
		"a disk that cannot be read asks too": {now: noon, ages: hours(100, 1), want: 1},
		"a segment that cannot be read": {
			now:    four,
			ages:   hours(100, 100, 1),
			unread: errors.New("broken"),
			space:  used(10),
		},
		"queues' disk over, log's disk is not": {
			now:   noon,
			ages:  hours(1, 1, 1, 1),
			space: store.Space{CommitLog: used(10).CommitLog, ConsumeQueue: used(87).ConsumeQueue},
			want:  2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeStore{
				ages:     c.ages,
				low:      c.low,
				space:    c.space,
				cleaning: c.cleaning,
				unread:   c.unread,
				now:      func() time.Time { return c.now },
			}
			var got []int64
			l := newLoop(Config{
				Store:    f,
				Commit:   collect(t, &got),
				Current:  usual(c.when, !c.noForce),
				Location: time.UTC,
				Now:      f.now,
			})
			if c.manual {
				l.Arm()
			}
			l.over = grace // it has been so for a while
			l.round(context.Background())
			var want []int64
			if c.want > 0 {
				want = []int64{c.want * segment}
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("proposed %v, want %v", got, want)
			}
		})
	}
}

func collect(t *testing.T, got *[]int64) command.Commit {
	return func(_ context.Context, changes ...command.Change) error {
		trim, ok := changes[0].(command.LogTrim)
		if !ok || len(changes) != 1 {
			t.Fatalf("proposed %+v", changes)
		}
		*got = append(*got, trim.MinOffset)
		return nil
	}
}

// TestManualRounds: an operator's wish lasts twenty rounds.
func TestManualRounds(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(100, 1), space: used(10), now: func() time.Time { return now }}
	var got []int64
	l := newLoop(Config{Store: f, Commit: collect(t, &got), Location: time.UTC, Now: f.now})
	l.Arm()
	for range manualRounds + 5 {
		l.round(context.Background())
	}
	if len(got) != manualRounds {
		t.Errorf("%d rounds, want %d", len(got), manualRounds)
	}
}

// TestPatience: forced cleaning waits only for a limited time for segments that are being read.
func TestPatience(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(1, 1, 1, 1), space: used(88), cleaning: true, now: func() time.Time { return now }}
	var got []int64
	l := newLoop(Config{Store: f, Commit: collect(t, &got), Current: usual(nil, true), Location: time.UTC, Now: f.now})
	l.over = grace
	for round := 1; round <= 2*(patience+1); round++ {
		l.round(context.Background())
		if want := round / (patience + 1); len(got) != want {
			t.Fatalf("%d trims in %d rounds, want %d", len(got), round, want)
		}
	}
}

// TestGrace: a disk that is too full for a moment, or only on this node, does not make recent messages expire.
func TestGrace(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(1, 1, 1, 1), space: used(88), now: func() time.Time { return now }}
	var got []int64
	spare := false
	l := newLoop(Config{
		Store:    f,
		Commit:   collect(t, &got),
		Current:  usual(nil, true),
		Spare:    func(context.Context) bool { return spare },
		Location: time.UTC,
		Now:      f.now,
	})
	rounds := func(n, want int) {
		t.Helper()
		got = nil
		for range n {
			l.round(context.Background())
		}
		if len(got) != want {
			t.Fatalf("%d trims in %d rounds, want %d", len(got), n, want)
		}
	}
	rounds(grace, 0)
	f.space = used(80)
	rounds(1, 0)
	f.space = used(88)
	rounds(grace, 0)
	rounds(2, 2)
	spare = true
	rounds(5, 0)
	spare = false
	rounds(1, 1)
}

// Followers whose disks are a little fuller than the leader's must not end all writes until messages expire.
func TestFullFollowers(t *testing.T) {
	for name, c := range map[string]struct {
		percent int64
		ages    []time.Duration
		force   bool
		want    []int64
	}{
		"expired segments go at once":      {10, hours(100, 80, 1, 1), false, []int64{2 * segment}},
		"other files do not empty the log": {75, hours(1, 1, 1), true, nil},
		"the leader is short of space too": {76, hours(1, 1, 1), true, []int64{segment}},
		"the operator prefers refusals":    {84, hours(1, 1, 1), false, nil},
	} {
		now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
		f := &fakeStore{ages: c.ages, space: used(c.percent), now: func() time.Time { return now }}
		var got []int64
		l := newLoop(Config{
			Store:     f,
			Commit:    collect(t, &got),
			Current:   usual(nil, c.force),
			Spare:     func(context.Context) bool { return true }, // One follower of five may have space.
			PeersFull: func() bool { return true },
			Location:  time.UTC,
			Now:       f.now,
		})
		l.over = grace
		if l.round(t.Context()); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: proposed %v, want %v", name, got, c.want)
		}
	}
}

// A leader that becomes the second full node must not delete messages in the seconds before its handover.
func TestFullLeaderWaitsForAVoterWithSpace(t *testing.T) {
	for spare, wantTrims := range map[bool]int{true: 0, false: 1} {
		now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
		f := &fakeStore{ages: hours(1, 1, 1), space: used(91), now: func() time.Time { return now }}
		f.flags = store.FlagDiskFull
		var got []int64
		l := newLoop(Config{
			Store:     f,
			Commit:    collect(t, &got),
			Current:   usual(nil, true),
			Spare:     func(context.Context) bool { return spare },
			PeersFull: func() bool { return true },
			Location:  time.UTC,
			Now:       f.now,
		})
		l.over = grace
		l.round(t.Context())
		if len(got) != wantTrims {
			t.Errorf("a voter has space: %t, and the trims are %v", spare, got)
		}
	}
}

// TestRun: a round in each interval, at once when an operator asks; it ends with its context and outlives a failing
// proposal.
func TestRun(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(100, 1), space: used(10), now: func() time.Time { return now }}
	calls := make(chan struct{})
	l := newLoop(Config{
		Store:    f,
		Interval: time.Hour,
		Location: time.UTC,
		Now:      f.now,
		Commit: func(context.Context, ...command.Change) error {
			calls <- struct{}{}
			return errors.New("not the leader")
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { l.Run(ctx); close(done) }()
	for range 3 {
		l.Arm()
		select {
		case <-calls:
		case <-time.After(time.Minute):
			t.Fatal("no round")
		}
	}
	cancel()
	<-done
}

func TestParseDeleteWhen(t *testing.T) {
	for text, want := range map[string][]int{
		"04":    {4},
		"4":     {4},
		"02;14": {2, 14},
		"0; 23": {0, 23},
		"":      nil,
		"24":    nil,
		"-1":    nil,
		"4,5":   nil,
		"4;":    nil,
	} {
		got, err := ParseDeleteWhen(text)
		if !reflect.DeepEqual(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%q: %v %v, want %v", text, got, err, want)
		}
	}
}

// TestCurrentLimits: limits that change while the loop runs count from the next round on.
func TestCurrentLimits(t *testing.T) {
	now := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	f := &fakeStore{ages: hours(100, 20, 1, 0), space: used(10), now: func() time.Time { return now }}
	limits := Limits{FileReservedTime: 48 * time.Hour, DeleteWhen: []int{3}, MaxUsedRatio: 75, CleanForciblyRatio: 85}
	var got []int64
	l := newLoop(Config{
		Store:    f,
		Commit:   collect(t, &got),
		Location: time.UTC,
		Now:      f.now,
		Current:  func() Limits { return limits },
	})
	for _, change := range []func(){
		func() {}, // not the hour
		func() { limits.DeleteWhen = []int{12} },
		func() { limits.FileReservedTime = 10 * time.Hour },
		func() { limits.DeleteWhen = []int{3} },
		func() { limits.MaxUsedRatio = 5 }, // the disk is fuller than that
	} {
		change()
		l.round(context.Background())
	}
	if want := []int64{segment, 2 * segment, 2 * segment}; !reflect.DeepEqual(got, want) {
		t.Errorf("trimmed to %v, want %v", got, want)
	}
}

func TestTrimStopsBeforeWhatMustBeKept(t *testing.T) {
	for safe, want := range map[int64]int64{segment - 1: 0, 2*segment + 7: 2 * segment, 3 * segment: 3 * segment} {
		var asked, trimmed int64
		l := newLoop(Config{
			Store: &fakeStore{ages: hours(100, 90, 80, 1, 0), space: used(80), now: time.Now},
			Holders: []Holder{{Name: "timers", Save: func(_ context.Context, to int64) (int64, error) {
				asked = to
				return safe, nil
			}}},
			Commit: func(_ context.Context, changes ...command.Change) error {
				trimmed = changes[0].(command.LogTrim).MinOffset
				return nil
			},
		})
		l.round(t.Context())
		if asked != 3*segment || trimmed != want {
			t.Errorf("needed from %d on: asked about %d, trimmed to %d, want %d", safe, asked, trimmed, want)
		}
	}
}

func TestOpenTransactionsAreGivenUpBeforeADeletion(t *testing.T) {
	damaged := errors.New("damaged")
	for name, c := range map[string]struct {
		percent  int64
		forcibly bool
		rounds   int
		safe     int64
		failure  error
		trimmed  int64
	}{
		"they are given up":                   {10, false, 1, 3 * segment, nil, 3 * segment},
		"a failure delays the deletion":       {10, false, 2 * grace, 0, damaged, 0},
		"the earlier segments are deleted":    {80, false, 1, 2 * segment, damaged, 2 * segment},
		"they wait below the forced ratio":    {80, true, 4 * grace, 0, damaged, 0},
		"they wait without forced deletion":   {99, false, 4 * grace, 0, damaged, 0},
		"a repair has its time":               {99, true, 2 * grace, 0, damaged, 0},
		"damage does not let a disk fill":     {99, true, 2*grace + 1, 0, damaged, segment},
		"they wait for room":                  {99, false, 2 * grace, 0, transaction.ErrNoRoom, 0},
		"a forced deletion takes one segment": {99, true, 2*grace + 1, 0, transaction.ErrNoRoom, segment},
	} {
		var asked, askedTo, trimmed int64
		now := time.Now()
		l := newLoop(Config{
			Store:   &fakeStore{ages: hours(100, 90, 80, 1, 0), space: used(c.percent), now: time.Now},
			Now:     func() time.Time { return now },
			Current: usual([]int{now.Hour()}, c.forcibly),
			GiveUpTransactions: func(_ context.Context, expiredTo, to int64) (int64, error) {
				if trimmed == 0 {
					asked, askedTo = expiredTo, to
				}
				return c.safe, c.failure
			},
			Commit: func(_ context.Context, changes ...command.Change) error {
				trimmed = changes[0].(command.LogTrim).MinOffset
				return nil
			},
		})
		for range c.rounds {
			l.round(t.Context())
		}
		if askedTo != asked {
			t.Errorf("%s: the deletion was planned up to %d, beyond the expired segments", name, askedTo)
		}
		if asked != 3*segment || trimmed != c.trimmed {
			t.Errorf("%s: gave up below %d, trimmed to %d, want %d", name, asked, trimmed, c.trimmed)
		}
	}
}

func TestARepairHasItsTimeAfterAWaitForRoom(t *testing.T) {
	failure := transaction.ErrNoRoom
	l := newLoop(Config{
		Store:              &fakeStore{ages: hours(100, 90, 80, 1, 0), space: used(99), now: time.Now},
		Current:            usual(nil, true),
		GiveUpTransactions: func(context.Context, int64, int64) (int64, error) { return 0, failure },
		Commit: func(context.Context, ...command.Change) error {
			t.Errorf("the open transactions are deleted after the error %v", failure)
			return nil
		},
	})
	for range 2 * grace {
		l.round(t.Context())
	}
	failure = errors.New("damaged")
	for range grace {
		l.round(t.Context())
	}
}

func TestEachForcedDeletionWaitsForTheCopiesAnew(t *testing.T) {
	disk := &fakeStore{ages: hours(100, 90, 80, 1, 0), now: time.Now}
	l := newLoop(Config{
		Store:              disk,
		Current:            usual(nil, true),
		GiveUpTransactions: func(context.Context, int64, int64) (int64, error) { return 0, transaction.ErrNoRoom },
		Commit: func(context.Context, ...command.Change) error {
			t.Error("the open transactions are deleted before their time is over")
			return nil
		},
	})
	for _, percent := range []int64{99, 80, 99} {
		disk.space = used(percent)
		for range 2 * grace {
			l.round(t.Context())
		}
	}
}

// usual returns RocketMQ's default limits, with other hours unless when is nil.
func usual(when []int, forcibly bool) func() Limits {
	if when == nil {
		when = []int{4}
	}
	return func() Limits { return Limits{72 * time.Hour, when, 75, 85, forcibly, 90, false} }
}

func newLoop(cfg Config) *Loop {
	if cfg.Current == nil {
		cfg.Current = usual(nil, false)
	}
	if cfg.Tables == nil {
		cfg.Tables = metadata.New()
	}
	cfg.Unread = func(_, _, _ int64) ([]command.Loss, error) { return nil, nil }
	cfg.CaughtUp = func() bool { return true }
	cfg.Describe = func(o *Outlook) string { return fmt.Sprint("pressure ", o.Pressure) }
	cfg.Ages = &Ages{}
	l := New(cfg)
	*cfg.Ages = Ages{
		Log:        cfg.Store,
		Now:        l.cfg.Now,
		InStep:     func() bool { return false },
		ClockError: func() time.Duration { return 0 },
	}
	return l
}

// TestMissingReserveCountsAsUsed: a disk that is just below the limit only because its reserve was released is cleaned.
func TestMissingReserveCountsAsUsed(t *testing.T) {
	disk := store.Disk{Total: 1000, Free: 180, Usable: 180}
	for reserve, forced := range map[int64]bool{0: false, 62: true} {
		f := &fakeStore{missingReserve: reserve, space: store.Space{CommitLog: disk, ConsumeQueue: disk}}
		if _, segments := space(f, Limits{MaxUsedRatio: 75, CleanForciblyRatio: 85}); segments > 0 != forced {
			t.Errorf("with %d bytes of the reserve missing, %d segments must go", reserve, segments)
		}
	}
}

func TestDeletionWaitsForTheCountUnlessTheDiskIsFull(t *testing.T) {
	for percent, want := range map[int64]int{10: 0, 76: 1} {
		var got []int64
		f := &fakeStore{ages: hours(100, 1), space: used(percent), now: time.Now}
		l := newLoop(Config{Store: f, Commit: collect(t, &got)})
		l.cfg.Unread = func(_, _, _ int64) ([]command.Loss, error) { return nil, queues.ErrNotYet }
		l.Arm()
		l.round(t.Context())
		if len(got) != want {
			t.Errorf("with %d %% of the disk in use, the log is trimmed to %v", percent, got)
		}
	}
}

func (f *fakeStore) CleanedTo() int64 { return 0 }

func (f *fakeStore) OffsetAtPosition(string, int32, int64) (int64, error) { return 0, nil }

func TestTheOperatorLearnsWhatHoldsUpADeletion(t *testing.T) {
	var log strings.Builder
	var trims []int64
	safe, failure := int64(segment), errors.New("no room")
	l := newLoop(Config{
		Store:   &fakeStore{ages: hours(100, 90, 1), space: used(80), now: time.Now},
		Holders: []Holder{{"timers", func(context.Context, int64) (int64, error) { return safe, failure }}},
		Commit:  collect(t, &trims),
		Logger:  hclog.New(&hclog.LoggerOptions{Output: &log}),
	})
	for _, want := range []string{"the copies of timers (no room)", ""} {
		l.round(t.Context())
		if got := *l.Watch.waitsFor.Load(); got != want {
			t.Errorf("the deletion waits for %q, want %q", got, want)
		}
		safe, failure = 2*segment, nil
	}
	if !slices.Equal(trims, []int64{segment, 2 * segment}) || strings.Count(log.String(), "hold up the deletion") != 1 {
		t.Errorf("the trims are %v, with the log %s", trims, log.String())
	}
}
