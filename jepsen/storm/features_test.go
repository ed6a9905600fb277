package storm

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

// slowGroup is a workload whose group gets a message every 10 s. After those that come, it gets the last one again.
type slowGroup struct {
	workload.Workload
	rec        *history.Recorder
	sent, come int
	closed     bool
}

func (w *slowGroup) AwaitDelivered(ctx context.Context) {
	for got := 0; got < w.sent && ctx.Err() == nil; time.Sleep(10 * time.Second) {
		got = min(got+1, w.come)
		w.rec.Add(history.Op{Kind: history.Receive, Outcome: history.OK, Group: "g", Value: strconv.Itoa(got)})
	}
}

func (w *slowGroup) Close() { w.closed = true }

func TestAGuestMayConsumeForLongerThanThePatience(t *testing.T) {
	for name, come := range map[string]int{"all messages come": 30, "one never comes": 29} {
		synctest.Test(t, func(t *testing.T) {
			rec, err := history.Create("")
			if err != nil {
				t.Fatal(err)
			}
			w := &slowGroup{rec: rec, sent: 30, come: come}
			trial := &trial{load: &load{}, guest: &guest{Workload: w, rec: rec}}
			err = trial.awaitConsumers(t.Context())
			if got := trial.guest.delivered(); err != nil || got != come || !w.closed {
				t.Errorf("%s: the wait ended after %d of %d messages, closed %v: %v", name, got, come, w.closed, err)
			}
		})
	}
}
