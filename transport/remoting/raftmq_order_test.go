package remoting

import (
	"fmt"
	"testing"
)

func TestWorstGroupsFirst(t *testing.T) {
	groups := []GroupSummary{
		{Group: "busy", Lag: 1e6, LagMillis: 900},
		{Group: "broadcasts", Lag: 5, LagMillis: 1e7, MessageModel: Broadcasting},
		{Group: "dead", DeadLetters: 1e9},
		{Group: "late", Lag: 900, LagMillis: 61_000, DeadLetters: 1},
		{Group: "stuck", Lag: 1, LagMillis: 600_000},
		{Group: "fails", FailTPS: 0.02},
	}
	worst, more := Largest(groups, GroupOrders[OrderTrouble], 5)
	got := ""
	for _, g := range worst {
		got += fmt.Sprint(g.Group, g.Troubles(), " ")
	}
	if want := "fails[failing] stuck[behind] late[behind deadLetters] dead[deadLetters] busy[] "; got != want || !more {
		t.Errorf("%s, more: %t, want %s", got, more, want)
	}
}
