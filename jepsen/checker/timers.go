package checker

import (
	"fmt"
	"strings"

	"raftmq/jepsen/history"
)

// recallKept: a timer message whose recall was acknowledged is in no queue. The delay check judges the times of the
// others, and the checks for lost messages and duplicates judge that each comes once.
func recallKept(v *view) Result {
	r := Result{Name: "recall not kept", Valid: true}
	if strings.Contains(v.run.Info.Nemesis, "clock") {
		r.Summary = "not judged: a leader whose clock is ahead delivers before a recall"
		return r
	}
	recalled := 0
	for _, op := range v.sends {
		if op.Wish == history.WishRecalled {
			recalled++
		}
	}
	for _, node := range v.run.Nodes {
		for q, copies := range v.logs[node] {
			for _, c := range copies {
				if op := v.sends[c.value]; op != nil && op.Wish == history.WishRecalled {
					r.problem("%s: %v@%d: %s was recalled", node, q, c.offset, c.value)
				}
			}
		}
	}
	r.Summary = fmt.Sprintf("%d of %d recalled messages", r.Count, recalled)
	if recalled == 0 {
		r.problem("no recall was acknowledged")
	}
	return r
}
