package checker

import (
	"testing"

	"raftmq/jepsen/history"
)

func TestStoredTwice(t *testing.T) {
	deduplicated := func() *Run {
		run := cleanRun()
		run.Info.Workload = Dedup
		return run
	}
	testCheck(t, "stored twice", deduplicated, []planted{
		{"a retry that was answered with its first copy", func(run *Run) {
			find(run, func(op *history.Op) bool { return op.Kind == history.Send }).Attempts = 2
		}, false},
		{"a second copy on one node", func(run *Run) {
			find(run, isDrain("n2", 1, 1)).Value = find(run, isDrain("n2", 0, 0)).Value
		}, true},
	})
}
