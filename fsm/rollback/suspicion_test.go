package rollback

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"raftmq/fsm/metadata"
)

func TestASuspicionMovesOnlyItsConsumer(t *testing.T) {
	w, odd := newWorld(t), connect("192.0.2.1")
	w.elect(true)
	w.end = 50
	w.expectRead(odd, 77, 10)
	w.pass(time.Second)

	neighbor := odd
	neighbor.Group = []byte("same-process")
	w.expectRead(neighbor, 40, 40)
	w.expectRead(connect("192.0.2.1"), 40, 40)
	if _, marked := w.Position(); marked {
		t.Error("the broker group is marked")
	}
	if got := w.Suspicions(); len(got) != 1 || got[0].Offset != 77 || got[0].End != 50 {
		t.Errorf("the suspicions are %+v", got)
	}
	w.expectRead(odd, 10, 10)
	w.expectRead(odd, 40, 40)
	w.pass(reportTime - time.Second)
	if got := w.Suspicions(); len(got) != 1 {
		t.Errorf("a day after the start, the suspicions are %+v", got)
	}
	w.pass(time.Millisecond)
	if got := w.Suspicions(); len(got) != 0 {
		t.Errorf("the suspicions of yesterday are %+v", got)
	}
}

func TestASuspectedOffsetStaysStaleWhenItsQueueGrows(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.elect(true)
	w.Commit(c, 50)
	w.end = 100
	if _, stale := w.Commit(c, 50); !stale {
		t.Error("the repeated commit skips new messages")
	}
	if _, stale := w.Commit(c, 20); stale {
		t.Error("a corrected commit is refused")
	}
	w.expectRead(c, 60, 10)
}

func TestWhichCommitsRaiseASuspicion(t *testing.T) {
	for name, c := range map[string]struct {
		first     bool
		after     time.Duration
		sender    Sender
		offset    int64
		suspected bool
	}{
		"beyond the end":   {true, time.Minute, AnyConsumer, 50, true},
		"at the end":       {true, time.Minute, AnyConsumer, 10, false},
		"of a tool":        {true, time.Minute, Tool, 50, false},
		"after a failover": {false, time.Minute, AnyConsumer, 50, false},
		"long after":       {true, 2 * ReturnTime, AnyConsumer, 50, false},
	} {
		w, consumer := newWorld(t), connect("")
		consumer.Sender = c.sender
		w.elect(c.first)
		w.pass(c.after)
		_, stale := w.Commit(consumer, c.offset)
		if reported := len(w.Suspicions()) > 0; stale != c.suspected || reported != c.suspected {
			t.Errorf("%s: stale is %t, and reported is %t", name, stale, reported)
		}
	}
}

func TestTheFirstSuspicionsOfTenConsumerGroupsAreReported(t *testing.T) {
	w := newWorld(t)
	w.elect(true)
	var want []Suspicion
	for i := range maxSuspicions + 1 {
		c := connect("")
		c.Group = fmt.Append(nil, "g", i)
		w.expectRead(c, 50, 10)
		w.expectRead(c, 60, 10)
		want = append(want, Suspicion{Group: string(c.Group), Topic: "t", Offset: 50, End: 10, Started: w.now})
	}
	if got := w.Suspicions(); !slices.Equal(got, want[:maxSuspicions]) {
		t.Errorf("the suspicions are %+v", got)
	}
}

func TestAProofOrAnOperatorEndsTheReportOfSuspicions(t *testing.T) {
	for name, end := range map[string]func(*world) error{
		"a proof":     func(w *world) error { return w.HistoryChecked(t.Context(), "p") },
		"an operator": func(w *world) error { return w.End(t.Context()) },
	} {
		w := newWorld(t)
		w.elect(true)
		w.expectRead(connect(""), 50, 10)
		w.must(end(w))
		if got := w.Suspicions(); len(got) > 0 {
			t.Errorf("after %s, the suspicions are %+v", name, got)
		}
	}
}

func TestAMoveUnderAnEndedMarkIsNoSuspicion(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.must(w.tables.PutKV(metadata.RollbackAt(5)))
	w.elect(true)
	w.end = 100
	w.expectRead(c, 40, 5)
	w.must(w.End(t.Context()))
	w.expectRead(c, 40, 40)
}

func TestAnOffsetIsBeyondTheEndOnlyAfterTheLeaderHasCaughtUp(t *testing.T) {
	for name, c := range map[string]struct {
		offset, endAfterWaiting int64
		leads, waits            bool
		want                    int64
	}{
		"within the queue":        {10, 10, true, false, 10},
		"committed meanwhile":     {50, 50, true, true, 50},
		"under a doubtful leader": {50, 10, false, true, 50},
		"never reached":           {50, 49, true, true, 10},
	} {
		t.Run(name, func(t *testing.T) {
			w, waited := newWorld(t), false
			w.elect(true)
			w.cfg.CatchUp = func() bool {
				w.end, waited = c.endAfterWaiting, true
				return c.leads
			}
			w.expectRead(connect(""), c.offset, c.want)
			if waited != c.waits {
				t.Errorf("the pull has waited: %t", waited)
			}
		})
	}
}
