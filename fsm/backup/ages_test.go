package backup

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestALongPauseOfTheLeaderCountsAsNothing(t *testing.T) {
	leader, from := ages{interval: 10 * time.Second}, newCluster().now
	for keep, longest := range map[time.Duration]time.Duration{
		time.Minute: 80 * time.Second,
		day:         30*time.Minute + 20*time.Second,
	} {
		for pause, want := range map[time.Duration]time.Duration{
			longest: longest, -longest: -longest, longest + 1: 0, -longest - 1: 0,
		} {
			if got := leader.pause(from, from.Add(pause), keep); got != want {
				t.Errorf("with %v to keep, a pause of %v counts as %v, want %v", keep, pause, got, want)
			}
		}
	}
}

func TestNoRestorePointIsOlderThanAnEarlierRestorePointOfThePresentMoment(t *testing.T) {
	now := newCluster().now
	points := []Point{{Time: now}, {Time: now.Add(-time.Hour)}}
	if got := new(ages).byTimestamps(points, now, day); !slices.Equal(got, []time.Duration{0, 0}) {
		t.Errorf("the ages are %v", got)
	}
}

func TestWhenARestorePointOfAFormerGenerationHasAnAge(t *testing.T) {
	const age, former, present = 2 * time.Hour, "c1", "c1-2-ab"
	for name, c := range map[string]struct {
		generation       string
		stamped, seenFor time.Duration
		want             bool
	}{
		"a recent timestamp":                     {former, age - 1, 0, false},
		"an old timestamp":                       {former, age, 0, true},
		"seen for long enough":                   {former, 0, age, true},
		"a recent timestamp of the leader's own": {present, age - 1, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			now := newCluster().now
			points := []Point{
				{Name: "first", BrokerGroupID: c.generation, Time: now.Add(-c.stamped)},
				{Name: "second", BrokerGroupID: present, Time: now.Add(-3 * age)},
				{Name: "third", BrokerGroupID: present, Time: now.Add(-2 * age)},
				{Name: "fourth", BrokerGroupID: present, Time: now.Add(-age)},
			}
			run := &Transfer{generation: present, m: &Moment{Manifest: &Manifest{Time: now}}}
			run.ages.interval = time.Hour
			run.ages.look(points)
			time.Sleep(c.seenFor)
			run.ages.lookAgain()
			if got := run.reached(points, age, age); !slices.Equal(got, []bool{c.want, true, true, true}) {
				t.Errorf("%s: %v", name, got)
			}
		})
	}
}

func TestARestorePointThatIsListedLateIsOldOnlyByItsOwnGeneration(t *testing.T) {
	for generation, want := range map[string]bool{"c1": false, "c1-2-ab": true} {
		synctest.Test(t, func(t *testing.T) {
			now := newCluster().now
			late := Point{Name: "late", BrokerGroupID: generation, Time: now.Add(-day)}
			known := Point{Name: "known", BrokerGroupID: "c1-2-ab", Time: now.Add(-day)}
			run := &Transfer{generation: known.BrokerGroupID, m: &Moment{Manifest: &Manifest{Time: now}}}
			run.ages.look([]Point{known})
			time.Sleep(time.Hour)
			run.ages.lookAgain()
			points := []Point{late, known}
			run.ages.look(points)
			if got := run.reached(points, time.Hour, time.Hour); !slices.Equal(got, []bool{want, true}) {
				t.Errorf("a restore point of %s: %v", generation, got)
			}
		})
	}
}

// The restore point from before an outage stands for the time up to the next restore point, which is still young.
func TestAStepOfTheClockAfterAnOutageExpiresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		var ahead atomic.Int64
		c.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		lead(t, c, to, 0)
		failing(to, "put")
		pass(c, 120, true)
		failing(to, "")
		pass(c, 5, true)
		ahead.Store(int64(65 * time.Second))
		pass(c, 10, true)
		if points := allWhole(t, to, c); len(points) != 3 {
			t.Errorf("%d of 3 restore points are left", len(points))
		}
	})
}

func TestTheLeaderForgetsTheAgesOfDeletedRestorePoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		l := NewContinuous(configOf(c, to, 0, time.Minute)).lead()
		for range 5 {
			must(t, l.addPoint(t.Context()))
			must(t, l.prune(t.Context(), time.Now()))
			pass(c, 60, true)
		}
		if left, known := len(to.names(pointDir)), len(l.transfer.ages.positions); left != 2 || known != 2 {
			t.Errorf("%d restore points are left, and the leader knows the ages of %d", left, known)
		}
	})
}
