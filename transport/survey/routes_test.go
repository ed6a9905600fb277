package survey

import (
	"strings"
	"syscall"
	"testing"

	"raftmq/transport/api"
)

func TestRoutesText(t *testing.T) {
	node := func(id string, s *api.StandbyStatus) Node {
		return Node{NodeID: id, Status: &Status{api.NodeStatus{NodeID: id, CaughtUp: true, Standby: s}}}
	}
	on, older := node("n1", &api.StandbyStatus{ByDefault: true}), node("n2", nil)
	if text := routesText([]Node{on, older, {NodeID: "n3"}}); text != "" {
		t.Errorf("beside an older and a silent node: %s", text)
	}
	text := routesText([]Node{on, node("n3", &api.StandbyStatus{Unreached: []string{"10.1.1.7", "10.1.1.9"}})})
	for _, want := range []string{"on at n1 and off at n3", "producers at 10.1.1.7, 10.1.1.9 send to the leader"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in %s", want, text)
		}
	}
}

func TestACrashGetsNoAdviceAboutAddresses(t *testing.T) {
	peers := []api.PeerStatus{{NodeID: "n2", ClientAddr: "h2:9876", Gossip: "alive"}}
	for name, c := range map[string]struct {
		cause       error
		unreachable []Unreachable
		advised     bool
	}{
		"crash":    {syscall.ECONNREFUSED, nil, false},
		"firewall": {syscall.ETIMEDOUT, nil, true},
		"NAT":      {syscall.ECONNREFUSED, []Unreachable{{Address: "h1:9876", Setting: clientSetting}}, true},
	} {
		text := routesText([]Node{
			{NodeID: "n1", Status: &Status{api.NodeStatus{NodeID: "n1", Peers: peers}}, Unreachable: c.unreachable},
			{NodeID: "n2", Address: "h2:9876", Cause: c.cause},
		})
		if strings.Contains(text, "n2: routes name") != c.advised {
			t.Errorf("%s: %q", name, text)
		}
	}
}
