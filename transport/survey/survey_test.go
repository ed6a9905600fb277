package survey

import (
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

func TestClockText(t *testing.T) {
	for _, tc := range []struct {
		name  string
		ahead []int64 // of n2, n3, …, as n1 has measured them
		want  string
	}{
		{"alone", nil, ""},
		{"alike", []int64{-900, 900}, ""},
		{"one behind", []int64{-600_000, 3}, "compared with n1, n2 is 10m0s behind;"},
		{"the answering one ahead", []int64{-3_600_010, -3_600_000}, "compared with n2, n1 is 1h0m0s ahead;"},
		{"two nodes", []int64{1500}, "compared with n1, n2 is 1.5s ahead;"},
		{"all differ", []int64{5000, -5000}, "compared with n1, n2 is 5s ahead, n3 is 5s behind;"},
	} {
		s := api.NodeStatus{NodeID: "n1", Peers: []api.PeerStatus{{NodeID: "n1", Gossip: "alive"}}}
		for i, ms := range tc.ahead {
			s.Peers = append(s.Peers, api.PeerStatus{
				NodeID:           "n" + string(rune('2'+i)),
				Gossip:           "alive",
				ClockAheadMillis: ms,
			})
		}
		s.Peers = append(s.Peers, api.PeerStatus{NodeID: "n9", Gossip: "failed", ClockAheadMillis: 1e9})
		got := clockText(&Status{s})
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}

// A node without a configuration does not know who is a member: it must not hide those that are down.
func TestGoneNeedsAConfiguration(t *testing.T) {
	failed := api.PeerStatus{NodeID: "n1", Gossip: "failed", Suffrage: "none"}
	s := &Status{api.NodeStatus{Peers: []api.PeerStatus{failed, {NodeID: "n2", Suffrage: "none"}}}}
	if s.gone(failed) {
		t.Error("a failed node is called gone by one that knows no members")
	}
	s.Peers[1].Suffrage = "voter"
	if !s.gone(failed) {
		t.Error("a removed node is not called gone")
	}
}

// There is nothing to upgrade before a node is in a cluster.
func TestNoUpgradeWithoutACluster(t *testing.T) {
	s := &Status{api.NodeStatus{
		NodeID:       "n1",
		Level:        3,
		ClusterLevel: 1,
		Peers:        []api.PeerStatus{{NodeID: "n1", Gossip: "alive", Suffrage: "none"}},
	}}
	if text := differences([]Node{{Status: s}}); text != "" {
		t.Errorf("a node that waits for a cluster: %s", text)
	}
	s.Peers[0].Suffrage = "voter"
	if text := differences([]Node{{Status: s}}); !strings.Contains(text, "raftmq cluster upgrade") {
		t.Errorf("a cluster that can be upgraded: %q", text)
	}
}

func TestWhyNoLeader(t *testing.T) {
	peers := []api.PeerStatus{{
		NodeID:   "n1",
		Suffrage: "voter",
	}, {NodeID: "n2", Suffrage: "voter"}, {NodeID: "n3", Suffrage: "voter"}, {NodeID: "n4", Suffrage: "nonvoter"}}
	answer := func(id string) Node {
		return Node{Address: id, Status: &Status{api.NodeStatus{NodeID: id, Peers: peers}}}
	}
	for _, tt := range []struct {
		nodes []Node
		want  string
	}{
		{[]Node{{Address: "n1", Error: "refused"}}, ": no node answers"},
		{[]Node{answer("n1"), answer("n4")},
			": 1 of 3 voters answer, and a majority is needed: start the others"},
		{[]Node{answer("n1"), answer("n3")}, ", though 2 of 3 voters answer: an election"},
		{[]Node{{Status: &Status{}}}, ""},
	} {
		if got := whyNoLeader(tt.nodes, FirstAnswer(tt.nodes)); !strings.HasPrefix(got, tt.want) ||
			tt.want == "" && got != "" {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestDrained(t *testing.T) {
	const ask = 30 * time.Second
	for _, tt := range []struct {
		s    api.DrainStatus
		want bool
		says string
	}{
		{api.DrainStatus{LedMillis: -1, ForwardedMillis: -1}, true, "has not led"},
		{api.DrainStatus{LedMillis: 0, Leading: true, ForwardedMillis: -1}, false, "led until 0s ago"},
		{api.DrainStatus{LedMillis: 31_000, ForwardedMillis: -1}, false, "led until 31s ago"},
		{api.DrainStatus{LedMillis: 34_000, ForwardedMillis: 10, ForwardedWrites: 7}, true, "forwarded 7 writes"},
		{api.DrainStatus{
			LedMillis:      -1,
			DrainingMillis: 33_000,
			StandbyClients: 2,
		}, false, "2 producers know its standby port"},
		{api.DrainStatus{LedMillis: -1, DrainingMillis: 34_000, StandbyClients: 2}, true, "2 producers"},
	} {
		if got := Drained(tt.s, ask); got != tt.want || !strings.Contains(DescribeDrain(tt.s), tt.says) {
			t.Errorf("%+v: %v, %s", tt.s, got, DescribeDrain(tt.s))
		}
	}
}

func TestARefusedUserIsNotToldOfAnOutage(t *testing.T) {
	refused := &client.ResponseError{Code: remoting.ResponseNoPermission}
	if got := NoLeaderText([]Node{{Address: "n1", Cause: refused}}); !strings.Contains(got, "to this user") {
		t.Error(got)
	}
}
