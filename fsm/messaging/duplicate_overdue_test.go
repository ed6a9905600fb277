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
