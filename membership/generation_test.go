package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/memberlist"
)

func generation(id, clusterID string) Tags {
	t := tags(id)
	t.ClusterID, t.Incarnation = clusterID, id+clusterID
	return t
}

func awaitRefusal(t *testing.T, m *Membership, nodeID string) {
	t.Helper()
	within(t, nodeID+" is refused", func() (bool, string) {
		return slices.ContainsFunc(m.Refused(), func(r Refused) bool { return r.NodeID == nodeID }), ""
	})
}

// Only a node with the cluster key can make another one end, also while plain gossip is accepted.
func TestSuccessorNeedsProof(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, acceptsPlain := range []bool{false, true} {
			with := func(key string) func(*Config) {
				return func(c *Config) {
					if withKeys(acceptsPlain, oldKey)(c); key != "" {
						c.Proofs = proofsOf(key)
					}
				}
			}
			old, _ := open(t, generation("n1", "c-2-a"), with("ours"))
			for _, test := range []struct {
				nodeID, clusterID, key string
				ends                   bool
			}{
				{"n2", "c-3-a", "", false},
				{"n3", "c-3-a", "theirs", false},
				{"n4", "c", "ours", false},
				{"n5", "c-2-b", "ours", false},
				{"n6", "d-3-a", "ours", false},
				{"n7", "c-3-a", "ours", true},
			} {
				other, _ := open(t, generation(test.nodeID, test.clusterID), with(test.key))
				other.KeepJoining([]string{addr(old)})
				awaitRefusal(t, old, test.nodeID)
				if m, met := old.Successor(); met != test.ends || met && m.NodeID != test.nodeID {
					t.Errorf("plain gossip %t, after %+v: successor %q", acceptsPlain, test, m.NodeID)
				}
			}
		}
	})
}

// Other broker groups still tell of a restored node's predecessor. The advice for that one would empty this node.
func TestPredecessorAtOwnAddressIsNotReported(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n1, _ := open(t, generation("n1", "c-2-a"))
		own := netip.MustParseAddrPort(addr(n1))
		meta, _ := encodeTags(generation("n1", "c"), false)
		for want, port := range []uint16{own.Port(), own.Port() + 1} {
			former := &memberlist.Node{Name: "n1", Addr: own.Addr().AsSlice(), Port: port, Meta: meta}
			err := (delegate{n1.table}).NotifyAlive(former)
			if elsewhere := port != own.Port(); (err != nil) != elsewhere || len(n1.Refused()) != want {
				t.Errorf("at port %d: %v, and the refused nodes are %+v", port, err, n1.Refused())
			}
		}
	})
}

// restartQuickly runs a node of a further broker group, and starts it again at the same address with another cluster id
// before any member suspects it. The home node still has its earlier tags then, with a higher number of memberlist.
func restartQuickly(t *testing.T, idBefore, idAfter string) (home, restarted *Membership) {
	t.Helper()
	home, _ = open(t, generation("n1", "h"))
	before, _ := open(t, furtherLeader("n2", idBefore))
	before.KeepJoining([]string{addr(home)})
	for term := uint64(2); term <= 5; term++ {
		if err := before.UpdateTags(func(node *Tags) { node.LeaderTerm = term }); err != nil {
			t.Fatal(err)
		}
		wantLeader(t, home, idBefore, term)
	}
	time.Sleep(2 * spreadTimeout) // Otherwise Close waits for the tags, and the home node notices that pause.
	if err := before.Close(); err != nil {
		t.Fatal(err)
	}
	restarted, _ = open(t, furtherLeader("n2", idAfter), func(c *Config) { c.BindAddr = addr(before) })
	restarted.KeepJoining([]string{addr(home)})
	return home, restarted
}

func wantLeader(t *testing.T, m *Membership, clusterID string, term uint64) {
	t.Helper()
	within(t, fmt.Sprintf("%s sees a leader of %s in term %d", m.nodeID, clusterID, term), func() (bool, string) {
		leader, _ := m.Leader("b")
		return leader.ClusterID == clusterID && leader.LeaderTerm == term, fmt.Sprintf("%+v", leader)
	})
}

// A script can recover a node within a second. The other broker groups must route to the new generation all the same.
func TestQuickRecoveryReachesOtherBrokerGroups(t *testing.T) {
	for _, idBefore := range []string{"c", "c-2-a"} {
		t.Run(idBefore, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				home, _ := restartQuickly(t, idBefore, "c-2-b")
				wantLeader(t, home, "c-2-b", 1)
			})
		})
	}
}

// A node that starts with the data folder of a replaced generation must end, and must not take the successor's place.
func TestQuickStartOfReplacedGeneration(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		home, replaced := restartQuickly(t, "c-2-a", "c")
		within(t, "it meets its successor", func() (bool, string) {
			_, met := replaced.Successor()
			return met, ""
		})
		time.Sleep(20 * beat)
		if seen, _ := home.Member("n2"); seen.ClusterID != "c-2-a" {
			t.Errorf("the home node has the tags %+v", seen.Tags)
		}
	})
}

// A node of a former generation often has the id of a present member.
func TestFormerNamesakeRemovesNoMember(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n1, _ := open(t, generation("n1", "c-2-a"))
		n2, _ := open(t, generation("n2", "c-2-a"))
		n2.KeepJoining([]string{addr(n1)})
		wantView(t, n1, "n1=alive n2=alive")
		meta, _ := encodeTags(generation("n2", "c"), false)
		if err := (delegate{n1.table}).NotifyAlive(&memberlist.Node{Name: "n2", Meta: meta}); err == nil {
			t.Error("it was admitted")
		}
		if got := view(n1); got != "n1=alive n2=alive" {
			t.Error(got)
		}
	})
}
