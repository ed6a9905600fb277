package jepsen

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

func TestQuickstartEndsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var progress atomic.Int64
		ctx, stop := whileProgressing(t.Context(), quickPatience, func() int { return int(progress.Load()) })
		defer stop()
		for range 10 {
			time.Sleep(quickPatience / 2)
			progress.Add(1)
		}
		if ctx.Err() != nil {
			t.Fatalf("a slow run ends: %v", context.Cause(ctx))
		}
		if <-ctx.Done(); !errors.Is(context.Cause(ctx), errStalled) {
			t.Errorf("a run that stands still ends with %v", context.Cause(ctx))
		}
	})
}

// trickle is a workload whose consumers get one message every 10 s, until the ones that come are used up.
type trickle struct {
	workload.Workload
	acked, come int
	delivered   atomic.Int64
}

func (w *trickle) Progress() (acked, delivered int) { return w.acked, int(w.delivered.Load()) }

func (w *trickle) AwaitDelivered(ctx context.Context) {
	for int(w.delivered.Load()) < w.acked && pause(ctx, 10*time.Second) == nil {
		if int(w.delivered.Load()) < w.come {
			w.delivered.Add(1)
		}
	}
}

func TestARunWaitsWhileItsConsumersGetMessages(t *testing.T) {
	for name, c := range map[string]struct {
		come, want int
		limit      time.Duration
	}{
		"slow consumers":         {come: 30, want: 30},
		"a message never comes":  {come: 29, want: 29},
		"the limit of the proof": {come: 30, want: 4, limit: 45 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &trickle{acked: 30, come: c.come}
			awaitConsumers(t.Context(), w, c.limit)
			if _, got := w.Progress(); got != c.want {
				t.Errorf("%s: the wait ended after %d messages, want %d", name, got, c.want)
			}
		})
	}
}

// longQueues is a workload with eight queues that take a minute each to read, and one that never answers.
type longQueues struct {
	workload.Workload
	rec *history.Recorder
}

func (w longQueues) Drain(ctx context.Context) {
	for queue := 0; queue < 8 && pause(ctx, time.Minute) == nil; queue++ {
		w.rec.Add(history.Op{Kind: history.Drained, Outcome: history.OK})
	}
	<-ctx.Done()
}

func TestARunReadsItsNodesWhileQueuesAreFinished(t *testing.T) {
	for limit, want := range map[time.Duration]int{0: 8, 90 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			rec, err := history.Create("")
			if err != nil {
				t.Fatal(err)
			}
			drain(t.Context(), longQueues{rec: rec}, rec, limit)
			if got := drainedQueues(rec); got != want {
				t.Errorf("with the limit %v, %d queues were read, want %d", limit, got, want)
			}
		})
	}
}
