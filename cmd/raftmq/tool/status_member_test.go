package tool

import (
	"net"
	"strings"
	"testing"

	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
)

// Gossip lists a removed node for days: commands do not miss it, unless its address is given.
func TestRemovedNodeIsNotMissed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	silent := l.Addr().String()
	l.Close()
	const missed = "raftmq cluster remove n9"
	for _, tt := range []struct {
		gossip, suffrage string
		named            bool
		want             string // in the status, which then fails; "" when the node is not missed
	}{
		{"failed", "none", false, ""},
		{"left", "none", false, ""},
		{"failed", "none", true, "it is no longer a member; leave its address out of --name-servers"},
		{"failed", "voter", false, missed},
		{"failed", "nonvoter", false, missed},
		{"left", "voter", false, missed},
		{"alive", "none", false, missed}, // a new node that the leader has not added yet
	} {
		c := fakecluster.Start(t, 2)
		c.Others = []api.PeerStatus{{
			NodeID:     "n9",
			ClientAddr: silent,
			Gossip:     tt.gossip,
			Suffrage:   tt.suffrage,
		}}
		addrs := c.Nodes[0].Addr
		if tt.named {
			addrs += ";" + silent
		}
		out, _, err := runTool(t, "", "cluster", "status", "--name-servers", addrs)
		if (err != nil) != (tt.want != "") || !strings.Contains(out, tt.want) ||
			tt.want != missed && strings.Contains(out, missed) {
			t.Errorf("gossip %s, suffrage %s, named %t: %v\n%s", tt.gossip, tt.suffrage, tt.named, err, out)
		}
	}
}
