package backup

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/objects"
)

// weekly adds a restore point a week later, as a new process would, and returns how many are left.
func weekly(t *testing.T, c *cluster, to objects.Target, manual bool, keep *time.Duration) int {
	t.Helper()
	c.grow(7*day, 100)
	run := &Transfer{From: c, To: to, Manual: manual, Keep: keep}
	m, err := run.Run(t.Context())
	must(t, err)
	_, err = run.Prune(t.Context(), m.Keep())
	must(t, err)
	return len(allWhole(t, to, c))
}

func TestOnlyAnExplicitSettingShortensABackup(t *testing.T) {
	for _, manual := range []bool{true, false} {
		c, to, long := newCluster(), newMemory(), new(30*day)
		for i, step := range []struct {
			keep *time.Duration
			want int
		}{
			{long, 1}, {long, 2}, {long, 3}, {nil, 4}, {nil, 5}, {nil, 6}, {nil, 6},
			{new(0 * day), 1}, {nil, 2}, {nil, 2},
		} {
			if got := weekly(t, c, to, manual, step.keep); got != step.want {
				t.Fatalf("manual %t, week %d: %d restore points, want %d", manual, i, got, step.want)
			}
		}
	}
}

func TestABackupWithoutARecordedTimeKeepsItsReach(t *testing.T) {
	c, to := newCluster(), newMemory()
	for range 5 { // as release 0.4 writes them
		c.grow(7*day, 0)
		run := &Transfer{From: c, To: to, Manual: true}
		must(t, run.survey(t.Context()))
		m, err := c.Start(t.Context())
		must(t, err)
		m.Format, m.Version, m.ID = Format, Version, "id"
		must(t, run.putPoint(t.Context(), m.Manifest, c.id, m.Head))
	}
	for _, want := range []int{6, 7, 7} {
		if got := weekly(t, c, to, true, nil); got != want {
			t.Fatalf("%d restore points, want %d", got, want)
		}
	}
}

// No other node notices the wrong clock here, and the leader is restarted while it is wrong.
func TestAClockThatJumpsAheadExpiresNothing(t *testing.T) {
	for restarts := range 4 {
		synctest.Test(t, func(t *testing.T) {
			c, to := newCluster(), newMemory()
			var ahead atomic.Int64
			c.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			_, stop := lead(t, c, to, 0)
			pass(c, 20, true)
			oldest := to.names(pointDir)[0]
			ahead.Store(int64(365 * day))
			for range restarts {
				stop()
				_, stop = lead(t, c, to, 0)
			}
			pass(c, 20, true)
			if to.names(pointDir)[0] != oldest {
				t.Errorf("%d restarts: %q are left", restarts, to.names(pointDir))
			}
		})
	}
}

// A clock is wrong for one restore point. Afterwards the backup reaches as far back as it should, under any leader.
func TestPruningContinuesAfterAWrongClock(t *testing.T) {
	for _, wrongBy := range []time.Duration{-30 * day, 30 * day, -2 * time.Minute} {
		for _, restarts := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c, to := newCluster(), newMemory()
				var ahead atomic.Int64
				c.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
				_, stop := lead(t, c, to, 0)
				pass(c, 69, true)
				ahead.Store(int64(wrongBy))
				pass(c, 2, true)
				ahead.Store(0)
				pass(c, 9, true)
				for range 5 {
					if restarts {
						stop()
						_, stop = lead(t, c, to, 0)
					}
					pass(c, 20, true)
					if reach := c.applied() - allWhole(t, to, c)[0].RaftIndex; reach < 60 || reach > 90 {
						t.Fatalf("wrong by %v, restarts %t: the backup reaches back %d s", wrongBy, restarts, reach)
					}
				}
			})
		}
	}
}

func TestACommandsSlowClockExpiresNothingEarly(t *testing.T) {
	c, to := newCluster(), newMemory()
	for _, step := range []time.Duration{0, -30 * day, time.Hour, 30 * day} {
		c.turnOver(step)
		add(t, &Transfer{From: c, To: to, Manual: true}, 7*day)
	}
	if points := allWhole(t, to, c); len(points) != 4 {
		t.Errorf("%d of 4 restore points are left", len(points))
	}
}

func TestTheTimeToKeepOfABackupThatRecordsNone(t *testing.T) {
	now := newCluster().now
	for reach, want := range map[time.Duration]time.Duration{DefaultKeep - 1: DefaultKeep, DefaultKeep: 21 * day} {
		run := &Transfer{m: &Moment{Manifest: &Manifest{Time: now}}}
		run.decideKeep(nil, []Point{{Time: now.Add(-20 * day)}, {Time: now.Add(-reach)}, {Time: now}})
		if *run.Keep != want || run.ledger.KeepAssumed != (want == DefaultKeep) {
			t.Errorf("restore points over %v give %v to keep, and the ledger %+v", reach, *run.Keep, run.ledger)
		}
	}
}

func TestTheTimeToKeepIsAssumedUntilItIsSet(t *testing.T) {
	c, to := newCluster(), newMemory()
	c.grow(0, 100)
	run := &Transfer{From: c, To: to}
	to.refuse("put", pieceDir)
	if _, err := run.Run(t.Context()); !errors.Is(err, errFault) {
		t.Fatalf("the first attempt gives %v", err)
	}
	failing(to, "")
	if m := write(t, run); !m.Ledger.KeepAssumed {
		t.Error("the default counts as a setting after a failed attempt")
	}
	c.grow(0, 100)
	if m := write(t, &Transfer{From: c, To: to, Keep: new(day)}); m.Ledger.KeepAssumed {
		t.Error("a setting counts as assumed")
	}
}

// withLateOldPoints returns a backup whose writer has assumed the default, because the list lacked restore points with
// some times to keep. The newest of these is exactly as old as the default.
func withLateOldPoints(t *testing.T, keeps ...time.Duration) (*cluster, *memory) {
	c, to := newCluster(), newMemory()
	for _, keep := range keeps {
		c.grow(day, 100)
		write(t, &Transfer{From: c, To: to, Keep: &keep})
	}
	bringBack := to.hide(pointDir)
	c.grow(DefaultKeep, 100)
	write(t, &Transfer{From: c, To: to})
	bringBack()
	c.grow(0, 100)
	return c, to
}

func TestAnAssumedTimeToKeepGivesWayOnlyToALongerTime(t *testing.T) {
	for _, c := range []struct {
		keeps []time.Duration
		want  time.Duration
	}{
		{[]time.Duration{day}, DefaultKeep},
		{[]time.Duration{90 * day}, 90 * day},
		{[]time.Duration{90 * day, 30 * day}, 30 * day},
		{[]time.Duration{90 * day, DefaultKeep}, 90 * day},
	} {
		source, to := withLateOldPoints(t, c.keeps...)
		m := write(t, &Transfer{From: source, To: to})
		if m.Keep() != c.want || m.Ledger.KeepAssumed != (c.want == DefaultKeep) {
			t.Errorf("after %v, the time to keep is %v, and the ledger is %+v", c.keeps, m.Keep(), m.Ledger)
		}
	}
}

func TestAnOldRestorePointIsAskedForItsTimeToKeepUntilItAnswers(t *testing.T) {
	c, to := withLateOldPoints(t, day)
	run, old := &Transfer{From: c, To: to}, to.names(pointDir)[0]
	to.refuse("get", old)
	if _, err := run.Run(t.Context()); !errors.Is(err, errFault) {
		t.Fatalf("while the restore point cannot be read: %v", err)
	}
	reads := to.watch("get", old)
	for _, want := range []bool{true, false} {
		c.grow(0, 100)
		write(t, run)
		if asked := len(reads()) > 0; asked != want {
			t.Errorf("the restore point was read: %t, want %t", asked, want)
		}
	}
}
