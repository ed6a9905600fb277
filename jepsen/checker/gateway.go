package checker

import (
	"fmt"

	"raftmq/jepsen/history"
)

// PullUnanswered names the check that a gateway responds to every pull, or closes the pull's connection.
const PullUnanswered = "pull without a response"

func pullUnanswered(v *view) Result {
	r := Result{Name: PullUnanswered, Valid: true}
	pulls := 0
	for i := range v.run.Ops {
		op := &v.run.Ops[i]
		if op.Kind != history.Pull {
			continue
		}
		pulls++
		if op.Outcome == history.Unknown {
			r.problem("%s: the pull at %v had no response for %v", op.Process, op.Start, op.End-op.Start)
		}
	}
	if pulls == 0 {
		r.problem("no pull was made")
	}
	r.Summary = fmt.Sprintf("%d of %d pulls", r.Count, pulls)
	return r
}
