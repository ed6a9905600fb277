package backup

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"raftmq/fsm/objects"
)

// lead runs a continuous backup with an interval of 10 s until stop, in a bubble of synctest.
func lead(t *testing.T, c *cluster, to objects.Target, clockError time.Duration) (b *Continuous, stop func()) {
	return leadKeeping(t, c, to, clockError, time.Minute)
}

func leadKeeping(
	t *testing.T, c *cluster, to objects.Target, clockError, keep time.Duration,
) (b *Continuous, stop func()) {
	return leadWith(t, configOf(c, to, clockError, keep))
}

func configOf(c *cluster, to objects.Target, clockError, keep time.Duration) Config {
	if c.clock == nil {
		c.clock = time.Now
	}
	return Config{From: c, Applied: c.applied, To: to, Interval: 10 * time.Second, Keep: keep,
		ClockError: func() time.Duration { return clockError }, Now: c.clock, Logger: hclog.NewNullLogger(),
		Commit: c.commit}
}

func leadWith(t *testing.T, cfg Config) (b *Continuous, stop func()) {
	b = NewContinuous(cfg)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	synctest.Wait()
	return b, stop
}

// pass lets time go by, with a change of the cluster in each second if it is busy.
func pass(c *cluster, seconds int, busy bool) {
	for range seconds {
		if busy {
			c.grow(0, 100)
		}
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

func failing(to *memory, verbs string) {
	to.change(func() {
		to.fault = func(verb, _ string) (bool, error) {
			if strings.Contains(verbs, verb) {
				return false, errFault
			}
			return true, nil
		}
	})
}

func TestTrueAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		b, stop := lead(t, c, to, 0)
		expect := func(what string, age time.Duration, fails bool) {
			t.Helper()
			if s := b.Status(); s.Age != age || errors.Is(s.Err, errFault) != fails {
				t.Errorf("%s: %+v", what, s)
			}
		}
		pass(c, 27, true)
		expect("under load", 7*time.Second, false)
		pass(c, 3, false)
		last := b.Status().Point
		pass(c, 60, false)
		expect("idle", 0, false)
		if b.Status().Point != last {
			t.Errorf("an idle cluster writes points: %q", to.names(pointDir))
		}
		failing(to, "put")
		pass(c, 100, true)
		expect("a full bucket", 100*time.Second, true)

		stop()
		if s := b.Status(); s.Leads || s.Age >= 0 {
			t.Errorf("a follower: %+v", s)
		}
		failing(to, "put list")
		b, stop = lead(t, c, to, 0)
		expect("a new leader without a list", -1, true)
		failing(to, "put")
		pass(c, 5, true)
		expect("a new leader with a list", 165*time.Second, true)
		failing(to, "delete")
		pass(c, 5, true)
		expect("no right to delete", 0, true)

		// Bucket-Never-Stalls
		to.change(func() { to.hangs = true })
		pass(c, 60, true)
		expect("a bucket that hangs", time.Minute, true)
		began := time.Now()
		if stop(); time.Since(began) > 0 {
			t.Errorf("the stop took %v", time.Since(began))
		}
		to.change(func() { to.hangs, to.fault = false, nil })
		allWhole(t, to, c)
	})
}

// TestLostObjectsAreUploadedAgain: the leader notices by itself, also in an idle cluster, and claims no age meanwhile.
func TestLostObjectsAreUploadedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		c.grow(0, 9000)
		b, _ := lead(t, c, to, 0)
		pieces := to.names(pieceDir)
		to.change(func() {
			delete(to.objects, pieces[0])
			to.objects[pieces[1]] = to.objects[pieces[1]][:5]
		})
		failing(to, "put")
		pass(c, 70, false)
		if s := b.Status(); s.Age >= 0 {
			t.Errorf("%+v", s)
		}
		failing(to, "")
		pass(c, 5, false)
		if allWhole(t, to, c); b.Status().Age != 0 {
			t.Errorf("%+v", b.Status())
		}
	})
}

// TestReplacedClusterSaysSo: a former generation that is cut off from its successor finds it in the bucket.
func TestReplacedClusterSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, to := newCluster(), newCluster(), newMemory()
		next.id = "c1-2-ab"
		add(t, &Transfer{From: next, To: to}, day)
		b, _ := lead(t, old, to, 0)
		pass(old, 100, true)
		if err := b.Status().Err; err == nil || !strings.HasPrefix(err.Error(), "cluster c1-2-ab has replaced") {
			t.Error(err)
		}
		if points := allWhole(t, to, old, next); len(points) != 12 {
			t.Errorf("%d points: it must go on writing, and delete none", len(points))
		}
	})
}

// A difference between clocks matters only for the restore points of a former leader.
func TestLeaderPrunes(t *testing.T) {
	for clockError, want := range map[time.Duration]int{0: 8, time.Minute: 12} {
		synctest.Test(t, func(t *testing.T) {
			c, to := newCluster(), newMemory()
			_, stop := lead(t, c, to, clockError)
			pass(c, 200, true)
			stop()
			lead(t, c, to, clockError)
			pass(c, 40, true)
			if points := allWhole(t, to, c); len(points) != want {
				t.Errorf("%d points are kept if clocks differ by %v", len(points), clockError)
			}
		})
	}
}

func TestLargeTablesStretchTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.slow = time.Second
		b, _ := lead(t, c, newMemory(), 0)
		if pass(c, 15, true); b.Status().Interval != 20*time.Second {
			t.Errorf("%+v", b.Status())
		}
	})
}

// TestUploadRestsForAFifthOfTheInterval: a small upload is spread out, and a large one is not late by more than that.
func TestUploadRestsForAFifthOfTheInterval(t *testing.T) {
	for size, want := range map[int]time.Duration{2 << 20: 59 * time.Millisecond, 8 << 20: 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c, to := newCluster(), objects.Folder(t.TempDir())
			c.segment = 1 << 30
			c.grow(0, size)
			b := NewContinuous(Config{From: c, Applied: c.applied, To: to, Interval: time.Second, Now: time.Now,
				Logger: hclog.NewNullLogger()})
			began := time.Now()
			must(t, b.lead().addPoint(t.Context()))
			if took := time.Since(began).Round(time.Millisecond); took != want || len(allWhole(t, to, c)) != 1 {
				t.Errorf("%d bytes took %v of simulated time, want %v and a whole point", size, took, want)
			}
		})
	}
}

func TestTheLeaderRestsAfterReadingItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCluster(), time.Now()
		c.segment = 1 << 30
		c.grow(0, 2<<20)
		must(t, NewContinuous(configOf(c, newMemory(), 0, day)).lead().addPoint(t.Context()))
		if took, want := time.Since(began), time.Second/32; took != want {
			t.Errorf("2 MiB took %v of simulated time, want %v", took, want)
		}
	})
}
