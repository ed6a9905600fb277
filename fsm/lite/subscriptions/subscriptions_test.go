package subscriptions

import (
	"fmt"
	"slices"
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
		left := r.HasLeft(x.Subscription, inflight.HolderOf("x"), []byte("a"))
		if got := []bool{r.Has(x, []byte("b")), r.WasEvicted(x, "a"), left}; slices.Contains(got, !want) {
			t.Errorf("%s has its subscription, eviction and departure: %v", group, got)
		}
	}
	if r.Count() != 2 {
		t.Errorf("%d subscriptions are left, want 2", r.Count())
	}
}
