package broker

import (
	"testing"
	"time"

	"raftmq/membership/clients"
)

// TestMisuseWarning: the leader warns once an hour about a group whose consumers contradict each other.
func TestMisuseWarning(t *testing.T) {
	var log lineCounter
	n := newNode(t, func(o *nodeOptions) { o.config = func(c *testConfig) { c.Logger = log.logger() } })
	warned := map[string]time.Time{}
	pass := func(d time.Duration) {
		n.clock.Add(int64(d))
		for i, tag := range []string{"A", "B"} {
			n.groups.Heartbeat(clients.Heartbeat{
				Client: clients.Client{Conn: numberedConn(i + 1), ID: tag},
				Consumers: []clients.Consumer{{
					Group:         "g",
					Type:          clients.Passively,
					Subscriptions: []*clients.Subscription{{Topic: "T", SubString: tag}},
				}},
			})
		}
		n.broker.warnOfMisuse(warned)
	}
	warnings := func() int { return log.count("group=g") }
	pass(0)
	if warnings() != 0 {
		t.Errorf("%d warnings at the first heartbeat", warnings())
	}
	pass(time.Minute)
	pass(time.Minute)
	if warnings() != 1 {
		t.Errorf("%d warnings, want 1", warnings())
	}
	pass(misuseRepeat)
	if warnings() != 2 {
		t.Errorf("%d warnings an hour later, want 2", warnings())
	}
	n.raft.Follow(2, testOther)
	pass(2 * misuseRepeat)
	if warnings() != 2 {
		t.Errorf("%d warnings, the last by a follower", warnings())
	}
}
