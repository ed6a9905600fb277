package metadata

import (
	"bytes"
	"testing"

	"raftmq/fsm/command"
)

// endsAt is a log of some length.
type endsAt struct {
	command.Log
	end int64
}

func (l endsAt) Range() (low, end int64) { return 0, l.end }

const goldenStarts = `[{"t":"T","g":"a","p":100},{"t":"T","g":"b","p":300}]`

func TestStartsAreRecordedOnceAndForgotten(t *testing.T) {
	tb := New()
	commit := func(group, topic string, queueID int32, end int64) {
		c := command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: topic, Group: group, QueueID: queueID}}}
		tb.noteStarts(c, endsAt{end: end})
		_ = tb.CommitOffsets(c)
	}
	want := func(group string, start int64, begun bool) {
		t.Helper()
		if got, ok := tb.Start(group, "T"); got != start || ok != begun {
			t.Fatalf("group %s starts at %d, %t", group, got, ok)
		}
	}
	commit("old", "T", 0, 50)
	want("old", 0, false)
	_ = tb.RaiseLevel(command.Raise{Level: command.LevelAccounted})
	want("old", 0, true)
	commit("old", "T", 1, 60)
	commit("a", "T", 0, 100)
	commit("a", "T", 1, 200)
	commit("a", "%RETRY%a", 0, 200)
	commit("b", "T", 0, 300)
	if got := tb.starts.Capture()(nil); string(got) != goldenStarts {
		t.Fatalf("the section is %s", got)
	}
	tb.Trimmed(command.LogTrim{MinOffset: 200})
	want("a", 0, true)
	want("b", 300, true)
	_ = tb.DeleteGroup(command.GroupDelete{Group: "b", RemoveOffsets: true})
	want("b", 0, false)
}

func FuzzStarts(f *testing.F) {
	f.Add([]byte(goldenStarts))
	f.Fuzz(func(t *testing.T, section []byte) {
		var first, second startPart
		install, err := first.Restore(section)
		if err != nil {
			return
		}
		install()
		saved := first.Capture()(nil)
		if install, err = second.Restore(saved); err != nil {
			t.Fatal(err)
		}
		if install(); !bytes.Equal(second.Capture()(nil), saved) {
			t.Fatalf("%s changes when it is restored", saved)
		}
	})
}
