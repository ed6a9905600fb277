package membership

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// restoredCopy has the ids of the copy's members.
type restoredCopy []string

func (restoredCopy) IsCopy() bool               { return true }
func (c restoredCopy) HasMember(node Tags) bool { return slices.Contains(c, node.NodeID) }

// ListedID responds for a cluster without further broker groups.
func (restoredCopy) ListedID(context.Context, Tags, string) (string, error) { return "", nil }

func asCopy(members ...string) func(*Config) {
	return func(c *Config) { c.Copy = restoredCopy(members) }
}

func furtherGroup(id string) Tags {
	t := generation(id, "further")
	t.BrokerGroup, t.HomeGroup = "b", "g"
	return t
}

// silentAddress accepts connections and never responds.
func silentAddress(t *testing.T) string {
	l := testkit.Listen(t)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go io.Copy(io.Discard, conn)
		}
	}()
	return l.Addr().String()
}

func refusedFor(m *Membership, reason error) bool {
	return slices.ContainsFunc(m.Refused(), func(r Refused) bool { return errors.Is(r.Reason, reason) })
}

// The copy n1 has the join list, and the first node of the list must know it or not.
func TestWhomACopyJoins(t *testing.T) {
	t.Parallel()
	otherName := generation("n3", "other")
	otherName.ClusterName = "Other"
	admitted := furtherGroup("n2")
	admitted.HomeID = "copy"
	for name, tc := range map[string]struct {
		list    []Tags
		members []string
		refused error
	}{
		"its own member":                 {list: []Tags{generation("n2", "copy"), generation("n3", "live")}},
		"a restored further group":       {list: []Tags{furtherGroup("n2")}},
		"its own further group":          {list: []Tags{admitted, generation("n3", "live")}},
		"an empty node":                  {list: []Tags{tags("n2")}},
		"the same beside another name":   {list: []Tags{tags("n2"), otherName}},
		"its wiped member":               {list: []Tags{tags("n2"), generation("n3", "live")}, members: []string{"n2"}},
		"an empty node of production":    {list: []Tags{tags("n2"), generation("n3", "live")}, refused: ErrTwoClusters},
		"a node of production with data": {list: []Tags{generation("n2", "live")}, refused: ErrOtherCluster},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				var nodes []*Membership
				var addrs []string
				for _, tags := range tc.list {
					m, _ := open(t, tags)
					nodes, addrs = append(nodes, m), append(addrs, addr(m))
				}
				restored, _ := open(t, generation("n1", "copy"), asCopy(tc.members...))
				restored.KeepJoining(addrs)
				if tc.refused == nil {
					wantView(t, nodes[0], "n1=alive n2=alive")
					return
				}
				time.Sleep(time.Minute)
				// The search for a broker group tries one address at a time.
				_, err := restored.Join(addrs[:1])
				if !errors.Is(err, tc.refused) || !refusedFor(restored, tc.refused) {
					t.Errorf("Join returns %v, and the refusals are %+v", err, restored.Refused())
				}
				if view(restored) != "n1=alive" || view(nodes[0]) != "n2=alive" || len(nodes[0].Refused()) > 0 {
					t.Errorf("the copy sees %s, and n2 sees %s and refuses %+v", view(restored), view(nodes[0]),
						nodes[0].Refused())
				}
			})
		})
	}
}

func TestCopyMeetsAnotherGenerationOfItself(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		former, _ := open(t, generation("n2", "copy"))
		recovered, _ := open(t, generation("n1", "copy-2-aa"), asCopy())
		production, _ := open(t, generation("n3", "live"))
		recovered.KeepJoining([]string{addr(former), addr(production)})
		testkit.Eventually(t, "the former member finds its successor", func() bool {
			_, met := former.Successor()
			return met
		})
	})
}

func TestEmptyNodeJoinsNeitherOfTwoClusters(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		production, _ := open(t, generation("n1", "live"))
		drill, _ := open(t, generation("n2", "copy"), asCopy())
		empty, _ := open(t, tags("n3"))
		empty.KeepJoining([]string{addr(drill), addr(production)})
		time.Sleep(time.Minute)
		if got := view(production) + " " + view(drill) + " " + view(empty); got != "n1=alive n2=alive n3=alive" {
			t.Fatalf("the nodes have met: %s", got)
		}
		if !refusedFor(empty, ErrTwoClusters) {
			t.Errorf("the refusals are %+v", empty.Refused())
		}

		drill.Close()
		wantView(t, production, "n1=alive n3=alive")
	})
}

// The nodes of two generations, and a cluster with another name, leave no doubt about the cluster.
func TestEmptyNodeJoinsTheOnlyClusterWithItsName(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		otherName := generation("n4", "other")
		otherName.ClusterName = "Other"
		other, _ := open(t, otherName)
		former, _ := open(t, generation("n2", "live"))
		recovered, _ := open(t, generation("n1", "live-2-aa"))
		empty, _ := open(t, tags("n3"))
		empty.KeepJoining([]string{addr(other), addr(former), addr(recovered)})
		wantView(t, recovered, "n1=alive n3=alive")
	})
}

// Until it has joined a home group, a restored further broker group passes the checks of every cluster.
func TestRestoredFurtherGroupJoinsNeitherOfTwoClusters(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		production, _ := open(t, homeLeader("n1", "live"))
		drill, _ := open(t, homeLeader("n2", "copy"), asCopy())
		further, _ := open(t, furtherGroup("n3"), asCopy())
		further.KeepJoining([]string{addr(production), addr(drill)})
		time.Sleep(time.Minute)
		if view(further) != "n3=alive" || view(production) != "n1=alive" || !refusedFor(further, ErrTwoClusters) {
			t.Fatalf("the further group sees %s and refuses %+v", view(further), further.Refused())
		}
		production.Close()
		wantView(t, drill, "n2=alive n3=alive")
	})
}

// The third node has found the cluster, but waits for a silent address. The other new nodes name only the third node.
func TestNoBootstrapWhileANodeWaitsToJoin(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		production, _ := open(t, generation("n1", "live"))
		third, _ := open(t, tags("n3"))
		third.KeepJoining([]string{addr(production), silentAddress(t)})
		second, _ := open(t, tags("n2"))
		fourth, _ := open(t, tags("n4"))
		time.Sleep(time.Second)
		second.KeepJoining([]string{addr(third)})
		fourth.KeepJoining([]string{addr(third)})
		wantView(t, second, "n2=alive n3=alive n4=alive")
		if decision, reason := Bootstrap(second.Self().Tags, second.Members(), 3); decision != Wait {
			t.Errorf("%v: %s", decision, reason)
		}
		wantView(t, production, "n1=alive n2=alive n3=alive n4=alive")
	})
}

// The restored node stops while the empty node waits for a silent address, so gossip never learns of its data.
func TestNoBootstrapWhileTheSightedDataIsDown(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		empty, _ := open(t, tags("n1"), func(c *Config) { c.Tags.BootstrapExpect = 1 })
		beforeRestore, _ := open(t, tags("n9"))
		if _, err := beforeRestore.Join([]string{addr(empty)}); err != nil {
			t.Fatal(err)
		}
		wantView(t, empty, "n1=alive n9=alive")
		beforeRestore.Close()
		time.Sleep(time.Minute)
		restored, _ := open(t, generation("n9", "live"))
		address := addr(restored)
		empty.KeepJoining([]string{address, silentAddress(t)})
		time.Sleep(time.Second)
		restored.Close()
		// Behind a shared host name, other empty nodes go on responding at that address.
		other, _ := open(t, tags("n2"), func(c *Config) { c.BindAddr, c.Tags.BootstrapExpect = address, 1 })
		time.Sleep(time.Minute)
		other.Close()
		if decision, reason := Bootstrap(empty.Self().Tags, empty.Members(), 1); decision != Wait {
			t.Errorf("%v: %s", decision, reason)
		}
		restored, _ = open(t, generation("n9", "live"), func(c *Config) { c.BindAddr = address })
		testkit.Eventually(t, "the empty node joins the restored node", func() bool {
			_, isKnown := restored.Member("n1")
			return isKnown
		})
	})
}

// The restored node has production's list, which also names a wiped node of production that has not joined yet.
func TestRestoredFurtherGroupStaysOutOfAClusterWithItsBrokerName(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		live, wiped, added := furtherGroup("n4"), furtherGroup("n6"), furtherGroup("n8")
		live.ClusterID, live.HomeID, wiped.ClusterID, added.ClusterID = "original", "live", "", ""
		home, _ := open(t, homeLeader("n1", "live"))
		original, _ := open(t, live)
		original.KeepJoining([]string{addr(home)})
		wantView(t, home, "n1=alive n4=alive")
		emptyOfProduction, _ := open(t, wiped)
		restored, _ := open(t, furtherGroup("n9"), asCopyThatHears("original", nil))
		emptyOfDrill, _ := open(t, added)
		emptyOfDrill.KeepJoining([]string{addr(restored)})
		wantView(t, restored, "n8=alive n9=alive")

		restored.KeepJoining([]string{addr(emptyOfProduction), addr(home)})
		if _, err := restored.Join([]string{addr(home)}); !errors.Is(err, ErrBrokerNameTaken) {
			t.Errorf("the join has returned %v", err)
		}
		if _, err := restored.Join([]string{addr(emptyOfProduction)}); !errors.Is(err, ErrTwoClusters) {
			t.Errorf("the join of the wiped node has returned %v", err)
		}
		time.Sleep(time.Minute)
		if view(home) != "n1=alive n4=alive" || view(restored) != "n8=alive n9=alive" {
			t.Errorf("production sees %s, and the restored node sees %s", view(home), view(restored))
		}
	})
}

// Production's home group is down, and its further broker group has an empty node.
func TestRestoredFurtherGroupLeavesItsOriginalAlone(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		live, wiped := furtherGroup("n4"), furtherGroup("n6")
		live.ClusterID, live.HomeID, wiped.ClusterID = "original", "live", ""
		original, _ := open(t, live)
		empty, _ := open(t, wiped)
		empty.KeepJoining([]string{addr(original)})
		wantView(t, empty, "n4=alive n6=alive")
		restored, _ := open(t, furtherGroup("n9"), asCopy())
		restored.KeepJoining([]string{addr(original), addr(empty)})
		time.Sleep(time.Minute)
		if view(restored) != "n9=alive" || view(empty) != "n4=alive n6=alive" {
			t.Errorf("the restored node sees %s, and the empty node sees %s", view(restored), view(empty))
		}
	})
}

// New hosts have the settings of production, with its node ids.
func TestNoBootstrapBesideNodesWithTheSameIDs(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var list []string
		var empty []*Membership
		for _, id := range []string{"n1", "n2", "n3"} {
			production, _ := open(t, generation(id, "live"))
			m, _ := open(t, tags(id))
			list, empty = append(list, addr(production), addr(m)), append(empty, m)
			if _, err := production.Join(list[:1]); err != nil {
				t.Fatal(err)
			}
			if _, err := m.Join(list[1:2]); err != nil {
				t.Fatal(err)
			}
		}
		for _, m := range empty {
			m.KeepJoining(list)
		}
		for range 100 {
			time.Sleep(beat)
			if decision, reason := Bootstrap(empty[0].Self().Tags, empty[0].Members(), 3); decision != Wait {
				t.Fatalf("%v: %s", decision, reason)
			}
		}
	})
}

// An operator wipes a whole cluster, and the last node later than the others.
func TestBootstrapAfterTheSightedDataIsGone(t *testing.T) {
	t.Parallel()
	for name, clusters := range map[string][]string{"one cluster": {"live"}, "two clusters": {"live", "copy"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				first, _ := open(t, tags("n1"))
				second, _ := open(t, tags("n2"))
				list := []string{addr(first), addr(second)}
				var old []*Membership
				for _, id := range clusters {
					m, _ := open(t, generation("n3", id))
					old, list = append(old, m), append(list, addr(m))
				}
				first.KeepJoining(list)
				second.KeepJoining(list)
				decide := func() Decision {
					decision, _ := Bootstrap(first.Self().Tags, first.Members(), 3)
					return decision
				}
				time.Sleep(time.Minute)
				for _, m := range old {
					m.Close()
				}
				wiped, _ := open(t, tags("n3"), func(c *Config) { c.BindAddr = list[2] })
				wiped.KeepJoining(list)
				testkit.Eventually(t, "n1 bootstraps", func() bool { return decide() == BootstrapHere })
			})
		})
	}
}

// The only node in production's list loses its disk while the drill runs.
func TestCopyRemembersThatItsListLedToProduction(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		seed, _ := open(t, generation("n1", "live"))
		list := []string{addr(seed)}
		drill, _ := open(t, generation("n2", "copy"), asCopy())
		drill.KeepJoining(list)
		awaitRefusal(t, drill, "n1")
		seed.Close()
		wiped, _ := open(t, tags("n1"), func(c *Config) { c.BindAddr = list[0] })
		wiped.KeepJoining(list)
		time.Sleep(time.Minute)
		if view(wiped) != "n1=alive" || !refusedFor(drill, ErrTwoClusters) {
			t.Errorf("the wiped node sees %s, and the drill refuses %+v", view(wiped), drill.Refused())
		}
	})
}

func TestOperatorInvitesANodeIntoACopy(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		restored, _ := open(t, generation("n1", "copy"), asCopy())
		empty, _ := open(t, tags("n2"))
		production, _ := open(t, generation("n3", "live"))
		restored.KeepJoining([]string{addr(production), addr(empty)})
		awaitRefusal(t, restored, "n2")
		if err := restored.Invite(addr(empty)); err != nil {
			t.Fatal(err)
		}
		wantView(t, empty, "n1=alive n2=alive")
	})
}

func TestScoutReadsEachKindOfGossip(t *testing.T) {
	t.Parallel()
	plain, mixed, strict := func(*Config) {}, withKeys(true, oldKey), withKeys(false, oldKey)
	for name, modes := range map[string][2]func(*Config){
		"plain to mixed": {plain, mixed}, "mixed to plain": {mixed, plain}, "mixed to strict": {mixed, strict},
		"strict to mixed": {strict, mixed}, "strict to strict": {strict, strict},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				reader, _ := open(t, tags("n1"), modes[0])
				other, _ := open(t, generation("n2", "live"), modes[1])
				var seen []sighting
				err := reader.scout(addr(other), func(s sighting) { seen = append(seen, s) })
				if err != nil || len(seen) != 1 || len(seen[0].nodes) != 1 || seen[0].nodes[0].ClusterID != "live" {
					t.Fatalf("scout = %+v, %v", seen, err)
				}
				if view(other) != "n2=alive" || len(other.Refused()) > 0 {
					t.Errorf("n2 sees %s and refuses %+v", view(other), other.Refused())
				}
			})
		})
	}
}

func TestScoutLeavesOutThisNodeAndTheNodesThatAreGone(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		reader, other, leaving := three(t)
		if err := leaving.Leave(time.Second); err != nil {
			t.Fatal(err)
		}
		wantView(t, other, "n1=alive n2=alive n3=left")
		var seen []string
		err := reader.scout(addr(other), func(s sighting) {
			for _, n := range s.nodes {
				seen = append(seen, n.NodeID)
			}
		})
		if err != nil || !slices.Equal(seen, []string{"n2"}) {
			t.Errorf("the scout has seen %v, and has returned %v", seen, err)
		}
	})
}

// A host name in production's list can also stand for the drill's node.
func TestCopyDoesNotTakeItsOwnResponseForAnUnknownNode(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		production, _ := open(t, generation("n1", "live"))
		drill, _ := open(t, generation("n2", "copy"), asCopy())
		drill.KeepJoining([]string{addr(production)})
		awaitRefusal(t, drill, "n1")
		if _, err := drill.Join([]string{alias(drill)}); err != nil {
			t.Errorf("the join has returned %v", err)
		}
	})
}

// A node that has joined its cluster is idle for ten probe intervals. It must not sleep through them once it holds up
// the bootstrap. The seed is wiped so quickly that no member fails, because a failure would end the idle time too.
func TestIdleNodeTriesItsListAgainWhenItSightsData(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		slowly := func(c *Config) { c.ProbeInterval = time.Minute }
		seed, _ := open(t, generation("n1", "live"), slowly)
		down, _ := open(t, generation("n4", "live"), slowly)
		list := []string{addr(seed), addr(down)}
		down.Close()
		empty, _ := open(t, tags("n2"), slowly)
		empty.KeepJoining(list)
		time.Sleep(time.Minute)
		seed.Close()
		wiped, _ := open(t, tags("n1"), slowly, func(c *Config) { c.BindAddr = list[0] })
		wiped.KeepJoining([]string{addr(empty)})
		testkit.Eventually(t, "n2 knows no node with data", func() bool { return !empty.knowsData() })

		returned, _ := open(t, generation("n4", "live"), slowly, func(c *Config) { c.BindAddr = list[1] })
		drill, _ := open(t, generation("n5", "copy"), slowly, asCopy())
		if _, err := empty.Join([]string{addr(returned), addr(drill)}); !errors.Is(err, ErrTwoClusters) {
			t.Fatalf("the join has returned %v", err)
		}
		wantView(t, returned, "n1=alive n2=alive n4=alive")
	})
}
