package checker

import (
	"testing"

	"raftmq/jepsen/history"
)

func TestPullUnanswered(t *testing.T) {
	checks := []string{"pull without a response"}
	for outcome, valid := range map[history.Outcome]bool{history.OK: true, history.Fail: true, history.Unknown: false} {
		run := &Run{Ops: []history.Op{{Kind: history.Pull, Outcome: outcome}}, Checks: checks}
		if Valid(All(run)) != valid {
			t.Errorf("a pull with the outcome %s: %+v", outcome, All(run))
		}
	}
}
