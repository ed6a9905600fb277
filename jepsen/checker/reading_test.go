package checker

import (
	"testing"

	"raftmq/jepsen/history"
)

// A storm reads a queue twice. The second reading is no duplicate, and the first one hides no loss.
func TestLastReadingOfAQueueCounts(t *testing.T) {
	sent := history.Op{Kind: history.Send, Outcome: history.OK, Topic: "t", Value: "a", Attempts: 1}
	read := history.Op{Kind: history.Drain, Outcome: history.OK, Topic: "t", Value: "a", Node: "n1"}
	end := func(count int) history.Op {
		return history.Op{Kind: history.Drained, Outcome: history.OK, Topic: "t", Node: "n1", Count: count}
	}
	valid := func(ops ...history.Op) bool {
		checks := []string{"acknowledged but lost", "duplicates", "holes in a queue"}
		return Valid(All(&Run{Ops: ops, Nodes: []string{"n1"}, Checks: checks}))
	}
	if !valid(sent, read, end(1), read, end(1)) {
		t.Error("two equal readings are not valid")
	}
	if valid(sent, read, end(1), end(0)) {
		t.Error("a message that is missing in the second reading is not lost")
	}
}
