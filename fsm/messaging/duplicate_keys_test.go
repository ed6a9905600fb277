package messaging_test

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

func TestValueThatChangesBackIsStored(t *testing.T) {
	const key = "UNIQ_KEY=k"
	for name, sendOf := range map[string]func(value string) *messaging.Send{
		"body":     func(value string) *messaging.Send { return message("T", key, value) },
		"property": func(value string) *messaging.Send { return message("T", key+",TAGS="+value, "body") },
		"delayed":  func(value string) *messaging.Send { return message("T", key+",DELAY=5", value) },
		"half":     func(value string) *messaging.Send { return message("T", key+",TRAN_MSG=true,PGROUP=p", value) },
		"batch":    func(value string) *messaging.Send { return batch("", "UNIQ_KEY=j,TAGS="+value, key) },
	} {
		for _, indexed := range []bool{true, false} {
			t.Run(fmt.Sprint(name, "/indexed=", indexed), func(t *testing.T) {
				testkit.Bubble(t, func(t *testing.T) {
					n := newDedupNode(t, indexed)
					for _, value := range []string{"on", "off", "on", "off"} {
						first := sendOf(value)
						n.sendsAs(first, nil)
						time.Sleep(time.Second) // The key index catches up.
						n.sendsAs(sendOf(value), first)
					}
				})
			})
		}
	}
}

func TestValueThatChangesBackIsStoredWhileEarlierValuesAreProposed(t *testing.T) {
	values := []string{"on", "off", "on", "off"}
	for stored := range len(values) - 1 {
		testkit.Bubble(t, func(t *testing.T) {
			n := newDedupNode(t, true)
			done := make(chan error, len(values))
			for i, value := range values {
				synctest.Wait()
				n.raft.Paused.Store(i >= stored)
				m := message("T", "UNIQ_KEY=k", value)
				m.Done = func(err error) { done <- err }
				is(t, n.Send(m), nil)
			}
			n.raft.Paused.Store(false)
			for range values {
				is(t, <-done, nil)
			}
			if got := n.raft.Store.MaxOffset("T", 0); got != int64(len(values)) {
				t.Errorf("with %d sends stored before the others, the queue has %d messages", stored, got)
			}
		})
	}
}

func TestAnotherSendersUseOfTheKeyHidesNoFirstCopy(t *testing.T) {
	for _, indexed := range []bool{true, false} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newDedupNode(t, indexed)
			first, other := n.put("T", "UNIQ_KEY=k", "mine"), message("T", "UNIQ_KEY=k", "theirs")
			other.Message.BornHost = netip.MustParseAddrPort("10.0.0.8:4000")
			n.sendsAs(other, nil)
			time.Sleep(time.Second)
			n.sendsAs(retry("T", "UNIQ_KEY=k", "mine"), first)
		})
	}
}

func TestStoreTimeInTheFutureDoesNotLengthenTheWindow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		first := n.put("T", "UNIQ_KEY=k", "body")
		n.raft.Clock.Store(int64(-8 * time.Hour))
		n.sendsAs(retry("T", "UNIQ_KEY=k", "body"), first)
		later := retry("T", "UNIQ_KEY=k", "body")
		later.Message.BornTimestamp = first.Message.BornTimestamp + time.Hour.Milliseconds()
		n.sendsAs(later, nil)
	})
}
