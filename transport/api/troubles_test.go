package api

import (
	"strings"
	"testing"

	"raftmq/transport/remoting"
)

func TestAFewFailuresAreNoTrouble(t *testing.T) {
	for _, c := range []struct {
		group GroupSummary
		want  string
	}{
		{GroupSummary{ConsumeTPS: 2000, FailTPS: 3, WaitingRetries: 400, Lag: 9000, LagMillis: 4500}, ""},
		{GroupSummary{WaitingRetries: 9}, ""},
		{GroupSummary{LagMillis: 600_000, MessageModel: remoting.Broadcasting}, ""},
		{GroupSummary{ConsumeTPS: 20, FailTPS: 3}, "failing"},
		{GroupSummary{ConsumeTPS: 1, WaitingRetries: 400}, "retrying"},
		{GroupSummary{FailTPS: 0.1, LagMillis: 60_000, DeadLetters: 1}, "failing behind deadLetters"},
	} {
		if got := strings.Join(c.group.Troubles(), " "); got != c.want {
			t.Errorf("%+v has the troubles %q, want %q", c.group, got, c.want)
		}
	}
}
