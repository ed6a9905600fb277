package rollback

import (
	"testing"
	"time"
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
	w.pass(reportTime)
	if got := w.Suspicions(); len(got) != 0 {
		t.Errorf("the suspicions of yesterday are %+v", got)
	}
}

func TestASuspectedOffsetStaysStaleWhenItsQueueGrows(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.elect(true)
	w.Commit(c, 50)
	w.end = 100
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
