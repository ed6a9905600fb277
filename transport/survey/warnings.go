package survey

import (
	"fmt"
	"strings"
	"time"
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

// tolerableLag is how far a member that never votes may be behind without a remark.
const tolerableLag = 10 * time.Second

// neverVoterText names the members that never vote and are far behind, a line each. leader may be nil.
func neverVoterText(leader *Status) string {
	if leader == nil {
		return ""
	}
	var b strings.Builder
	for _, p := range leader.Peers {
		if lag := time.Duration(p.LagMillis) * time.Millisecond; lag > tolerableLag {
			fmt.Fprintf(&b, "%s: lacks the last %v or more, which a recovery from it would lose; if it runs, look at "+
				"its disk and at the network to it\n", p.NodeID, lag.Truncate(time.Second))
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
