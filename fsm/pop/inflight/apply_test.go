package inflight

import (
	"slices"
	"testing"

	"raftmq/fsm/command"
)

func TestAHoleFinishesOnlyTheEntriesOfItsQueue(t *testing.T) {
	committed := offsets{}
	s := New(committed, streamOffsets{})
	for _, encoded := range [][]byte{takeChain(Place{}, third), takeFromNinth(500)} {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatal(r.Err, err)
		}
	}
	for _, c := range []struct {
		hole      command.Stretch
		remains   []int64
		committed int64
	}{
		{command.Stretch{From: 4, To: 6}, []int64{3, 6}, 3},
		{command.Stretch{From: 0, To: 6}, []int64{6}, 6},
		{command.Stretch{From: 0, To: 7}, nil, 7},
	} {
		s.FinishWithin(func(topic string, queueID int32) command.Stretches {
			if topic != head.Topic || queueID != 0 {
				return nil
			}
			return command.Stretches{c.hole}
		})
		for place, want := range map[Place][]int64{{}: c.remains, third: {3, 4, 5, 6}, ninth: {4, 5}} {
			wantEntries(t, s, place, want...)
		}
		if got, _ := committed.ConsumerOffset(head.Group, head.Topic, 0); got != c.committed {
			t.Errorf("after the hole %v, the consumer offset is %d, want %d", c.hole, got, c.committed)
		}
	}
}

// applied returns a state that has accepted some commands.
func applied(t *testing.T, commands ...[]byte) *State {
	t.Helper()
	s := New(offsets{}, streamOffsets{})
	for _, encoded := range commands {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatal(r.Err, err)
		}
	}
	return s
}

// takeChain takes the messages 3 to 6 of some queues, in one chain for each.
func takeChain(places ...Place) []byte {
	picks := []Pick{{3, Stays, false, 1}, {4, Stays, false, 1}, {5, Stays, false, 1}, {6, Stays, false, 1}}
	take := Take{Head: head, PopTime: 1000, Deadline: 3000}
	for _, p := range places {
		take.Queues = append(take.Queues, Taken{Place: p, Expected: NoOffset, Next: 7, New: picks})
	}
	return take.Encode(nil, 0)
}

// wantEntries compares the offsets from 3 to 6 that have an entry.
func wantEntries(t *testing.T, s *State, place Place, want ...int64) {
	t.Helper()
	got := slices.DeleteFunc([]int64{3, 4, 5, 6}, func(offset int64) bool {
		_, ok := s.Entry(Key{head.Subscription, place}, offset)
		return !ok
	})
	if !slices.Equal(got, want) {
		t.Errorf("%+v has the entries %v, want %v", place, got, want)
	}
}

func TestACutFinishesOnlyTheEntriesOfTheTopicsOwnQueuesBelowIt(t *testing.T) {
	s := applied(t, takeChain(Place{Retry: true}, third), takeFromNinth(500))
	s.FinishBelow(func(string, int32) int64 { return 5 })
	wantEntries(t, s, third, 5, 6)
	wantEntries(t, s, Place{Retry: true}, 3, 4, 5, 6)
	wantEntries(t, s, ninth, 4, 5)
	if next, _ := s.Next(Key{head.Subscription, Place{}}); next != NoOffset {
		t.Errorf("the cut has given the group the offset %d in queue 0", next)
	}
}

func TestAnEarlyAcknowledgementWaitsWhileACutLeavesAMessageBeforeIt(t *testing.T) {
	s := applied(t, takeChain(third), (&Ack{head, []Ref{{third, 5, 1000, 3000, false}}}).Encode(nil, 0))
	s.FinishBelow(func(string, int32) int64 { return 4 })
	wantEntries(t, s, third, 4, 5, 6)
	s.FinishBelow(func(string, int32) int64 { return 5 })
	wantEntries(t, s, third, 6)
}
