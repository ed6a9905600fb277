package subscriptions

import (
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
