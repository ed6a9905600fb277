package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

const sweepPeriod = 10 * time.Second

// stage is a leader whose rounds of the sweep a test makes one by one. It plays the backup and Raft.
type stage struct {
	*archive
	w *sweeping

	authority       backup.Authority
	authorityErr    error
	confirmations   int
	roots           func(context.Context) ([]backup.Point, error)
	opened          []string // the restore points whose tables were read
	first, term     uint64
	unneededObjects int64
}

func withStage(t *testing.T, test func(s *stage)) {
	withArchive(t, func(a *archive) {
		s := &stage{archive: a, first: 1, term: 1}
		s.authority = backup.Authority{Generation: a.generation(), Keep: sweepsPerKeep * sweepPeriod}
		s.setRoots()
		a.change(a.Tables.SettingChanges(metadata.TieredStorageSetting, "true")...)
		sweeper := &Sweeper{Tables: a.Tables, Bucket: a.bucket, Backup: s, Commit: a.commit, Raft: s}
		sweeper.Logger, sweeper.Endpoint = a.log.logger(), "https://one"
		s.w = &sweeping{Sweeper: sweeper, beganEmpty: true, authority: s.authority}
		test(s)
	})
}

func (s *stage) Terms() (first, present uint64) { return s.first, s.term }

func (s *stage) Authority(context.Context) (backup.Authority, error) {
	s.confirmations++
	return s.authority, s.authorityErr
}

func (s *stage) Roots(ctx context.Context, _ backup.Authority) ([]backup.Point, error) {
	return s.roots(ctx)
}

// TablesOf returns tables that need no object.
func (s *stage) TablesOf(_ context.Context, root backup.Point) (*metadata.Tables, error) {
	s.opened = append(s.opened, root.Name)
	return metadata.New(), nil
}

func (s *stage) setRoots(roots ...backup.Point) {
	s.roots = func(context.Context) ([]backup.Point, error) { return roots, nil }
}

func (s *stage) roundAfter(pause time.Duration) {
	s.t.Helper()
	time.Sleep(pause)
	s.must(s.w.round(s.t.Context()))
}

func (s *stage) wantClock(want time.Duration) {
	s.t.Helper()
	if got := s.Tables.Tier().Sweep.ClockMillis; got != want.Milliseconds() {
		s.t.Errorf("the sweep's clock is at %d ms, want %v", got, want)
	}
}

// abandon stores an object that no row has.
func (s *stage) abandon(generation string) string {
	s.unneededObjects++
	row := command.TieredSegment{Generation: generation, From: (100 + s.unneededObjects) * segmentSize}
	name := objectName(row, 1, 0)
	s.bucket.objects[name] = nil
	return name
}

func (s *stage) wantUnneeded(want ...string) {
	s.t.Helper()
	list, err := listObjects(s.t.Context(), s.bucket)
	s.must(err)
	got, err := s.w.unneeded(s.t.Context(), list)
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("unneeded: %q, %v, want %q", got, err, want)
	}
}

func TestTheTimeWithoutTheAuthorityOrThePermitDoesNotCount(t *testing.T) {
	withStage(t, func(s *stage) {
		s.roundAfter(0)
		s.roundAfter(time.Second)
		s.wantClock(time.Second)
		s.authorityErr = errAway
		s.roundAfter(time.Second)
		s.authorityErr = nil
		s.roundAfter(time.Second)
		s.wantClock(time.Second)
		s.wantLog()
		s.first, s.term = 2, 2
		s.roundAfter(time.Second)
		s.roundAfter(time.Second)
		s.wantLog("the sweep is paused")
		s.must(s.w.Resume(s.t.Context()))
		s.roundAfter(time.Second)
		s.wantClock(time.Second)
		s.roundAfter(time.Second)
		s.wantClock(2 * time.Second)
		s.wantLog()
	})
}

type movedBucket struct{ objects.Target }

func (movedBucket) Where(name string) string { return "moved/" + name }

func TestTheSweepsClockBeginsAgainWithAnotherPermit(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*stage)
		endpoints string
	}{
		"generation": {func(s *stage) { s.authority.Generation += "-2-x" }, "https://one"},
		"place":      {func(s *stage) { s.w.Bucket = movedBucket{s.bucket} }, "https://one"},
		"endpoint":   {func(s *stage) { s.w.Endpoint = "https://two" }, "https://one https://two"},
	} {
		t.Run(name, func(t *testing.T) {
			withStage(t, func(s *stage) {
				s.roundAfter(0)
				s.roundAfter(time.Second)
				c.change(s)
				s.must(s.w.Resume(s.t.Context()))
				s.roundAfter(time.Second)
				want := command.TierSweep{Version: 3, Generation: s.authority.Generation, Endpoints: c.endpoints}
				want.Place = s.w.Bucket.Where("")
				if got := s.Tables.Tier().Sweep; got != want {
					s.t.Errorf("the record is %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestALeaderTakesNoPermitThatItCannotVouchFor(t *testing.T) {
	withStage(t, func(s *stage) {
		s.w.beganEmpty = false
		s.roundAfter(0)
		if permit := s.Tables.SweepPermit(); permit != (metadata.SweepPermit{}) || len(s.w.Notes()) == 0 {
			s.t.Errorf("a leader that has found tiered segments has the permit %+v", permit)
		}
		s.must(s.w.Resume(s.t.Context()))
		for _, c := range []struct{ first, want uint64 }{{0, 1}, {2, 1}, {1, 2}} {
			s.first, s.term = c.first, 2
			s.roundAfter(0)
			if got := s.Tables.SweepPermit().Term; got != c.want {
				s.t.Errorf("with the first term %d, the permit has the term %d, want %d", c.first, got, c.want)
			}
		}
	})
}

func TestTheSweepKeepsOneLedgerAndLogsItsDeletions(t *testing.T) {
	withStage(t, func(s *stage) {
		name, foreign := s.abandon(s.generation()), objects.TierDir+"/other_sweep_1_00000000"
		s.bucket.objects[foreign] = nil
		s.roundAfter(0)
		s.roundAfter(sweepPeriod)
		s.wantLog()
		lost := s.Tables.Tier().Sweep.Ledger.Name
		s.remove(lost)
		s.roundAfter(sweepPeriod)
		s.wantLog(lost + " is missing")
		for range sweepsPerKeep - 1 {
			s.roundAfter(sweepPeriod)
		}
		s.wantLog()
		wantObjects := func(want ...string) {
			s.t.Helper()
			slices.Sort(want)
			if got := slices.Sorted(maps.Keys(s.bucket.objects)); !slices.Equal(got, want) {
				s.t.Errorf("the bucket has %q, want %q", got, want)
			}
		}
		wantObjects(name, foreign, s.Tables.Tier().Sweep.Ledger.Name)
		s.roundAfter(sweepPeriod)
		s.wantLog("objects=1 waiting-objects=0")
		s.roundAfter(sweepPeriod)
		wantObjects(foreign)
	})
}

func TestAMalformedLedgerIsDamaged(t *testing.T) {
	cut := goldenLedger[:len(goldenLedger)-1]
	for _, plain := range []string{goldenLedger + "\x00", strings.TrimPrefix(goldenLedger, ledgerFormat), cut} {
		if _, err := decodeLedger([]byte(plain)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%q has the result %v", plain, err)
		}
	}
}

// slowDeletions is a bucket in which two deletions take authorityTime.
type slowDeletions struct{ objects.Target }

func (slowDeletions) Delete(context.Context, string) error {
	time.Sleep(authorityTime / 2)
	return nil
}

func TestDeletionsConfirmTheAuthorityAtIntervals(t *testing.T) {
	withStage(t, func(s *stage) {
		s.w.Bucket = slowDeletions{s.bucket}
		s.must(s.w.delete(s.t.Context(), slices.Repeat([]string{s.abandon(s.generation())}, 5)))
		if s.confirmations != 3 {
			s.t.Errorf("five deletions have confirmed the authority %d times, want 3", s.confirmations)
		}
	})
}

func TestThePauseAfterAFailedSweepGrowsWithItsDuration(t *testing.T) {
	withStage(t, func(s *stage) {
		ctx, cancel := context.WithCancel(s.t.Context())
		defer cancel()
		const period = 2 * longestTick
		s.authority.Keep = sweepsPerKeep * period
		durations := []time.Duration{time.Second, 40 * time.Second, 2 * time.Minute}
		var pauses []time.Duration
		ended := time.Now()
		s.roots = func(context.Context) ([]backup.Point, error) {
			pauses = append(pauses, time.Since(ended))
			if len(pauses) > len(durations) {
				cancel()
				return nil, ctx.Err()
			}
			time.Sleep(durations[len(pauses)-1])
			ended = time.Now()
			return nil, errAway
		}
		s.w.Run(ctx)
		want := []time.Duration{period, longestTick, failureShare * durations[1], period}
		if !slices.Equal(pauses, want) {
			s.t.Errorf("the pauses before the sweeps are %v, want %v", pauses, want)
		}
		s.wantLog(slices.Repeat([]string{"could not delete the unneeded objects"}, len(durations))...)
	})
}

func TestEachSegmentIsJudgedByItself(t *testing.T) {
	withStage(t, func(s *stage) {
		var abandoned []string
		for i := range 12 { // The order of the segments is random.
			if row := s.move(queueT); i%2 == 0 {
				s.remove(IndexName(row))
			}
			abandoned = append(abandoned, s.abandon(s.generation()))
		}
		s.abandon("other")
		s.bucket.objects[objects.TierDir+"/notes"] = nil
		for range 3 {
			s.wantUnneeded(abandoned...)
		}
	})
}

func TestOnlyAnAutomaticRootOfItsGenerationSparesAnUpload(t *testing.T) {
	withStage(t, func(s *stage) {
		s.move(queueT)
		name := s.abandon(s.generation())
		roots := []backup.Point{
			{Name: "manual", BrokerGroupID: s.generation(), Manual: true},
			{Name: "foreign", BrokerGroupID: "other"},
			{Name: "automatic", BrokerGroupID: s.generation(), LogMin: segmentSize},
		}
		s.setRoots(roots[:2]...)
		s.wantUnneeded(name)
		s.opened = nil
		s.setRoots(roots...)
		s.wantUnneeded()
		if got := fmt.Sprint(s.opened); got != "[manual foreign]" {
			s.t.Errorf("the roots %s were read, want none after the last object is spared", got)
		}
	})
}
