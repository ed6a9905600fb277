package subscriptions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

func memberOf(group, client string) Member {
	return Member{inflight.Subscription{Topic: "T", Group: group}, command.LiteMember{Client: client}}
}

// exclusive returns the command of a member of an exclusive group.
func exclusive(m Member, action command.LiteAction, names ...string) command.LiteSubscribe {
	return command.LiteSubscribe{
		Topic: m.Topic, Group: m.Group, LiteMember: m.LiteMember, Action: action, Names: names, Exclusive: true,
	}
}

func takeover(from, by Member, names ...string) command.LiteSubscribe {
	c := exclusive(by, command.LiteAdd, names...)
	for _, name := range names {
		c.Evictions = append(c.Evictions, command.LiteEviction{LiteMember: from.LiteMember, Name: name})
	}
	return c
}

type notices []string

func (n *notices) Subscribed(m Member, name string) { *n = append(*n, m.Client+"+"+name) }

func (n *notices) Evicted(m Member, name string) { *n = append(*n, m.Client+"-"+name) }

func TestACompleteSetLeavesAnExclusiveNameToItsOwner(t *testing.T) {
	var r Registry
	var told notices
	x, y := memberOf("g", "x"), memberOf("g", "y")
	_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
	_ = r.Apply(exclusive(y, command.LiteAdd, "b", "d"))
	r.Observe(&told)
	_ = r.Apply(exclusive(y, command.LiteReplace, "a", "b", "c"))
	got := fmt.Sprint(r.Names(x), slices.Sorted(slices.Values(r.Names(y))), r.Count(), told)
	if want := "[a] [b c] 3 [y-a y+c]"; got != want {
		t.Errorf("the sets, their count and the notices are %s, want %s", got, want)
	}
}

func TestDropForgetsOnlyTheConsumerGroupsThatMatch(t *testing.T) {
	var r Registry
	stays := map[string]bool{"kept": true, "dropped": false}
	for group := range stays {
		_ = r.Apply(exclusive(memberOf(group, "x"), command.LiteAdd, "a", "b"))
		_ = r.Apply(takeover(memberOf(group, "x"), memberOf(group, "y"), "a"))
	}
	r.Drop(func(topic, group string) bool { return topic == "T" && group == "dropped" })
	for group, want := range stays {
		x := memberOf(group, "x")
		left := hasLeft(&r, x, "a")
		if got := []bool{r.Has(x, []byte("b")), r.WasEvicted(x, "a"), left}; slices.Contains(got, !want) {
			t.Errorf("%s has its subscription, eviction and departure: %v", group, got)
		}
	}
	if r.Count() != 2 {
		t.Errorf("%d subscriptions are left, want 2", r.Count())
	}
}

func TestAMemberIsForgottenWithItsLastName(t *testing.T) {
	x, y := memberOf("g", "x"), memberOf("g", "y")
	for name, loseLast := range map[string]command.LiteSubscribe{
		"a removal":    exclusive(x, command.LiteRemove, "b"),
		"an empty set": exclusive(x, command.LiteReplace),
		"a takeover":   takeover(x, y, "b"),
	} {
		var r Registry
		wantMembers := func(want ...Member) {
			t.Helper()
			got := r.Members()
			slices.SortFunc(got, func(a, b Member) int { return strings.Compare(a.Client, b.Client) })
			if !slices.Equal(got, want) {
				t.Errorf("with %s, the members are %v, want %v", name, got, want)
			}
		}
		_ = r.Apply(exclusive(x, command.LiteAdd, "a", "b"))
		_ = r.Apply(exclusive(y, command.LiteAdd, "c"))
		_ = r.Apply(exclusive(x, command.LiteRemove, "a"))
		wantMembers(x, y)
		_ = r.Apply(loseLast)
		wantMembers(y)
		if kept := len(r.groups[y.Subscription].byName); kept != r.Size(y) {
			t.Errorf("with %s, the registry keeps %d names for a set of %d", name, kept, r.Size(y))
		}
		_ = r.Apply(exclusive(y, command.LiteReplace))
		wantMembers()
		if r.Count() != 0 || len(r.groups) != 0 {
			t.Errorf("with %s, %d subscriptions and %d consumer groups are left", name, r.Count(), len(r.groups))
		}
	}
}

func TestAMemberThatReplacesAllItsNamesStays(t *testing.T) {
	var r Registry
	x := memberOf("g", "x")
	_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
	_ = r.Apply(exclusive(x, command.LiteReplace, "b"))
	_ = r.Apply(exclusive(memberOf("g", "stranger"), command.LiteRemove, "b"))
	if !slices.Equal(r.Members(), []Member{x}) || !slices.Equal(r.Names(x), []string{"b"}) {
		t.Errorf("the members are %v, and x has the names %v", r.Members(), r.Names(x))
	}
}

func TestATakeoverTellsTheFormerOwnerAndTheNewOwner(t *testing.T) {
	var r Registry
	var told notices
	x, y := memberOf("g", "x"), memberOf("g", "y")
	_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
	r.Observe(&told)
	_ = r.Apply(takeover(x, y, "a"))
	if got := fmt.Sprint(told); got != "[x-a y+a]" {
		t.Errorf("the notices are %s", got)
	}
}

func TestARemovalTakesOnlyTheNamesThatItsMemberHas(t *testing.T) {
	var r Registry
	x, y := memberOf("g", "x"), memberOf("g", "y")
	_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
	_ = r.Apply(exclusive(y, command.LiteAdd, "b"))
	_ = r.Apply(exclusive(x, command.LiteRemove, "a", "b"))
	of := x.Subscription
	got := fmt.Sprint(r.Count(), r.IsSubscribed(of, []byte("a")), r.IsSubscribed(of, []byte("b")))
	if got != "1 false true" {
		t.Errorf("the count, and whether a and b are subscribed: %s", got)
	}
}
