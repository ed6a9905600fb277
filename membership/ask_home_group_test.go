package membership

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// hearingCopy gets the same response from every leader of a home group.
type hearingCopy struct {
	restoredCopy
	listedID string
	err      error
}

func (c hearingCopy) ListedID(context.Context, Tags, string) (string, error) {
	return c.listedID, c.err
}

func asCopyThatHears(listedID string, err error) func(*Config) {
	return func(c *Config) { c.Copy = hearingCopy{listedID: listedID, err: err} }
}

func homeLeader(id, clusterID string) Tags {
	t := generation(id, clusterID)
	t.LeaderTerm = 2
	return t
}

// The list has one node, and no node of the original broker group.
func TestRestoredFurtherGroupAsksTheHomeGroupBeforeItJoins(t *testing.T) {
	t.Parallel()
	thirdGroup := furtherGroup("n1")
	thirdGroup.BrokerGroup, thirdGroup.ClusterID, thirdGroup.HomeID, thirdGroup.LeaderTerm = "c", "third", "live", 3
	restoredThirdGroup := thirdGroup
	restoredThirdGroup.HomeID = ""
	for name, c := range map[string]struct {
		reached  Tags
		listedID string
		err      error
		want     error
	}{
		"the name is free":                {reached: homeLeader("n1", "live")},
		"the copy itself is listed":       {reached: homeLeader("n1", "live"), listedID: "further"},
		"another restored broker group":   {reached: restoredThirdGroup, listedID: "original"},
		"the name is taken":               {homeLeader("n1", "live"), "original", nil, ErrBrokerNameTaken},
		"the leader does not respond":     {homeLeader("n1", "live"), "", errors.New("timeout"), ErrNameUnconfirmed},
		"a follower knows no leader":      {reached: generation("n1", "live"), want: ErrNameUnconfirmed},
		"an empty node of the home group": {reached: tags("n1"), want: ErrNameUnconfirmed},
		"only a third broker group lives": {reached: thirdGroup, want: ErrNameUnconfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				reached, _ := open(t, c.reached)
				restored, _ := open(t, furtherGroup("n9"), asCopyThatHears(c.listedID, c.err))
				restored.KeepJoining([]string{addr(reached)})
				time.Sleep(time.Minute)
				if c.want == nil {
					wantView(t, reached, "n1=alive n9=alive")
				} else if view(reached) != "n1=alive" || !refusedFor(restored, c.want) {
					t.Errorf("the reached node sees %s, and the refusals are %+v", view(reached), restored.Refused())
				}
			})
		})
	}
}

func TestRestoredFurtherGroupJoinsWhenTheHomeGroupHasALeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		home, _ := open(t, generation("n1", "copy"), asCopy())
		restored, _ := open(t, furtherGroup("n9"), asCopy())
		restored.KeepJoining([]string{addr(home)})
		testkit.Eventually(t, "the restored node waits", func() bool {
			return refusedFor(restored, ErrNameUnconfirmed)
		})
		if err := home.UpdateTags(func(t *Tags) { t.LeaderTerm = 2 }); err != nil {
			t.Fatal(err)
		}
		wantView(t, home, "n1=alive n9=alive")
		if refused := restored.Refused(); len(refused) > 0 {
			t.Errorf("the refusals are still %+v", refused)
		}
	})
}

// The list names a home group without a leader, and an empty node that has met no other node. That empty node can be
// production's. The drill's own empty node has contacted the restored node, which is therefore not alone.
func TestRestoredFurtherGroupContactsEmptyNodesOnlyInTheClusterThatItsListLedTo(t *testing.T) {
	t.Parallel()
	for _, admittedBy := range []string{"live", "copy"} {
		testkit.Bubble(t, func(t *testing.T) {
			emptyNode := func(id string) *Membership {
				tags := furtherGroup(id)
				tags.ClusterID = ""
				m, _ := open(t, tags)
				return m
			}
			home, _ := open(t, generation("n1", "live"))
			restored, _ := open(t, furtherGroup("n9"), asCopy())
			named, own := emptyNode("n5"), emptyNode("n8")
			own.KeepJoining([]string{addr(restored)})
			wantView(t, restored, "n8=alive n9=alive")
			restored.KeepJoining([]string{addr(named), addr(own), addr(home)})
			expectAlone := func(when string, reason error) {
				t.Helper()
				time.Sleep(time.Minute)
				if _, err := restored.Join([]string{addr(named)}); !errors.Is(err, reason) {
					t.Errorf("%s, the join has returned %v", when, err)
				}
				if view(named) != "n5=alive" {
					t.Fatalf("%s, the empty node sees %s", when, view(named))
				}
			}
			expectAlone("while the home group has no leader", ErrNameUnconfirmed)
			home.Close()
			expectAlone("after the home group has gone down", ErrNameUnconfirmed)

			if err := restored.UpdateTags(func(t *Tags) { t.HomeID = admittedBy }); err != nil {
				t.Fatal(err)
			}
			if admittedBy == "live" {
				wantView(t, named, "n5=alive n8=alive n9=alive")
			} else {
				expectAlone("after another cluster has admitted the restored node", ErrTwoClusters)
			}
		})
	}
}

// The original broker group is down, so only the home group's response shows that the list is production's.
func TestRestoredFurtherGroupRemembersThatItsBrokerNameWasTaken(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		wiped := furtherGroup("n6")
		wiped.ClusterID = ""
		home, _ := open(t, homeLeader("n1", "live"))
		empty, _ := open(t, wiped)
		restored, _ := open(t, furtherGroup("n9"), asCopyThatHears("original", nil))
		if _, err := restored.Join([]string{addr(home)}); !errors.Is(err, ErrBrokerNameTaken) {
			t.Fatalf("the join of the home group has returned %v", err)
		}
		if _, err := restored.Join([]string{addr(empty)}); !errors.Is(err, ErrTwoClusters) {
			t.Errorf("the join of the wiped node has returned %v", err)
		}
	})
}
