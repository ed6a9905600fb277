package failover

import (
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/transport/leader"
)

const ownGroup = "peer-a"

// newMeasures returns the Measures of a leader whose cluster has the further broker groups y and z. Only z has a leader
// address.
func newMeasures(t *testing.T, cfg Config) *Measures {
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	cfg.Messaging, cfg.Tables, cfg.Leader = raft.Service(), raft.Tables, leader.New(leader.Config{Raft: raft})
	t.Cleanup(func() {
		cfg.Leader.Stop()
		cfg.Leader.Wait()
	})
	raft.Lead(1)
	for _, change := range []command.Change{
		command.Raise{Level: command.Newest},
		command.BrokerGroup{Name: ownGroup}, command.BrokerGroup{Name: "y"}, command.BrokerGroup{Name: "z"},
		command.ListingCopy{BrokerGroup: "y", Head: &command.ListingHead{}},
		command.ListingCopy{BrokerGroup: "z", Head: &command.ListingHead{LeaderAddress: "z.example:10911"}},
	} {
		if err := cfg.Messaging.Commit(t.Context(), change); err != nil {
			t.Fatal(err)
		}
	}
	return New(cfg)
}
