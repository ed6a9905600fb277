package checker

import (
	"testing"
	"time"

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

func TestOnlyATimerMessageThatFellDueDuringAFaultMayBeStoredTwice(t *testing.T) {
	for _, c := range []struct {
		workload     string
		delay, fault time.Duration
		want         bool
	}{
		{GRPCDedup, 2, 3, true}, {GRPCDedup, 9, 3, false}, {GRPCDedup, 0, 3, false},
		{GRPC, 2, 7, false}, {Storm, 2, 3, false}, {Spread, 2, 3, true}, {Reshare, 2, 3, true},
	} {
		v := newView(&Run{Info: history.RunInfo{Workload: c.workload}, Ops: []history.Op{
			{Kind: history.Send, Value: "m", Start: 1, End: 5, Delay: c.delay},
			{Kind: history.Fault, Start: c.fault, End: 8},
		}})
		if v.inDoubt("m") != c.want {
			t.Errorf("%+v", c)
		}
	}
}
