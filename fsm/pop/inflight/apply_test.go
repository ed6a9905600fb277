package inflight

import (
	"slices"
	"testing"

	"raftmq/fsm/command"
)

func TestAHoleFinishesOnlyTheEntriesOfItsQueue(t *testing.T) {
	committed := offsets{}
	s := New(committed, streamOffsets{})
	picks := []Pick{{3, Stays, false, 1}, {4, Stays, false, 1}, {5, Stays, false, 1}, {6, Stays, false, 1}}
	take := Take{Head: head, PopTime: 1000, Deadline: 3000, Queues: []Taken{
		{Expected: NoOffset, Next: 7, New: picks},
		{Place: third, Expected: NoOffset, Next: 7, New: picks},
	}}
	for _, encoded := range [][]byte{take.Encode(nil, 0), takeFromNinth(500)} {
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
			remains := slices.DeleteFunc([]int64{3, 4, 5, 6}, func(offset int64) bool {
				_, ok := s.Entry(Key{head.Subscription, place}, offset)
				return !ok
			})
			if !slices.Equal(remains, want) {
				t.Errorf("after the hole %v, %+v has the entries %v, want %v", c.hole, place, remains, want)
			}
		}
		if got, _ := committed.ConsumerOffset(head.Group, head.Topic, 0); got != c.committed {
			t.Errorf("after the hole %v, the consumer offset is %d, want %d", c.hole, got, c.committed)
		}
	}
}
