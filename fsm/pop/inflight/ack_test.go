package inflight

import (
	"errors"
	"slices"
	"testing"
)

// TestABatchOfAcksFinishesOnlyWhatItNames: a valid handle does not vouch for the one behind it.
func TestABatchOfAcksFinishesOnlyWhatItNames(t *testing.T) {
	fourth := Place{QueueID: 4}
	first, second := Ref{third, 0, 1000, 3000, false}, Ref{third, 1, 1000, 3000, false}
	for _, c := range []struct {
		name    string
		before  *Change
		flags   Flags // of the second message
		refs    []Ref
		stale   []int
		remains []int64
	}{
		{name: "neighbours", refs: []Ref{first, second}, remains: []int64{2}},
		{name: "a gap", refs: []Ref{first, {third, 2, 1000, 3000, false}}, remains: []int64{1}},
		{name: "another queue", refs: []Ref{first, {fourth, 1, 1000, 3000, false}}, remains: []int64{1, 2}},
		{name: "a message that stays", flags: Stays, refs: []Ref{first, second}, remains: []int64{2}},
		{name: "a replaced handle", before: &Change{head, 3000, 1001, Failed, []Ref{second}},
			refs: []Ref{first, second}, stale: []int{1}, remains: []int64{1, 2}},
		{name: "a time that is over", before: &Change{Head: head, Deadline: 1500, Refs: []Ref{second}},
			refs: []Ref{first, second}, stale: []int{1}, remains: []int64{1, 2}},
	} {
		s := New(offsets{}, streamOffsets{})
		commands := [][]byte{(&Take{Head: head, PopTime: 1000, Deadline: 3000, Queues: []Taken{
			{Place: third, Expected: NoOffset, Next: 3, New: []Pick{{}, {Offset: 1, Flags: c.flags}, {Offset: 2}}},
			{Place: fourth, Expected: NoOffset, Next: 2, New: []Pick{{Offset: 1}}},
		}}).Encode(nil, 0)}
		if c.before != nil {
			commands = append(commands, c.before.Encode(nil, 0))
		}
		for _, encoded := range commands {
			if r, err := apply(s, encoded); r.Err != nil || err != nil {
				t.Fatalf("%s: %v, %v", c.name, r.Err, err)
			}
		}
		r, err := apply(s, (&Ack{Head{head.Subscription, 2000}, c.refs}).Encode(nil, 0))
		stale := &Stale{}
		if err != nil || r.Err != nil && !errors.As(r.Err, &stale) {
			t.Fatalf("%s: %v, %v", c.name, r.Err, err)
		}
		remains := slices.DeleteFunc([]int64{0, 1, 2}, func(offset int64) bool {
			_, ok := s.Entry(Key{head.Subscription, third}, offset)
			return !ok
		})
		if !slices.Equal(stale.At, c.stale) || !slices.Equal(remains, c.remains) {
			t.Errorf("%s: the handles %v are stale, and the messages %v remain", c.name, stale.At, remains)
		}
		sound(t, s)
	}
}
