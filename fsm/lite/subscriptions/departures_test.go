package subscriptions

import (
	"fmt"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

func hasLeft(r *Registry, m Member, name string) bool {
	return r.HasLeft(m.Subscription, inflight.HolderOf(m.Client), []byte(name))
}

// departMany makes a member of a further consumer group give up so many names.
func departMany(r *Registry, client string, count int) {
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	_ = r.Apply(exclusive(memberOf("busy", client), command.LiteRemove, names...))
}

func TestADepartureIsRememberedForTwoGenerations(t *testing.T) {
	var r Registry
	x := memberOf("g", "x")
	_ = r.Apply(exclusive(x, command.LiteRemove, "a")) // This node has not seen the subscription.
	departMany(&r, "y", 2*keptDepartures-1)
	if !hasLeft(&r, x, "a") {
		t.Error("the departure is forgotten too early")
	}
	departMany(&r, "z", 1)
	if hasLeft(&r, x, "a") {
		t.Error("more than two generations are remembered")
	}
}

func TestADepartureEndsWithANewSubscriptionAndWithItsConsumerGroup(t *testing.T) {
	for _, later := range []int{0, keptDepartures} {
		var r Registry
		x, dropped := memberOf("g", "x"), memberOf("dropped", "x")
		_ = r.Apply(exclusive(x, command.LiteRemove, "a", "b"))
		_ = r.Apply(exclusive(dropped, command.LiteRemove, "a"))
		departMany(&r, "y", later)
		_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
		r.Drop(func(_, group string) bool { return group == "dropped" })
		got := fmt.Sprint(hasLeft(&r, x, "a"), hasLeft(&r, x, "b"), hasLeft(&r, dropped, "a"))
		if got != "false true false" {
			t.Errorf("with %d later departures, the departures are %s", later, got)
		}
	}
}
