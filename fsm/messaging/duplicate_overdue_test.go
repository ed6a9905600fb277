package messaging_test

import (
	"fmt"
	"testing"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// A forwarded send can wait in the network until its repeat is stored and its time of delivery has passed.
func TestAnOverdueTryFindsItsTimerMessage(t *testing.T) {
	late := messaging.SendOptions{MayRepeat: messaging.RepeatToAnyQueue, ForwardedIn: 1}
	for name, options := range map[string]messaging.SendOptions{
		"a first try of an earlier term": late,
		"a node's repeat":                {Repeat: messaging.RepeatToAnyQueue},
	} {
		for _, topic := range []string{"T", "U"} {
			t.Run(name+" to "+topic, func(t *testing.T) {
				testkit.Bubble(t, func(t *testing.T) {
					n := newDedupNode(t, true)
					props := fmt.Sprint("UNIQ_KEY=k,TIMER_DELIVER_MS=", n.Now().Add(3*time.Second).UnixMilli())
					first := n.put(topic, props, "body")
					n.raft.Lead(2)
					n.raft.Clock.Add(int64(4 * time.Second))
					same, other := message(topic, props, "body"), retry(topic, props, "body")
					same.Options, other.Options = options, options
					n.sendsAs(same, first)
					n.sendsAs(other, nil)
					if got := string(other.Message.Topic); got != topic {
						t.Errorf("the overdue message of another request is stored in %s", got)
					}
				})
			})
		}
	}
}

// putOverdue stores a timer message in U, and lets its time pass under a new leader. It returns its properties.
func (n *node) putOverdue(more string) (first *messaging.Send, props string) {
	props = fmt.Sprint(more, "TIMER_DELIVER_MS=", n.Now().Add(3*time.Second).UnixMilli())
	first = n.put("U", props, "body")
	n.raft.Lead(2)
	n.raft.Clock.Add(int64(4 * time.Second))
	return first, props
}

func TestAnOverdueRepeatOfAGatewayNeedsNoKey(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		first, props := n.putOverdue("")
		u := n.UnansweredFrom(0)
		n.sendsAs(byGateway(&u, message("U", props, "body")), first)
		n.sendsAs(byGateway(&u, message("U", props, "body")), nil)
	})
}

func TestAnOverdueFirstTryOfThisTermIsANewMessage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		_, props := n.putOverdue("UNIQ_KEY=k,")
		forwarded := func(term uint64, body string) *messaging.Send {
			m := message("U", props, body)
			m.Options = messaging.SendOptions{MayRepeat: messaging.RepeatToQueue, ForwardedIn: term}
			return m
		}
		n.sendsAs(forwarded(2, "body"), nil)
		n.sendsAs(forwarded(1, "other"), nil)
		n.sendsAs(forwarded(2, "other"), nil)
	})
}

func TestOnlyTheLeaderAnswersAnOverdueRepeat(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		_, props := n.putOverdue("UNIQ_KEY=k,")
		n.raft.Follow(3, "n2")
		_, again := tries("U", props, messaging.RepeatToQueue)
		is(t, n.send(again), messaging.ErrNotLeader)
	})
}
