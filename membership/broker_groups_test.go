package membership

import (
	"errors"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
)

func tableOf(own Tags) *table {
	own.NodeID, own.ClusterName = "own", "C"
	return newTable(Config{Tags: own}, hclog.NewNullLogger(), nil)
}

// TestWhoBelongsToTheCluster: groups have ids of their own, and meet if their home group is the same in any generation.
func TestWhoBelongsToTheCluster(t *testing.T) {
	a := Tags{BrokerGroup: "a", ClusterID: "1"}
	b := Tags{BrokerGroup: "b", ClusterID: "2", HomeGroup: "a", HomeID: "1"}
	for _, test := range []struct {
		name     string
		x, y     Tags
		admitted bool
	}{
		{"home and further group", a, b, true},
		{"a restored home group", Tags{BrokerGroup: "a", ClusterID: "1-2-x"}, b, true},
		{"two further groups", Tags{BrokerGroup: "c", ClusterID: "3", HomeGroup: "a", HomeID: "1"}, b, true},
		{"a group that has not joined yet", Tags{BrokerGroup: "c", HomeGroup: "a"}, a, true},
		{"another home group of that name", Tags{BrokerGroup: "a", ClusterID: "9"}, b, false},
		{"another home group", Tags{BrokerGroup: "c", HomeGroup: "x"}, a, false},
		{"a node that lacks the flag", Tags{BrokerGroup: "b"}, b, false},
		{"two generations of a group", Tags{BrokerGroup: "b", ClusterID: "2-2-x", HomeGroup: "a", HomeID: "1"}, b,
			false},
		{"two clusters of one name", Tags{BrokerGroup: "b", ClusterID: "2"}, a, false},
	} {
		for _, pair := range [][2]Tags{{test.x, test.y}, {test.y, test.x}} {
			pair[1].ClusterName = "C"
			if err := tableOf(pair[0]).checkLocked(Member{Tags: pair[1]}); (err == nil) != test.admitted {
				t.Errorf("%s: %v", test.name, err)
			}
		}
	}
}

func TestLeaderOfAnotherGroup(t *testing.T) {
	m := &Membership{table: tableOf(Tags{BrokerGroup: "a"})}
	for _, step := range []struct {
		node, id string
		term     uint64
		want     string
	}{
		{"b1", "2", 5, "b1"},
		{"b2", "2", 4, "b1"},     // late news
		{"b1", "2", 0, "b1"},     // the last one counts until another leads
		{"b2", "2", 6, "b2"},     // an election
		{"b3", "2-2-x", 2, "b3"}, // a restore
		{"b2", "2", 7, "b3"},     // the replaced generation still runs
	} {
		m.table.noteLeaderLocked(Tags{NodeID: step.node, BrokerGroup: "b", ClusterID: step.id, LeaderTerm: step.term})
		if got, _ := m.Leader("b"); got.NodeID != step.want {
			t.Fatalf("after %+v, %s leads", step, got.NodeID)
		}
	}
}

// Two nodes of a broker group were recovered, and the operator keeps the node that announced its leadership first. The
// tags of that node do not change, so nothing new is heard of it.
func TestLeaderOfTheKeptRecovery(t *testing.T) {
	for name, abandon := range map[string]func(*Membership) error{
		"it stops": (*Membership).Close,
		"it leaves": func(m *Membership) error {
			return errors.Join(m.Leave(time.Minute), m.Close())
		},
		"it starts with an empty folder": func(m *Membership) error {
			return m.UpdateTags(func(node *Tags) { node.ClusterID, node.LeaderTerm = "", 0 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				home, _ := open(t, generation("n1", "h"))
				var last *Membership
				for _, node := range []Tags{furtherLeader("n2", "c-2-a"), furtherLeader("n3", "c-2-b")} {
					last, _ = open(t, node)
					last.KeepJoining([]string{addr(home)})
					wantLeader(t, home, node.ClusterID, 1)
				}
				if err := abandon(last); err != nil {
					t.Fatal(err)
				}
				wantLeader(t, home, "c-2-a", 1)
			})
		})
	}
}

// An election in one of two recoveries must not send the clients to the other recovery, whose messages would be lost.
func TestElectionDoesNotLeadToTheRivalRecovery(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		home, _ := open(t, generation("n1", "h"))
		follower := furtherLeader("n3", "c-2-b")
		follower.LeaderTerm = 0
		var leader *Membership
		for _, node := range []Tags{furtherLeader("n2", "c-2-a"), follower, furtherLeader("n4", "c-2-b")} {
			leader, _ = open(t, node)
			leader.KeepJoining([]string{addr(home)})
			within(t, node.NodeID+" joins", func() (bool, string) {
				_, known := home.Member(node.NodeID)
				return known, view(home)
			})
		}
		if err := leader.UpdateTags(func(node *Tags) { node.LeaderTerm = 0 }); err != nil {
			t.Fatal(err)
		}
		within(t, "n4 steps down", func() (bool, string) {
			seen, _ := home.Member("n4")
			return seen.LeaderTerm == 0, ""
		})
		if got, _ := home.Leader("b"); got.NodeID != "n4" {
			t.Errorf("%s leads after n4 has stepped down", got.NodeID)
		}
		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		wantView(t, home, "n1=alive n2=alive n3=alive n4=failed")
		if got, _ := home.Leader("b"); got.NodeID != "n4" {
			t.Errorf("%s leads after n4 has failed", got.NodeID)
		}
	})
}

// A failed leader is not replaced by a node that leads only by its own outdated knowledge.
func TestOutdatedLeaderDoesNotReplaceAFailedLeader(t *testing.T) {
	for _, outdated := range []Tags{furtherLeader("n2", "c"), furtherLeader("n2", "c-2-a")} {
		testkit.Bubble(t, func(t *testing.T) {
			home, _ := open(t, generation("n1", "h"))
			former, _ := open(t, outdated)
			former.KeepJoining([]string{addr(home)})
			wantLeader(t, home, outdated.ClusterID, 1)
			newer := furtherLeader("n3", "c-2-a")
			newer.LeaderTerm = 2
			leader, _ := open(t, newer)
			leader.KeepJoining([]string{addr(home)})
			wantLeader(t, home, "c-2-a", 2)
			if err := leader.Close(); err != nil {
				t.Fatal(err)
			}
			wantView(t, home, "n1=alive n2=alive n3=failed")
			if got, _ := home.Leader("b"); got.NodeID != "n3" {
				t.Errorf("%s leads beside an outdated leader of %s", got.NodeID, outdated.ClusterID)
			}
		})
	}
}

// furtherLeader returns the tags of a node that leads the broker group b in its first term.
func furtherLeader(nodeID, clusterID string) Tags {
	node := generation(nodeID, clusterID)
	node.BrokerGroup, node.HomeGroup, node.HomeID, node.LeaderTerm = "b", "g", "h", 1
	return node
}
