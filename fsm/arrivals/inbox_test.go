package arrivals

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// drained drains an inbox, and lists the queues in which a filter of one tag selects something.
func drained(in *Inbox, tag int64, waiters int) (queues []string) {
	in.Drain(func(topic string, a *Arrival) {
		selects := false
		for range waiters {
			selects = a.Selects(func(code int64) bool { return code == tag })
		}
		if selects {
			queues = append(queues, fmt.Sprintf("%s/%d:%d", topic, a.QueueID, a.Next))
		}
	})
	return queues
}

func TestAnInboxMergesArrivalsAndMissesNoTag(t *testing.T) {
	in := NewInbox()
	for range 2 {
		in.Note([]byte("T"), 0, 1, 7)
		in.Note([]byte("T"), 1, 1, 8)
		in.Note([]byte("T"), 0, 2, 8)
		for i := range int64(maxTags + 1) {
			in.Note([]byte("U"), 0, i+1, maxTags+7-i)
		}
		<-in.Ready()
		if got := drained(in, 7, 1); !slices.Equal(got, []string{"T/0:2", "U/0:33"}) {
			t.Fatalf("the arrivals are %q", got)
		}
		if got := drained(in, 7, 1); got != nil {
			t.Fatalf("a second drain gives %q", got)
		}
	}
	topic := []byte("T")
	if n := testing.AllocsPerRun(10, func() {
		in.Note(topic, 0, 3, 7)
		in.Drain(func(string, *Arrival) {})
	}); n > 0 {
		t.Errorf("an arrival takes %v allocations", n)
	}
}

func TestATopicWithManyWaitersRestsAndHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := NewInbox()
		in.Note([]byte("crowded"), 0, 1, 7)
		drained(in, 7, 10_000)
		in.Note([]byte("crowded"), 0, 2, 7)
		in.Note([]byte("calm"), 0, 1, 7)
		<-in.Ready()
		if got := drained(in, 7, 1); !slices.Equal(got, []string{"calm/0:1"}) {
			t.Fatalf("the arrivals are %q", got)
		}
		began := time.Now()
		<-in.Ready()
		if got := drained(in, 7, 1); !slices.Equal(got, []string{"crowded/0:2"}) || time.Since(began) > maxRest {
			t.Fatalf("after %v the arrivals are %q", time.Since(began), got)
		}
	})
}

func TestAnInboxForgetsQuietTopicsAndLosesNoArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := NewInbox()
		for i := range 1000 {
			drained(in, 7, 1)
			in.Note(fmt.Append(nil, "T", i), 0, 1, 7)
			time.Sleep(forgetEvery / 10)
		}
		if len(in.topics) > 21 || in.queues != len(in.topics) {
			t.Errorf("the inbox remembers %d topics with %d queues", len(in.topics), in.queues)
		}
		for _, topic := range []string{"T0", "T1"} {
			time.Sleep(forgetEvery)
			in.Note([]byte(topic), 0, 2, 7)
		}
		if got := fmt.Sprint(drained(in, 7, 1)); got != "[T999/0:1 T0/0:2 T1/0:2]" {
			t.Errorf("the arrivals are %s", got)
		}
	})
}
