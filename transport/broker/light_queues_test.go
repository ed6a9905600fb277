package broker

import (
	"strings"
	"testing"
	"time"

	"raftmq/transport/remoting"
)

func TestUseOfLightQueuesSucceedsAndIsReported(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	c := n.dial()
	warns := func(parts ...string) {
		t.Helper()
		got := n.svc.LightQueues.Warnings()
		if len(got) != len(parts) {
			t.Fatalf("the warnings are %q, want %q", got, parts)
		}
		for i, part := range parts {
			if !strings.Contains(got[i], part) {
				t.Errorf("%q lacks %q", got[i], part)
			}
		}
	}
	want(t, c.send("T", 0, "TAGS\x01a", []byte("plain")), 0)
	warns()
	want(t, c.send("T", 0, "INNER_MULTI_DISPATCH\x01%LMQ%a,%LMQ%b", []byte("light")), 0)
	want(t, c.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "%LMQ%a", 0, 0)...), 0)
	warns("most recently in T;", `"g" commits`)
	n.raft.Clock.Add(int64(25 * time.Hour))
	warns()
}
