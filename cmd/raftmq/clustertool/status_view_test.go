package clustertool

import (
	"bytes"
	"strings"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/survey"
)

// TestStatusIsReadable: with figures as large as they get and ordinary names no line of the tables
// is wider than a terminal of 120 columns.
func TestStatusIsReadable(t *testing.T) {
	var nodes []survey.Node
	var peers []api.PeerStatus
	for _, id := range []string{"node1", "node2", "node3", "node4"} {
		peers = append(peers, api.PeerStatus{
			NodeID:     id,
			ClientAddr: "10.20.30.4" + id[4:] + ":9876",
			Suffrage:   "voter",
		})
	}
	peers[2].Suffrage = "nonvoter"
	for i, id := range []string{"node1", "node2", "node3"} {
		s := &survey.Status{NodeStatus: api.NodeStatus{
			NodeID:            id,
			Version:           "10.20.30",
			Role:              "follower",
			Term:              1234567,
			LeaderID:          "node1",
			AppliedIndex:      1234567890 - uint64(i)*1000,
			LastContactMillis: 12345,
			LogMin:            123456789012 * 10,
			LogMax:            1234567890123 + int64(2-i)<<30,
			FlushedTo:         1234567890123,
			Queues:            12345,
			DiskRatio:         0.87,
			DiskTotal:         123 << 40,
			UptimeSeconds:     12345678,
			Mode:              api.ModeDurable,
			CaughtUp:          true,
			Level:             3,
			ClusterLevel:      2,
			Peers:             peers,
		}}
		nodes = append(nodes, survey.Node{Address: "10.20.30.4" + id[4:] + ":9876", Status: s})
	}
	nodes[0].Status.Role, nodes[0].Status.Ready = "leader", true
	nodes[2].Status.Mode = api.ModeUnsafe
	nodes[2].Status.CatchUp = &api.CatchUpStatus{
		State:          "fetching",
		Leader:         "node1",
		To:             100 << 30,
		At:             99 << 30,
		BytesPerSecond: 100 << 20,
	}
	nodes[1].Status.Drain = &api.DrainStatus{LedMillis: 5000, ForwardedWrites: 3}
	nodes = append(nodes, survey.Node{Address: "10.20.30.44:9876", Error: "connection refused"})
	survey.Compare(nodes)
	var b bytes.Buffer
	if err := writeStatus(&b, nodes); err != nil {
		t.Fatal(err)
	}
	tables, remarks, _ := strings.Cut(b.String(), "\n\ncluster ")
	for line := range strings.Lines(tables) {
		if len(line) > 121 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	for _, want := range []string{"1000 (1.0 GiB)", "follower, no vote", "follower, draining", "UNSAFE",
		"87% of 123.0 TiB", "node4  no answer"} {
		if !strings.Contains(tables, want) {
			t.Errorf("the tables lack %q:\n%s", want, tables)
		}
	}
	if strings.Count(tables, "node4") != 1 {
		t.Errorf("the table of the stores has a node that does not answer:\n%s", tables)
	}
	for _, want := range []string{"node4: no answer at 10.20.30.44:9876 (connection refused): start it",
		"raftmq cluster remove node4", "what SEND_OK means depends on which node leads",
		"node2: is being drained: it led until 5s ago, and has forwarded 3 writes, the last 0s ago; clients may " +
			"still send to it, so wait before you stop it, or end that",
		"node3: is far behind and is fetching messages from node1: 99.0 GiB of 100.0 GiB (99.0 %), 100.0 MiB/s, 10s " +
			"left"} {
		if !strings.Contains(remarks, want) {
			t.Errorf("the remarks lack %q:\n%s", want, remarks)
		}
	}
	if strings.Contains(remarks, "raftmq cluster upgrade") {
		t.Error("an upgrade is offered while a node is down")
	}
	b.Reset()
	nodes[1].Status.Drain.LedMillis = 34_000
	if err := writeStatus(&b, nodes[:3]); err != nil ||
		!strings.Contains(b.String(), "the last 0s ago; stop it, or end that") ||
		!strings.Contains(b.String(),
			"all nodes can apply feature level 3, the cluster uses 2: raftmq cluster upgrade") {
		t.Errorf("%v\n%s", err, b.String())
	}
}

// A node that is reached under two addresses is one node, and one that is no RaftMQ is reported as such.
func TestStatusOddities(t *testing.T) {
	s := &survey.Status{}
	s.NodeID, s.BrokerGroupID = "n1", "c"
	if got := survey.Sort([]survey.Node{{
		Address: "b",
		Status:  s,
	}, {
		Address: "x",
		Error:   "e",
	}, {Address: "a", Status: s}}); len(got) != 2 || got[0].Address != "b" || got[1].Address != "x" {
		t.Errorf("%+v", got)
	}
	var b bytes.Buffer
	for _, test := range []struct{ got, want string }{
		{diskText(&survey.Status{
			NodeStatus: api.NodeStatus{DiskFree: 256 << 20, DiskTotal: 1 << 30, DiskRatio: 0.76},
		}), "76% of 1.0 GiB"},
		{diskText(&survey.Status{NodeStatus: api.NodeStatus{DiskTotal: 1 << 30, DiskRatio: -1}}), "-"},
		{diskText(&survey.Status{NodeStatus: api.NodeStatus{DiskTotal: 1, DiskProblem: "x"}}), "SICK"},
		{contactText(&survey.Status{NodeStatus: api.NodeStatus{LastContactMillis: 1234}}), "1.23s"},
		{contactText(&survey.Status{NodeStatus: api.NodeStatus{LastContactMillis: -1}}), "never"},
		{api.FormatBytes(1536), "1.5 KiB"}, {api.FormatBytes(3 << 40), "3.0 TiB"},
	} {
		if test.got != test.want {
			t.Errorf("%q, want %q", test.got, test.want)
		}
	}
	s.Role, s.Problem = "leader", "the disk is slow"
	if err := writeStatus(&b, []survey.Node{{
		Address: "a",
		Status:  s,
	}}); err != nil || !strings.Contains(b.String(), "leader, not ready") ||
		!strings.Contains(b.String(), "n1: the disk is slow\n") {
		t.Errorf("%q, %v", b.String(), err)
	}
}

// A node that is refused is named once, though several nodes refuse it.
func TestRefusedText(t *testing.T) {
	refused := []api.RefusedNode{{NodeID: "n2", GossipAddr: "10.0.0.9:9878", Reason: "node id in use"}}
	var nodes []survey.Node
	for _, id := range []string{"n1", "n2"} {
		nodes = append(nodes, survey.Node{Status: &survey.Status{NodeStatus: api.NodeStatus{
			NodeID:  id,
			Ready:   id == "n1",
			Refused: refused,
			Peers:   []api.PeerStatus{{NodeID: "n1", Suffrage: "voter"}, {NodeID: "n2", Suffrage: "voter"}},
		}}})
	}
	var b bytes.Buffer
	if err := writeRemarks(&b, nodes); err != nil {
		t.Fatal(err)
	}
	if got := b.String(); strings.Count(got, "n2 at 10.0.0.9:9878 is not let in: node id in use\n") != 1 ||
		strings.Contains(got, "nothing is known to be wrong") {
		t.Error(got)
	}
}
