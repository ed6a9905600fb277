package subscriptions

import (
	"errors"
	"fmt"
	"testing"

	"raftmq/fsm/command"
)

const goldenSection = "\x01T\x01g\x01u\x01x\x01\x01a"

func TestTheSectionDoesNotDependOnTheSets(t *testing.T) {
	x, y := command.LiteMember{User: "u", Client: "x"}, command.LiteMember{Client: "y"}
	add := command.LiteSubscribe{Topic: "T", Group: "g", LiteMember: x, Action: command.LiteAdd, Exclusive: true}
	add.Names = []string{"a", "b"}
	var knowing, restarted Registry
	_ = knowing.Apply(add)
	add.LiteMember, add.Evictions = y, []command.LiteEviction{{LiteMember: x, Name: "a"}}
	for _, r := range []*Registry{&knowing, &restarted} {
		_ = r.Apply(add)
		if got := r.Capture()(nil); string(got) != goldenSection {
			t.Errorf("the section is %q", got)
		}
	}
}

func FuzzSection(f *testing.F) {
	f.Add([]byte(goldenSection))
	f.Fuzz(func(t *testing.T, section []byte) {
		var r Registry
		install, err := r.Restore(section)
		if err != nil {
			return
		}
		install()
		if _, err := r.Restore(r.Capture()(nil)); err != nil {
			t.Error(err)
		}
	})
}

func TestEvictionsAreRememberedUpToTheirLimit(t *testing.T) {
	var r Registry
	many, x, y := memberOf("g", "many"), memberOf("g", "x"), memberOf("g", "y")
	fill := takeover(many, y)
	for i := range 50_000 - 2 {
		fill.Evictions = append(fill.Evictions, command.LiteEviction{LiteMember: many.LiteMember, Name: fmt.Sprint(i)})
	}
	for i, step := range []struct {
		change command.LiteSubscribe
		want   string
	}{
		{fill, "[a b]"},
		{exclusive(many, command.LiteAdd, "0", "unknown"), "[a b c]"},
		{exclusive(many, command.LiteReplace), "[a b c d]"},
	} {
		_ = r.Apply(step.change)
		_ = r.Apply(takeover(x, y, "a", "b", "c", "d"))
		if got := fmt.Sprint(r.EvictedNames(x)); got != step.want {
			t.Errorf("step %d: the evictions are %s, want %s", i, got, step.want)
		}
	}
}

func TestAnIncompleteSectionIsRefused(t *testing.T) {
	for size := 1; size < len(goldenSection); size++ {
		if _, err := new(Registry).Restore([]byte(goldenSection[:size])); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestAnEvictionEndsWhenItsMemberAsksForTheNameOrGivesItUp(t *testing.T) {
	var r Registry
	x, y := memberOf("g", "x"), memberOf("g", "y")
	_ = r.Apply(takeover(x, y, "a", "b"))
	_ = r.Apply(exclusive(x, command.LiteAdd, "a"))
	if got := fmt.Sprint(r.EvictedNames(x)); got != "[b]" {
		t.Errorf("the evictions are %s", got)
	}
	_ = r.Apply(exclusive(x, command.LiteRemove, "b"))
	if got := r.EvictedMembers(); len(got) > 0 {
		t.Errorf("the evicted members are %v", got)
	}
}

func TestASnapshotReplacesTheEvictionsAndDropsAllElse(t *testing.T) {
	var r Registry
	x, y := memberOf("g", "x"), memberOf("g", "y")
	_ = r.Apply(exclusive(x, command.LiteAdd, "b"))
	_ = r.Apply(takeover(x, y, "b"))
	install, err := r.Restore([]byte(goldenSection))
	if err != nil {
		t.Fatal(err)
	}
	install()
	if got := r.Capture()(nil); string(got) != goldenSection {
		t.Errorf("the section is %q", got)
	}
	if r.Count() != 0 || len(r.Members()) != 0 || hasLeft(&r, x, "b") {
		t.Errorf("%d subscriptions of %v are left, and the departure: %t", r.Count(), r.Members(), hasLeft(&r, x, "b"))
	}
}
