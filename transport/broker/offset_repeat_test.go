package broker

import (
	"context"
	"sync/atomic"
	"testing"

	"raftmq/fsm/phrase"
	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// The follower's first try to commit offset 1 fails, and another client commits offset 2 meanwhile.
func TestAForwardedCommitTakesEffectAtMostOnce(t *testing.T) {
	const unavailable = remoting.ResponseServiceNotAvailable
	for name, first := range map[string]struct {
		resp    *remoting.Command
		err     error
		applied bool
	}{
		"leadership lost": {resp: &remoting.Command{Code: unavailable, Remark: phrase.LeadershipLost}, applied: true},
		"connection lost": {err: client.ErrConnClosed, applied: true},
		"no response":     {err: client.ErrNoAnswer, applied: true},
		"not the leader":  {resp: &remoting.Command{Code: unavailable}},
		"no connection":   {err: errTest},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				commit := func(c *conn, offset string) *remoting.Command {
					return c.call(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", "g", "topic", "T",
						"queueId", "0", "commitOffset", offset)
				}
				n := newNode(t)
				n.putTopic("T", 1)
				direct := n.dial()
				var tried atomic.Bool
				forward := func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
					if cmd.Code != remoting.RequestUpdateConsumerOffset || tried.Swap(true) {
						return direct.Invoke(ctx, cmd)
					}
					if first.applied {
						commit(direct, "1")
					}
					commit(direct, "2")
					return first.resp, first.err
				}
				follower := newNode(t, func(o *nodeOptions) {
					o.follower, o.config = true, func(c *testConfig) { c.Forward = forward }
				})
				follower.raft.Follow(1, testOther)

				resp := commit(follower.dial(), "1")
				stored, _ := n.tables.ConsumerOffset("g", "T", 0)
				unknown := resp.Code == unavailable && remoting.UnavailableOf(resp.Remark) == remoting.OutcomeUnknown
				if first.applied && (!unknown || stored != 2) || !first.applied && (resp.Code != 0 || stored != 1) {
					t.Errorf("the response is %d %q, and the offset is %d", resp.Code, resp.Remark, stored)
				}
			})
		})
	}
}
