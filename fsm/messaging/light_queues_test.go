package messaging_test

import (
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

const toLightQueue = "INNER_MULTI_DISPATCH=%LMQ%a"

func TestAUseOfLightQueuesIsReportedForADay(t *testing.T) {
	for name, c := range map[string]struct {
		use  func(*node)
		want string
	}{
		"a send":  {func(n *node) { n.put("T", toLightQueue, "body") }, "most recently in T;"},
		"a batch": {func(n *node) { n.sendsAs(batch("", "k\x02INNER_MULTI_DISPATCH\x01%LMQ%a"), nil) }, "in T;"},
		"a commit": {
			func(n *node) { n.Offsets.Commit([]byte("g"), []byte("%LMQ%a"), 0, 1, nil) },
			`consumer group "g" commits offsets`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newNode(t)
				c.use(n)
				n.raft.Clock.Store(int64(24*time.Hour - 1))
				if got := n.LightQueues.Warnings(); len(got) != 1 || !strings.Contains(got[0], c.want) {
					t.Fatalf("the warnings are %q, want one with %q", got, c.want)
				}
				n.raft.Clock.Add(1)
				equal(t, "the warnings after a day", len(n.LightQueues.Warnings()), 0)
			})
		})
	}
}

func TestOtherSendsAreNoUseOfLightQueues(t *testing.T) {
	n := newNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
	n.put("T", "", "ordinary")
	n.put("T", "INNER_MULTI_DISPATCH=,a=1", "for no queue")
	n.put("%RETRY%g", toLightQueue, "a retry")
	equal(t, "the warnings", len(n.LightQueues.Warnings()), 0)
}
