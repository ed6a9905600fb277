package survey

import (
	"strings"
	"testing"

	"raftmq/transport/api"
)

func TestGivenUpTransactionsAreAProblem(t *testing.T) {
	leader := &Status{api.NodeStatus{NodeID: "n1", Ready: true}}
	problems := func() string { return strings.Join(Problems([]Node{{Status: leader}}), "\n") }
	if got := problems(); strings.Contains(got, "given up") {
		t.Errorf("without any: %s", got)
	}
	leader.GivenUp = &api.GivenUpTransactions{Count: 3, LastMillis: 1_700_000_000_000}
	if got := problems(); !strings.Contains(got, "no producer ended them: 3, the last at 2023-11-14T22:13:20Z") {
		t.Errorf("with three: %s", got)
	}
}
