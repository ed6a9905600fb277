package membership

import (
	"errors"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// The members keep sending gossip to a node that restarts quickly, so a packet can arrive before its first join. The
// test runs in simulated time, and ends before memberlist's first periodic exchange of states, which would hide a
// missing join.
func TestRestartedNodeJoinsAlthoughItHasHeardOfAMember(t *testing.T) {
	t.Parallel()
	for name, joinList := range map[string]func(member, self *Membership) []string{
		"the join list names a member":    func(member, _ *Membership) []string { return []string{addr(member)} },
		"the join list names only itself": func(_, self *Membership) []string { return []string{addr(self)} },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				const gossipTime = 4 * beat
				a, b, c := three(t)
				time.Sleep(gossipTime)
				address := addr(b)
				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
				wiped := tags("n2")
				wiped.Incarnation = "wiped"
				b, _ = open(t, wiped, func(c *Config) { c.BindAddr = address })
				if err := c.UpdateTags(func(tags *Tags) { tags.LeaderTerm = 2 }); err != nil {
					t.Fatal(err)
				}
				wantView(t, b, "n2=alive n3=alive")

				b.KeepJoining(joinList(a, b))
				time.Sleep(gossipTime)

				if got, want := view(b), "n1=alive n2=alive n3=alive"; got != want {
					t.Errorf("the restarted node sees %s, want %s", got, want)
				}
				for _, m := range []*Membership{a, c} {
					if got, _ := m.Member("n2"); got.Tags != wiped {
						t.Errorf("%s has the tags %+v, want %+v", m.nodeID, got.Tags, wiped)
					}
				}
			})
		})
	}
}

// alias returns another spelling of a node's gossip address.
func alias(m *Membership) string { return "[::ffff:" + strings.Replace(addr(m), ":", "]:", 1) }

func TestJoinLeavesOutTheOwnAddressAndEndsWithClose(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, _ := open(t, generation("n1", "live"))
		b, _ := open(t, generation("n2", "live"))
		if answered, err := a.Join([]string{addr(a)}); answered != 0 || err != nil {
			t.Errorf("the join of the own address has returned %d, %v", answered, err)
		}
		a.Close()
		if answered, err := a.Join([]string{addr(b)}); answered != 0 || !errors.Is(err, ErrClosed) {
			t.Errorf("the join of a closed node has returned %d, %v", answered, err)
		}
	})
}

func TestOwnResponseUnderAnotherNameIsNoJoin(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, _ := open(t, generation("n1", "live"))
		b, _ := open(t, generation("n2", "live"))
		for address, want := range map[string]bool{alias(a): false, addr(b): true} {
			answered, hasReachedMember, err := a.join([]string{address})
			if answered != 1 || hasReachedMember != want || err != nil {
				t.Errorf("join(%s) = %d, %t, %v; want 1, %t, nil", address, answered, hasReachedMember, err, want)
			}
		}
	})
}

// A restored drill may have the join list of production. Either cluster may have a new node, which has no cluster id.
func TestEmptyNodeDoesNotMergeTwoClusters(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		withEmptyNode := func(id, clusterID, emptyID string) (member, empty *Membership) {
			member, _ = open(t, generation(id, clusterID))
			empty, _ = open(t, tags(emptyID))
			if _, err := empty.Join([]string{addr(member)}); err != nil {
				t.Fatal(err)
			}
			wantView(t, member, id+"=alive "+emptyID+"=alive")
			return member, empty
		}
		production, added := withEmptyNode("n1", "production", "n2")
		drill, further := withEmptyNode("r1", "drill", "r2")

		if _, err := drill.Join([]string{addr(production)}); !errors.Is(err, ErrOtherCluster) {
			t.Errorf("the join: %v, want %v", err, ErrOtherCluster)
		}
		time.Sleep(2 * time.Minute) // The members exchange their states several times.

		const inProduction, inDrill = "n1=alive n2=alive", "r1=alive r2=alive"
		want := map[*Membership]string{production: inProduction, added: inProduction, drill: inDrill, further: inDrill}
		for m, members := range want {
			if got := view(m); got != members {
				t.Errorf("%s sees %s, want %s", m.nodeID, got, members)
			}
		}
	})
}

// A restored node may use no join list, and may start last. A node of its original has failed.
func TestEmptyNodesKeepLookingForANodeWithData(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		l := testkit.Listen(t) // a free port, for the node that comes later
		later := l.Addr().String()
		l.Close()
		b, _ := open(t, tags("n2"))
		c, _ := open(t, tags("n3"))
		original, _ := open(t, generation("n4", "original"))
		for _, m := range []*Membership{b, c} {
			m.KeepJoining([]string{later, addr(b), addr(c), addr(original)})
		}
		wantView(t, b, "n2=alive n3=alive n4=alive")
		wantView(t, c, "n2=alive n3=alive n4=alive")
		original.Close()
		wantView(t, b, "n2=alive n3=alive n4=failed")
		time.Sleep(time.Minute)

		restored, _ := open(t, generation("n1", "restored"), func(c *Config) { c.BindAddr = later })
		wantView(t, restored, "n1=alive n2=alive n3=alive")
	})
}
