package messaging_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
)

func TestARetryCountsAsOwnUntilItCanBeRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const shared = "%RETRY%g_T"
		n, req := popNode(t), receiveOf("g")
		b := n.useBucket()
		n.change(command.GroupPut{Group: command.DefaultGroup("g_T")})
		req.Invisible = time.Second
		n.put("T", "", "a")
		n.receive(req, "a")
		time.Sleep(time.Minute)
		n.put(shared, "RETRY_TOPIC=U", "b")
		n.put(shared, "RETRY_TOPIC=U", "c")
		b.away.Store(true)
		n.wantTopicLag("g_T", shared, 3)
		b.away.Store(false)
		n.wantTopicLag("g_T", shared, 2)
		n.wantTopicLag("g", shared, 1)
	})
}
