package recent

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// noteLog lists the notes that are appended.
type noteLog struct {
	command.Log
	notes []record.LiteNote
}

func (l *noteLog) Append(records []byte, n int) (command.Result, error) {
	for rest := records; len(rest) > 0; rest = rest[record.View(rest).Size():] {
		err := record.RangeLiteNotes(record.View(rest).Body(), func(note record.LiteNote) {
			l.notes = append(l.notes, note)
		})
		if err != nil {
			return command.Result{}, err
		}
	}
	return l.Log.Append(records, n)
}

func mustApply(t *testing.T, s *State, log command.Log, encoded []byte) {
	t.Helper()
	if err := apply(s, log, encoded); err != nil {
		t.Fatal(err)
	}
}

// All nodes must write the same bytes, whatever the order of their maps is.
func TestASaveWritesItsNotesInOrder(t *testing.T) {
	s, log := New(), &noteLog{Log: newLog()}
	for stream := int64(20); stream > 0; stream-- {
		s.SetStreamOffset(reader, stream, 1)
		s.SetStreamOffset(otherReader, stream, 2)
	}
	mustApply(t, s, log, encode(command.LiteSave{}))
	inOrder := slices.IsSortedFunc(log.notes, func(a, b record.LiteNote) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Stream, b.Stream))
	})
	if len(log.notes) != 40 || !inOrder {
		t.Errorf("the notes are %v", log.notes)
	}
}

func TestASaveForgetsExactlyTheRowsBelowItsHorizon(t *testing.T) {
	s, log := New(), newLog()
	mustApply(t, s, log, log.newest().send("a", "b"))
	s.SetStreamOffset(reader, 1, 1)
	mustApply(t, s, log, encode(command.LiteSave{}))
	b, end := log.newest().tails["b"].Position, log.newest().to
	for _, step := range []struct{ horizon, rows int64 }{{b, 2}, {b + 1, 1}, {end - 1, 1}, {end, 0}} {
		mustApply(t, s, log, encode(command.LiteSave{Horizon: step.horizon}))
		want(t, fmt.Sprint("rows at the horizon ", step.horizon), s.Rows(), step.rows)
	}
}

// A map keeps the memory of its largest size.
func TestAnIdleStateKeepsNoMapThatHasGrown(t *testing.T) {
	s, log := filled()
	tails, offsets := reflect.ValueOf(s.parents["T"].tails), reflect.ValueOf(s.groups[reader].offsets)
	mustApply(t, s, log, encode(command.LiteSave{Horizon: log.newest().to}))
	want(t, "rows", s.Rows(), 0)
	want(t, "the tails are in the old map", reflect.ValueOf(s.parents["T"].tails).Pointer() == tails.Pointer(), false)
	want(t, "so are the offsets", reflect.ValueOf(s.groups[reader].offsets).Pointer() == offsets.Pointer(), false)
}

func TestAnEndGivesNoNumberToAConsumerGroupThatHasLostNothing(t *testing.T) {
	s, log := New(), newLog()
	mustApply(t, s, log, log.newest().send("a"))
	end := command.LiteEnd{Topic: "T", Indexed: log.newest().to, Groups: []string{"g", "h"}}
	end.Streams = []command.IdleStream{{Name: "a", ID: 1, Unread: []int64{0, 1}}}
	mustApply(t, s, log, encode(end))
	want(t, "the numbers", []int64{s.Number(reader), s.Number(otherReader)}, "[0 1]")
}
