package recent

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"raftmq/fsm/command"
)

func TestEachNameOfAnAppendNeedsARowOrANewHint(t *testing.T) {
	s, log := New(), newLog()
	mustApply(t, s, log, log.newest().send("forgotten"))
	old := log.indexes[0]
	mustApply(t, s, log, encode(command.LiteSave{Horizon: log.newest().to}))
	mustApply(t, s, log, log.newest().send("recent"))
	mustApply(t, s, log, old.send("recent"))

	// The index was discarded between the two hints.
	mixed := sendWith([]string{"new", "forgotten"}, func(name []byte) Hint {
		if string(name) == "new" {
			return Hint{Indexed: log.newest().to}
		}
		return Hint{}
	})
	if err := apply(s, log, mixed); !errors.Is(err, ErrOldHint) || log.broken != nil {
		t.Errorf("got %v, and the log has the fault %v", err, log.broken)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestTheFirstLiteMessageIsAnnouncedAndRemembered(t *testing.T) {
	s, log, follower := New(), newLog(), New()
	s.SetStreamOffset(reader, 1, 1)
	mustApply(t, s, log, encode(command.LiteSave{})) // Its note moves the end of the log.
	first := log.newest().to
	waits := []<-chan struct{}{s.Begun(), s.Begun(), follower.Begun()}
	closed := func() []bool { return []bool{isClosed(waits[0]), isClosed(waits[1]), isClosed(waits[2])} }
	want(t, "at the beginning", closed(), "[false false false]")
	mustApply(t, s, log, log.newest().send("a", "b"))
	want(t, "after the message", closed(), "[true true false]")
	installSnapshot(t, follower, s)
	want(t, "after a snapshot", closed(), "[true true true]")
	want(t, "for a later caller", isClosed(s.Begun()), true)
	want(t, "its position", fmt.Sprint(s.First()), fmt.Sprint(first, true))
}

func TestAParentIsForgottenWithItsLastMessage(t *testing.T) {
	s, log := filled()
	last := log.newest().tails["a"].Position
	s.Trimmed(last)
	want(t, "the floor while the log has a message", fmt.Sprint(s.Floor("T")), "1 true")
	s.Trimmed(last + 1)
	want(t, "the floor afterwards", fmt.Sprint(s.Floor("T")), "0 false")
}

func TestOnlyASmallBufferIsKeptForTheNextAppend(t *testing.T) {
	s, log := New(), newLog()
	mustApply(t, s, log, log.newest().send("a"))
	small := cap(s.scratch)
	mustApply(t, s, log, log.newest().send(slices.Repeat([]string{"a"}, 1000)...))
	if small == 0 || cap(s.scratch) != small {
		t.Errorf("the state keeps %d bytes after one message, and %d after a thousand", small, cap(s.scratch))
	}
}
