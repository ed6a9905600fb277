package inflight

import (
	"encoding/hex"
	"errors"
	"testing"

	"raftmq/fsm/command"
)

// streamOffsets forgets no offset.
type streamOffsets map[Key]int64

func (o streamOffsets) Horizon() int64 { return 500 }

func (o streamOffsets) StreamOffset(of Subscription, stream int64) (int64, bool) {
	offset, ok := o[StreamKey(of, stream)]
	return offset, ok
}

func (o streamOffsets) SetStreamOffset(of Subscription, stream, offset int64) {
	o[StreamKey(of, stream)] = offset
}

var ninth = Place{Stream: 9}

func takeFromNinth(indexed int64) []byte {
	picks := []Pick{{4, Stays, false, StreamChain}, {5, Stays, false, StreamChain}}
	in := Taken{Place: ninth, Expected: 4, Next: 6, New: picks, Indexed: indexed}
	return (&Take{Head: head, PopTime: 1000, Deadline: 2000, Attempt: 7, Queues: []Taken{in}}).Encode(nil, 0)
}

// streamed is a history of a lite topic, which leaves one entry.
var streamed = [][]byte{takeFromNinth(500), (&Ack{head, []Ref{{ninth, 4, 1000, 2000, true}}}).Encode(nil, 0)}

func TestGoldenFormatsOfStreams(t *testing.T) {
	const golden = "23010000003102540267d00fd00fa01f0000000000000007021100080c000408020000000000000000010a020000" +
		"00000000000001e807 24010000000e02540267d00f021108d00fa01f02 010000000202540267110c020ad00fa0" +
		"1fa01f020200000000000000070000000000000001"
	s, got := New(offsets{}, streamOffsets{}), ""
	for _, encoded := range streamed {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatal(r.Err, err)
		}
		got += hex.EncodeToString(encoded) + " "
	}
	saved := s.Capture()(nil)
	if got += hex.EncodeToString(saved); got != golden {
		t.Errorf("the format is %q", got)
	}
	restored := New(offsets{}, streamOffsets{})
	install, err := restored.Restore(saved)
	if err != nil {
		t.Fatal(err)
	}
	install()
	if streams := restored.StreamsOfAttempt(head.Subscription, 7); len(streams) != 1 || streams[0] != 9 {
		t.Errorf("the attempt holds the streams %v after a snapshot", streams)
	}
}

func TestATakeFromAStreamNeedsARowOrANewHint(t *testing.T) {
	k := Key{head.Subscription, ninth}
	for _, c := range []struct {
		rows    streamOffsets
		indexed int64
		want    error
	}{
		{streamOffsets{}, 500, nil},
		{streamOffsets{}, 499, ErrOutdated},
		{streamOffsets{k: 4}, 499, nil},
		{streamOffsets{k: 2}, 500, ErrOutdated},
	} {
		if r, err := apply(New(offsets{}, c.rows), takeFromNinth(c.indexed)); err != nil || !errors.Is(r.Err, c.want) {
			t.Errorf("%+v: %v, %v", c, r.Err, err)
		}
	}
}

func TestAnAttemptHoldsAStreamOnlyWhileThatHasEntries(t *testing.T) {
	s := applied(t, takeFromNinth(500))
	s.DropStreams(func(string, string) bool { return true })
	if streams := s.StreamsOfAttempt(head.Subscription, 7); len(streams) > 0 || s.StreamCount() > 0 {
		t.Errorf("the attempt holds the streams %v, and %d have entries", streams, s.StreamCount())
	}
	if len(s.lists.byAttempt) > 0 {
		t.Errorf("these attempts are remembered: %v", s.lists.byAttempt)
	}
}

func TestAResetOfStreamsIgnoresImpossibleIDsAndOffsets(t *testing.T) {
	s := applied(t, takeChain(Place{}), takeFromNinth(500))
	reset := command.LiteReset{Topic: "T", Group: "g", Offsets: map[int64]int64{0: 1, 9: -1}}
	if err := s.resetStreams(reset); err != nil {
		t.Fatal(err)
	}
	wantEntries(t, s, Place{}, 3, 4, 5, 6)
	wantEntries(t, s, ninth, 4, 5)
}

func TestOnlyAStreamInWhichNothingIsHeldIsForgotten(t *testing.T) {
	for millis, remains := range map[int64][]int64{1999: {4, 5}, 3000: nil} {
		s := applied(t, takeChain(Place{}), takeFromNinth(500))
		forget := command.LiteForget{Topic: "T", Group: "g", Millis: millis, Streams: []int64{0, 8, 9}}
		if err := s.forgetStreams(forget); err != nil {
			t.Fatal(err)
		}
		wantEntries(t, s, Place{}, 3, 4, 5, 6)
		wantEntries(t, s, ninth, remains...)
	}
}

func TestWithoutAnOffsetOnlyAPassedMessageCountsAsAcknowledged(t *testing.T) {
	for _, c := range []struct {
		ref   Ref
		stale bool
	}{
		{Ref{Place{Stream: 8}, 4, 1000, 2000, true}, false},
		{Ref{Place{Stream: 8}, 4, 1000, 2000, false}, true},
		{Ref{ninth, 6, 1000, 2000, true}, true},
	} {
		r, err := apply(applied(t, takeFromNinth(500)), (&Ack{head, []Ref{c.ref}}).Encode(nil, 0))
		if err != nil || errors.As(r.Err, new(*Stale)) != c.stale {
			t.Errorf("the acknowledgement of %+v has the result %v, %v", c.ref, r.Err, err)
		}
	}
}
