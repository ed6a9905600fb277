package checker

import (
	"testing"
	"time"

	"raftmq/jepsen/history"
)

// timed is a run with delays in which one more message was recalled, and one more may have been.
func timed() *Run {
	run := delayed()
	run.Info.Workload = Timer
	for _, wish := range []string{history.WishRecalled, history.WishEither} {
		op := *find(run, func(op *history.Op) bool { return op.Kind == history.Send })
		op.Process, op.Value, op.UniqKey, op.Wish, op.Delay = wish, wish, wish, wish, time.Second
		run.Ops = append(run.Ops, op)
	}
	return run
}

func TestRecallNotKept(t *testing.T) {
	testCheck(t, "recall not kept", timed, []planted{
		{"delivered on one node", func(run *Run) { find(run, isDrain("n2", 1, 1)).Value = history.WishRecalled }, true},
		{"delivered after a recall without an answer", func(run *Run) {
			find(run, isDrain("n2", 1, 1)).Value = history.WishEither
		}, false},
		{"no recall succeeded", func(run *Run) {
			drop(run, func(op *history.Op) bool { return op.Wish == history.WishRecalled })
		}, true},
	})
}
