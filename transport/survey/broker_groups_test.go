package survey

import (
	"slices"
	"testing"

	"raftmq/transport/api"
)

// TestProblemsOfBrokerGroups: a group of which no node is known is named, and so is what differs between the others.
func TestProblemsOfBrokerGroups(t *testing.T) {
	leader := func(group string, level int) Node {
		return Node{Address: group + ":1", Status: &Status{api.NodeStatus{
			NodeID: group + "1", BrokerGroup: group, Ready: true, Level: level, ClusterLevel: level, HomeGroup: "a",
			Peers:        []api.PeerStatus{{NodeID: group + "1", Suffrage: "voter"}},
			BrokerGroups: []api.BrokerGroupStatus{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		}}}
	}
	a, b := leader("a", 7), leader("b", 6)
	b.Status.ChangedSettings = map[string]string{"fileReservedTime": "1"}
	b.Status.Backup = &api.BackupStatus{}
	nodes := Sort(assign([]Node{b, a}, func(string) bool { return true }))
	want := []string{
		"broker group c: no leader takes writes: none of its nodes answers",
		"broker group c: none of its nodes is known: start them, or name one of them in --name-servers",
		"the broker groups differ in their feature level: a has 7, b has 6; raftmq cluster upgrade raises all",
		"the broker groups differ in the setting fileReservedTime: a has its nodes' own value, b has 1; raftmq " +
			"config set, or config unset, changes all",
		"the broker groups differ in having a continuous backup: a has none, b has one; give all nodes the same " +
			"--bucket",
	}
	if got := Problems(nodes); !slices.Equal(got, want) || AllLed(nodes) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
