package replica

import (
	"testing"

	"raftmq/membership"
)

// TestPortOwner: a port of another node on this machine is left to it, even while it is down.
func TestPortOwner(t *testing.T) {
	member := func(id, client, raft, gossip string) membership.Member {
		return membership.Member{
			Tags:       membership.Tags{NodeID: id, ClientAddr: client, RaftAddr: raft},
			GossipAddr: gossip,
			State:      membership.Failed,
		}
	}
	nodes := []membership.Member{
		member("self", "10.0.0.1:9880", "10.0.0.1:9881", ""),
		member("beside", "10.0.0.1:9876", "", ""),
		member("apart", "10.0.0.1:7000", "n:8000", "10.0.0.1:8001"),
		member("elsewhere", "10.0.0.2:5000", "10.0.0.2:5001", "10.0.0.2:5002"),
		member("v6", "[::ffff:10.0.0.1]:6000", "", ""),
		member("unknown", "", "", ""),
		member("by-name", "n7:4000", "n7:4001", "10.0.0.1:4002"),
	}
	self := member("self", "10.0.0.1:9880", "", "10.0.0.1:9882")
	for port, want := range map[int]string{
		9874: "", 9876: "beside", 9878: "beside", 9879: "beside", 9880: "", 9881: "",
		7002: "apart", 8000: "apart", 8001: "apart", 8002: "", 5000: "", 5002: "", 6001: "v6", 4000: "by-name",
	} {
		if got := portOwner(self, port, nodes); got != want {
			t.Errorf("port %d is %q's, want %q", port, got, want)
		}
	}
}
