package clustertool

import (
	"strconv"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/survey"
)

func TestNotReady(t *testing.T) {
	peers := []api.PeerStatus{{
		NodeID:   "n1",
		Suffrage: "voter",
	}, {NodeID: "n2", Suffrage: "voter"}, {NodeID: "n3", Suffrage: "nonvoter"}, {NodeID: "gone", Suffrage: "none"}}
	// well is a cluster in which all is well; tests change one thing.
	well := func() []survey.Node {
		var nodes []survey.Node
		for _, id := range []string{"n1", "n2", "n3"} {
			s := &survey.Status{NodeStatus: api.NodeStatus{
				NodeID:       id,
				LeaderID:     "n1",
				CaughtUp:     true,
				AppliedIndex: 1000,
				LogMax:       5 << 20,
				Peers:        []api.PeerStatus{{NodeID: id, Suffrage: "voter"}},
			}}
			nodes = append(nodes, survey.Node{Address: id + ":1", Status: s})
		}
		nodes[0].Status.Ready = true
		nodes[0].Status.Peers = append([]api.PeerStatus{}, peers...)
		nodes[0].Status.Peers[2].Suffrage = "voter"
		return nodes
	}
	for _, tt := range []struct {
		name   string
		change func(nodes []survey.Node)
		only   []string
		want   string
	}{
		{"well", func([]survey.Node) {}, nil, ""},
		{"no node answers", func(n []survey.Node) {
			for i := range n {
				n[i] = survey.Node{Address: "h" + strconv.Itoa(i), Error: "refused"}
			}
		}, nil, "no leader takes writes: no node answers at the addresses of --name-servers; " +
			"h0: no answer (refused): start the node, or name another address; " +
			"h1: no answer (refused): start the node, or name another address; " +
			"h2: no answer (refused): start the node, or name another address"},
		{"no leader", func(n []survey.Node) { n[0].Status.Ready = false }, nil,
			"no leader takes writes, though 3 of 3 voters answer: an election is under way, or they do not reach " +
				"each " +
				"other's Raft ports"},
		{"silent", func(n []survey.Node) { n[1].Status = nil }, nil, "n2 does not answer"},
		{"another leader", func(n []survey.Node) { n[1].Status.LeaderID = "n3" }, nil, "n2 does not follow n1"},
		{"not caught up", func(n []survey.Node) {
			n[1].Status.CaughtUp = false
			n[1].Status.LogMax = 1 << 20
		}, nil, "n2 is catching up (entry 1000 of 1000, 4.0 MiB of log to come)"},
		{"far behind", func(n []survey.Node) {
			n[1].Status.AppliedIndex = 900
		}, nil, "n2 is catching up (entry 900 of 1000, 0 B of log to come)"},
		{"a little behind", func(n []survey.Node) { n[1].Status.AppliedIndex = 950 }, nil, ""},
		{"no vote", func(n []survey.Node) { n[0].Status.Peers[2].Suffrage = "nonvoter" }, nil, "n3 has no vote yet"},
		{"the vote of a former incarnation", func(n []survey.Node) {
			n[2].Status.Peers[0].Suffrage = "none"
		}, nil, "n3 has no vote yet"},
		{"the leader responded before it replaced the former incarnation", func(n []survey.Node) {
			n[2].Status.Peers[0].Suffrage = "nonvoter"
		}, nil, "n3 has no vote yet"},
		{"sick", func(n []survey.Node) {
			n[2].Status.DiskProblem = "fsync takes long"
		}, nil, "n3 stands aside because of its disk"},
		{"two", func(n []survey.Node) {
			n[1].Status = nil
			n[2].Status = nil
		}, nil, "n2 does not answer, n3 does not answer"},
		{"not looked at", func(n []survey.Node) { n[1].Status = nil }, []string{"n3"}, ""},
		{"looked at", func(n []survey.Node) { n[1].Status = nil }, []string{"n2"}, "n2 does not answer"},
		{"no member", func([]survey.Node) {}, []string{"n3", "n4"}, "n4 is no member"},
	} {
		nodes := well()
		tt.change(nodes)
		if got := notReady(nodes, tt.only); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestAdviceComesOnlyIfAStartLasts(t *testing.T) {
	silent := []survey.Node{{Address: "h:1", Error: "it closed the connection"}}
	if line := progressLine(silent, "advice", startTime/2); line != "waiting for the nodes to start" {
		t.Errorf("at first: %s", line)
	}
	if line := progressLine(silent, "advice", startTime); line != "waiting: advice" {
		t.Errorf("later: %s", line)
	}
}
