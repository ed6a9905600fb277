package leader

import (
	"net/netip"
	"strings"
	"testing"

	"raftmq/transport"
)

// TestRefusalsNameTheLeaderOfTheirGroup: a client outside is not sent to this group's leader for another group.
func TestRefusalsNameTheLeaderOfTheirGroup(t *testing.T) {
	raft := &fakeRaft{}
	raft.become(follows)
	own := New(Config{
		Raft:           raft,
		Leader:         func() (string, string) { return "a1", "a1.inside:1" },
		ExternalLeader: func() (string, netip.AddrPort) { return "a1.outside:1", netip.AddrPort{} },
	})
	b := NewBrokerGroups(BrokerGroupsConfig{
		Own:    "a",
		Router: own,
		Remote: NewRemote(own, LinkConfig{Leader: own.cfg.Leader, Spawn: own.Spawn}),
		Leader: func(group string) (string, string) {
			return map[string]string{"b": "b1"}[group], map[string]string{"b": "b1.inside:1"}[group]
		},
		Term: func(string) uint64 { return 1 },
	})
	for _, c := range []struct {
		group    string
		external bool
		want     string
	}{
		{"a", false, "node a1 at a1.inside:1"},
		{"a", true, "node a1 at a1.outside:1"},
		{"b", false, "node b1 at b1.inside:1"},
		{"b", true, "node b1 at b1.inside:1"},
		{"c", true, "No leader is known"},
	} {
		err := b.Router(c.group).Unavailable(transport.Responder{External: c.external})
		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	b.Stop()
	b.Wait()
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}
