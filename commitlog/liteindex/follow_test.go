package liteindex

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/dispatch"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
)

func TestEachLiteMessageArrivesAndNoNoteDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.sendMany("a", 2)
		r.note(record.LiteNote{Group: 1, Stream: 1, Offset: 1})
		synctest.Wait()
		wantEqual(t, "arrivals", r.arrived.Load(), 2)
	})
}

func TestAStartReadsOnlyWhatFollowsItsCheckpointAndVerifiesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for r.store.PublishedEnd() < segmentSize+1000 {
			r.sendMany("a", 10)
		}
		r.stop()
		r.check(r.store.Trim(segmentSize))
		from := r.store.PublishedEnd()
		r.sendMany("a", 2)
		old := r.store.PublishedEnd() - from
		r.arrived.Store(0)
		r.verified.Store(0)
		r.start()
		synctest.Wait()
		r.sendMany("a", 1)
		got := []int64{r.arrived.Load(), r.verified.Load(), r.warnings.Load()}
		wantEqual(t, "arrivals, verified bytes and warnings", got, []int64{3, old, 0})
		r.compare()
	})
}

func TestOnlyAnUnusableCheckpointCausesAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.sendMany("a", 1)
		wantEqual(t, "warnings without a checkpoint", r.warnings.Load(), 0)
		r.crash([]byte("damage"))
		r.compare()
		wantEqual(t, "warnings with a damaged checkpoint", r.warnings.Load(), 1)
	})
}

func TestALastingFailureCausesOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.unreadable.Store(true)
		r.send("a")
		time.Sleep(time.Second)
		wantEqual(t, "warnings", r.warnings.Load(), 1)
	})
}

func TestTheIndexWaitsForTheEndOfAnInstallationAndSkipsWhatItHasRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.sendMany("old", 1)
		to := r.To()
		r.replacing.Store(true)
		for r.store.PublishedEnd() < segmentSize+1000 {
			r.sendMany("a", 10)
		}
		r.check(r.store.Trim(segmentSize))
		time.Sleep(2500 * time.Millisecond)
		wantEqual(t, "the position during the installation", r.To(), to)
		r.replacing.Store(false)
		time.Sleep(time.Second)
		r.compare()
		got := []any{r.Failure(), r.Rebuilds(), r.warnings.Load()}
		wantEqual(t, "the failure, rebuilds and warnings", got, "[<nil> 0 0]")
	})
}

func TestAReadThatAnInstallationInterruptsIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.unreadable.Store(true)
		r.beforeRead.Store(new(func(int64) { r.replacing.Store(true) }))
		r.sendMany("a", 1)
		wantEqual(t, "reads and the failure", []any{r.reads.Load(), r.Failure()}, "[1 <nil>]")
	})
}

func TestAStopDoesNotWaitForTheRestOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.replacing.Store(true)
		r.sendMany("a", 1)
		r.replacing.Store(false)
		r.stop()
		wantEqual(t, "the position", r.To(), 0)
	})
}

func TestARebuildVerifiesTheLogAndFailsUntilItHasPassedTheContradiction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		synctest.Wait() // The first message is not old for this start.
		r.sendMany("a", 1)
		second := r.To()
		r.Index.mu.Lock()
		r.Index.t.chunks[1].rows[0].next++
		r.Index.mu.Unlock()
		r.beforeRead.Store(new(func(int64) { r.hiddenFrom.Store(second) }))
		r.sendMany("a", 1)
		got := []any{r.To(), r.verified.Load(), errors.Is(r.Failure(), errBroken)}
		wantEqual(t, "the position, verified bytes and the failure", got, []any{second, second, true})
		r.beforeRead.Store(nil)
		r.hiddenFrom.Store(0)
		time.Sleep(2 * time.Second)
		wantEqual(t, "the failure afterwards", r.Failure(), nil)
	})
}

func TestEachRiseOfAFloorAndEachDeletedConsumerGroupFreesMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var ends []int64
		for _, name := range []string{"a", "b", "c"} {
			r.sendMany(name, 1)
			ends = append(ends, r.store.PublishedEnd())
		}
		r.note(record.LiteNote{Group: 1, Stream: 3, Offset: 1})
		r.note(record.LiteNote{Group: 2, Stream: 3, Offset: 1})
		r.retired.Store(1)
		for i, end := range ends[:2] {
			r.purged.Store(end)
			time.Sleep(1200 * time.Millisecond)
			wantEqual(t, "streams", r.Count(), 2-i)
		}
		wantEqual(t, "the offsets", []int64{r.Get("T", 3, 1).Offset, r.Get("T", 3, 2).Offset}, "[0 1]")
	})
}

// quietLog never dispatches a record.
type quietLog struct {
	Store
	waits    atomic.Int64
	verified [][2]int64
}

func (*quietLog) SegmentSize() int64             { return segmentSize }
func (*quietLog) Replacing() bool                { return false }
func (*quietLog) DispatchedTo() int64            { return 0 }
func (l *quietLog) WaitDispatched(int64, func()) { l.waits.Add(1) }

func (*quietLog) ViewLog(int64, int) (mappedfile.View, error) { return mappedfile.View{}, nil }

func (l *quietLog) VerifyLog(from, to int64) error {
	l.verified = append(l.verified, [2]int64{from, to})
	return nil
}

func TestAFollowingIndexWritesCheckpointsAndWaitsOnceForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSaver(t, nil)
		log := &quietLog{Store: s.cfg.Store}
		s.cfg.Store = log
		x := New(s.cfg)
		ctx, stop := context.WithCancel(t.Context())
		go x.Follow(ctx, s.first)
		synctest.Wait()
		wantEqual(t, "the start without a checkpoint", x.To(), s.first)
		to := s.first + leastGrowth
		_ = builder{x}.Commit(to)
		time.Sleep(11 * time.Second)
		wantEqual(t, "the checkpoint and the waits", []int64{s.resumesAt(), log.waits.Load()}, []int64{to, 1})
		_ = builder{x}.Commit(to + 1)
		stop()
		synctest.Wait()
		wantEqual(t, "the checkpoint after the stop", s.resumesAt(), to+1)
	})
}

func TestOldBytesAndBytesFarFromTheEndAreVerifiedOnce(t *testing.T) {
	log := &quietLog{}
	f := follower{Index: New(Config{Store: log}), oldBelow: 1000}
	for _, c := range []struct {
		what string
		off  int64
		size int
		want [][2]int64
	}{
		{"old bytes", 0, 500, [][2]int64{{0, 500}}},
		{"the same bytes again", 100, 400, nil},
		{"the last old byte", 999, 10, [][2]int64{{999, 1009}}},
		{"fresh bytes", 1000, freshBytes, nil},
		{"bytes far from the end", 1000, freshBytes + 1, [][2]int64{{1000, 1000 + dispatch.DefaultBatchBytes}}},
	} {
		log.verified = nil
		_, err := f.View(c.off, c.size)
		wantEqual(t, c.what, []any{log.verified, err}, []any{c.want, nil})
	}
}
