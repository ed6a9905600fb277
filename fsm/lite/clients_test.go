package lite

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
)

func TestAllClientsTogetherHaveALimitOfWaitingReceives(t *testing.T) {
	cs := clients{all: map[Member]*client{}}
	for i := range pop.MaxWaitingTotal {
		if err := cs.join(memberOf("T", "g", fmt.Sprint(i%100))); err != nil {
			t.Fatalf("receive %d: %v", i, err)
		}
	}
	late := memberOf("T", "g", "late")
	if err := cs.join(late); !errors.Is(err, pop.ErrTooManyWaiting) {
		t.Errorf("a further receive: %v", err)
	}
	cs.leave(memberOf("T", "g", "0"))
	if err := cs.join(late); err != nil {
		t.Errorf("after the end of a receive: %v", err)
	}
}

func TestAClientIsSilentAfterThreeMinutesWithoutACallUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cs := clients{all: map[Member]*client{}}
		for _, calls := range []client{{}, {receives: 1}, {changes: 1}, {receives: 1, changes: 1}} {
			cs.update(memberOf("T", "g", fmt.Sprint(calls.receives, calls.changes)), func(c *client) {
				c.receives, c.changes = calls.receives, calls.changes
			})
		}
		time.Sleep(3 * time.Minute)
		cs.forgetSilent()
		if len(cs.all) != 4 {
			t.Errorf("%d of 4 clients are left at the limit", len(cs.all))
		}
		time.Sleep(time.Millisecond)
		cs.forgetSilent()
		if len(cs.all) != 3 || cs.all[memberOf("T", "g", "0 0")] != nil {
			t.Errorf("the clients are %v, want those with calls", cs.all)
		}
	})
}

func TestNoClientIsLimitedByDefaultWhileFewStreamsAreInFlight(t *testing.T) {
	leader := term{Service: New(Config{Tables: metadata.New(), Now: time.Now})}
	leader.clients.all = map[Member]*client{}
	if messages, crowded := leader.allowance(memberOf("T", "g", "x")); messages != pop.MaxMessages || crowded {
		t.Errorf("the client may get %d messages, and its streams are noted: %t", messages, crowded)
	}
}
