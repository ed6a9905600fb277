package recent

import (
	"fmt"
	"testing"

	"raftmq/fsm/pop/inflight"
)

var otherReader = inflight.Subscription{Topic: "T", Group: "h"}

type events []string

func (e *events) Moved(of inflight.Subscription, stream int64) {
	*e = append(*e, fmt.Sprint(of.Group, stream))
}

func (e *events) Retired(of inflight.Subscription) { *e = append(*e, "-"+of.Group) }

func retire(s *State, of inflight.Subscription) {
	s.Retire(func(topic, group string) bool { return topic == of.Topic && group == of.Group })
}

// retired lists those of the first numbers that are retired.
func retired(s *State) (numbers []int64) {
	for number := int64(1); number < 10; number++ {
		if s.IsRetired(number) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func want(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestTheNumberOfADeletedConsumerGroupNeverReturns(t *testing.T) {
	s := New()
	numbers := func() []int64 { return []int64{s.Number(reader), s.Number(otherReader)} }
	s.SetStreamOffset(reader, 1, 5)
	s.SetStreamOffset(otherReader, 1, 6)
	want(t, "the numbers, and those that are retired", []any{numbers(), retired(s)}, "[[1 2] []]")
	retire(s, otherReader)
	want(t, "after the deletion", []any{numbers(), retired(s)}, "[[1 0] [2]]")
	want(t, "the offsets", []any{s.StreamOffsets(reader), s.StreamOffsets(otherReader)}, "[map[1:5] map[]]")
	s.SetStreamOffset(otherReader, 1, 0)
	want(t, "with a successor", []any{numbers(), retired(s)}, "[[1 3] [2]]")
}

func TestASnapshotReplacesTheRetiredNumbers(t *testing.T) {
	leader, follower := New(), New()
	leader.SetStreamOffset(reader, 1, 5)
	follower.SetStreamOffset(reader, 1, 5)
	leader.SetStreamOffset(otherReader, 1, 6)
	retire(leader, reader)
	installSnapshot(t, follower, leader)
	want(t, "retired numbers", retired(follower), "[1]")
}

func TestTheObserverLearnsOfEachMoveAndDeletion(t *testing.T) {
	s := New()
	var told events
	s.SetStreamOffset(otherReader, 1, 1)
	s.Observe(&told)
	s.SetStreamOffset(reader, 7, 1)
	s.SetStreamOffset(reader, 7, 1) // The entries of the stream have changed, although its offset has not.
	retire(s, reader)
	s.Observe(nil)
	retire(s, otherReader)
	want(t, "the events", told, "[g7 g7 -g]")
}
