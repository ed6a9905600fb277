package survey

import (
	"fmt"
	"strings"
)

// warningText has the nodes' own warnings, a line each.
func warningText(nodes []Node) string {
	var b strings.Builder
	for _, n := range nodes {
		if n.Status == nil {
			continue
		}
		for _, warning := range n.Status.Warnings {
			fmt.Fprintf(&b, "%s: %s\n", n.Status.NodeID, warning)
		}
	}
	return b.String()
}

// spareText continues the sentence about a silent node if the cluster has a leader and needs all voters that answer.
func spareText(nodes []Node, silent Node, leader *Status) string {
	there, voters := Voters(nodes, leader)
	if leader == nil || leader.Suffrage(silent.NodeID) != "voter" || there != voters/2+1 {
		return ""
	}
	return fmt.Sprintf("; only %d of %d voters answer, so the cluster stops if one more fails", there, voters)
}
