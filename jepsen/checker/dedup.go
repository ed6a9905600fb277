package checker

import (
	"fmt"
	"slices"

	"raftmq/jepsen/history"
)

// inDoubt reports whether a timer message fell due while it was being sent over gRPC. The leader stores a
// retry of such a message (docs/applications/dedup.md), and a node's repeat whose first copy is not indexed yet.
func (v *view) inDoubt(value string) bool {
	op := v.sends[value]
	return OverGRPC(v.run.Info.Workload) && op != nil && op.Delay > 0 && op.End > op.Start+op.Delay &&
		slices.ContainsFunc(v.faults, func(f *history.Op) bool { return f.Start < op.End && f.End > op.Start })
}

// storedTwice holds where the topic has a window for retried sends: however often a message was sent, each node has
// one copy of it.
func storedTwice(v *view) Result {
	r := Result{Name: "stored twice", Valid: true}
	for _, node := range v.run.Nodes {
		seen := map[string]bool{}
		for _, list := range v.logs[node] {
			for _, c := range list {
				if seen[c.value] && !v.inDoubt(c.value) {
					r.problem("%s: %s is stored again", node, c.value)
				}
				seen[c.value] = true
			}
		}
	}
	retried := 0
	for _, op := range v.sends {
		if op.Attempts-op.Refused > 1 {
			retried++
		}
	}
	r.Summary = fmt.Sprintf("%d extra copies on all nodes; %d messages were sent again after an unknown outcome",
		r.Count, retried)
	return r
}
