package survey

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/transport/api"
)

// votersOf returns a cluster that n1 leads, and whose last nodes are silent.
func votersOf(voters, silent int) []Node {
	var peers []api.PeerStatus
	for i := range voters {
		peers = append(peers, api.PeerStatus{NodeID: fmt.Sprint("n", i+1), Suffrage: "voter"})
	}
	nodes := make([]Node, voters)
	for i, p := range peers {
		if nodes[i].NodeID = p.NodeID; i < voters-silent {
			nodes[i].Status = &Status{api.NodeStatus{NodeID: p.NodeID, Ready: i == 0, Peers: peers}}
		}
	}
	return nodes
}

func TestProblemsSayWhenNoVoterIsSpare(t *testing.T) {
	for _, tc := range []struct {
		voters, silent int
		said           bool
	}{{1, 0, false}, {3, 0, false}, {3, 1, true}, {4, 1, true}, {5, 1, false}, {5, 2, true}} {
		problems := Problems(votersOf(tc.voters, tc.silent))
		said := strings.Contains(strings.Join(problems, "\n"), "stops if one more fails")
		if said != tc.said || len(problems) != tc.silent {
			t.Errorf("%d of %d voters are silent: %q", tc.silent, tc.voters, problems)
		}
	}
}

func TestProblemsHaveTheWarningsOfEachNode(t *testing.T) {
	nodes := votersOf(3, 0)
	nodes[0].Status.Warnings, nodes[2].Status.Warnings = []string{"first", "second"}, []string{"third"}
	if got, want := Problems(nodes), []string{"n1: first", "n1: second", "n3: third"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
