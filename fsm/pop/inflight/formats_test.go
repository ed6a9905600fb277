package inflight

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"raftmq/fsm/command"
)

type offsets map[command.ConsumerOffset]int64

func (t offsets) ConsumerOffset(group, topic string, queueID int32) (int64, bool) {
	o, ok := t[command.ConsumerOffset{Topic: topic, Group: group, QueueID: queueID}]
	return o, ok
}

func (offsets) Begins(string, string, int64) {}

func (t offsets) SetOffset(o command.ConsumerOffset) {
	t[command.ConsumerOffset{Topic: o.Topic, Group: o.Group, QueueID: o.QueueID}] = o.Offset
}

// noLog stores nothing.
type noLog struct{ command.Log }

func (noLog) Append(_ []byte, n int) (command.Result, error) {
	if n > 0 {
		return command.Result{}, command.ErrMalformed
	}
	return command.Result{}, nil
}

var (
	head  = Head{Subscription{"T", "g"}, 1000}
	third = Place{QueueID: 3}
	// history is one command of each binary kind, each of which is accepted.
	history = [][]byte{
		(&Take{Head: head, PopTime: 1000, Deadline: 2000, Attempt: 7, Queues: []Taken{
			{Place: third, Expected: NoOffset, Next: 9, New: []Pick{
				{Offset: 1}, {Offset: 2, Flags: Last}, {4, Stays, false, 5}, {6, Stays, false, 5}, {8, Stays, true, 6},
			}},
			{Place: Place{Retry: true}, Expected: NoOffset, Next: 1, New: []Pick{{}}},
		}}).Encode(nil, 0),
		(&Ack{head, []Ref{{third, 6, 1000, 2000, false}, {third, 6, 1000, 1999, false}}}).Encode(nil, 0),
		(&Change{head, 1500, 1001, Failed, []Ref{{third, 2, 1000, 2000, false}}}).Encode(nil, 0),
		(&Expire{Head: head, Place: third, Early: true, Exits: []Exit{{1, 1000, Lost, 0}}}).Encode(nil, 0),
	}
)

func apply(s *State, encoded []byte) (command.Result, error) {
	return s.Commands()[command.Kind(encoded[0])](command.Command{Payload: encoded[6:]}, noLog{})
}

func filled(t testing.TB) *State {
	s := New(offsets{}, streamOffsets{})
	for _, encoded := range history {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatalf("kind %d: %v, %v", encoded[0], r.Err, err)
		}
	}
	_ = s.SetMode(Mode{head.Subscription, true, 8})
	return s
}

func TestGoldenFormats(t *testing.T) {
	golden := []string{
		"23010000004602540267d00fd00fa01f0000000000000007040c000112000a0200040408020000000000000000050c020000" +
			"0000000000000510020200000000000000060200010200020000",
		"24010000001102540267d00f040c0cd00fa01f0c000001",
		"25010000001202540267d00fb817d20f02020c04d00fa01f",
		"26010000000d02540267d00f0c020202d00f02",
		"01d00f0202540267021002025402670c02a01f040254026702020200d00fa01fa01f02000000000000000007025402670c12" +
			"0804d20fb817a01f0224000000000000000708d00fa01fa01f0202000000000000000700000000000000050cd00fa01fa01f" +
			"020a0000000000000007000000000000000510000000000200000000000000000000000000000006",
	}
	for i, got := range append(history[:4:4], filled(t).Capture()(nil)) {
		if hex.EncodeToString(got) != golden[i] {
			t.Errorf("format %d is\n%x", i, got)
		}
	}
}

func TestSuspendedExitFormat(t *testing.T) {
	want := Expire{Head: head, Place: third, Exits: []Exit{{1, 1000, Lost, suspended}}}
	encoded := want.Encode(nil, 0)
	if got := hex.EncodeToString(encoded); got != "26010000000e02540267d00f0c000202d00f8204" {
		t.Errorf("the format is %s", got)
	}
	var got Expire
	if err := decode(encoded[6:], "expiry", got.code); err != nil || !slices.Equal(got.Exits, want.Exits) {
		t.Errorf("decoded as %+v, %v", got.Exits, err)
	}
	want.Exits[0].Fate = Kept + 1
	if err := decode(want.Encode(nil, 0)[6:], "expiry", got.code); !errors.Is(err, command.ErrMalformed) {
		t.Errorf("an unknown fate gives %v", err)
	}
}

// accounted is a history of feature level 6. It leaves entries with each new flag, and one with an excused delivery.
var accounted = [][]byte{
	(&Take{Head: head, PopTime: 1000, Deadline: 2000, Queues: []Taken{{Place: third, Expected: NoOffset, Next: 3,
		New: []Pick{{0, Stays | Reported, false, 5}, {1, Stays | Behind, false, 5}, {Offset: 2, Flags: Reported}},
	}}}).Encode(nil, 0),
	(&Change{head, 1500, 1001, Postponed, []Ref{{third, 2, 1000, 2000, false}}}).Encode(nil, 0),
	(&Change{head, 1500, 0, Suspended, []Ref{{third, 1, 1000, 2000, false}}}).Encode(nil, 0),
	(&Take{Head: Head{head.Subscription, 3000}, PopTime: 3000, Deadline: 4000,
		Queues: []Taken{{third, 0, 3, 3, []Pick{{}}, nil, 0}}}).Encode(nil, 0),
}

func filledWithAccounted(t testing.TB) *State {
	s := New(offsets{}, streamOffsets{})
	for _, encoded := range accounted {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatalf("kind %d: %v, %v", encoded[0], r.Err, err)
		}
	}
	return s
}

func TestGoldenFormatsOfLevel6(t *testing.T) {
	golden := []string{
		"23010000003402540267d00fd00fa01f0000000000000000020c000106000600820100000000000000000502820200000000" +
			"0000000005048001",
		"25010000001202540267d00fb817d20f04020c04d00fa01f",
		"25010000001102540267d00fb8170006020c02d00fa01f",
		"0100000002025402670c060600f02ec03ec03e048210020000000000000000000000000000000502d00fb817a01f02820600" +
			"00000000000000000000000000000504d20fb817a01f0280090000000000000000",
	}
	s := filledWithAccounted(t)
	for i, got := range append(accounted[:3:3], s.Capture()(nil)) {
		if hex.EncodeToString(got) != golden[i] {
			t.Errorf("format %d is\n%x", i, got)
		}
	}
	sound(t, s)
}

// TestAnExpiryIsRefusedWhenItsMessageIsHeldAgain: a renewal may be applied between an expiry's building and its turn.
func TestAnExpiryIsRefusedWhenItsMessageIsHeldAgain(t *testing.T) {
	retry := Place{Retry: true}
	expire := &Expire{Head: Head{head.Subscription, 2000}, Place: retry, Exits: []Exit{{0, 1000, Lost, 0}}}
	for deadline, want := range map[int64]error{2000: nil, 2001: ErrOutdated} {
		s := filled(t)
		renew := &Change{Head{head.Subscription, 1999}, deadline, 0, Renewed, []Ref{{retry, 0, 1000, 2000, false}}}
		if r, err := apply(s, renew.Encode(nil, 0)); r.Err != nil || err != nil {
			t.Fatal(r.Err, err)
		}
		r, err := apply(s, expire.Encode(nil, 0))
		if _, held := s.Entry(Key{head.Subscription, retry}, 0); r.Err != want || err != nil || held != (want != nil) {
			t.Errorf("renewed until %d: the expiry gives %v and %v; the entry exists: %t", deadline, r.Err, err, held)
		}
	}
}

func TestACaptureIsOfItsMoment(t *testing.T) {
	s := filled(t)
	want, capture := s.Capture()(nil), s.Capture()
	ack := Ack{head, []Ref{{third, 4, 1000, 2000, false}}}
	if r, err := apply(s, ack.Encode(nil, 0)); r.Err != nil || err != nil {
		t.Fatal(r.Err, err)
	}
	if !bytes.Equal(capture(nil), want) || s.Entries() != 3 {
		t.Fatalf("the capture has changed, or %d entries are left", s.Entries())
	}
	if _, err := s.Restore([]byte{sectionVersion + 1}); !errors.Is(err, command.ErrUnknown) {
		t.Fatalf("a newer section: %v", err)
	}
}

func TestATakeThatWouldBreakAnOrderIsRefused(t *testing.T) {
	late := Head{head.Subscription, 3000}
	for name, take := range map[string]Take{
		"another offset": {late, 3000, 4000, 0, []Taken{{Place: third, Expected: 8, Next: 9}}, Holder{}},
		"still held":     {head, 1001, 4000, 0, []Taken{{third, 0, 9, 9, []Pick{{Offset: 4}}, nil, 0}}, Holder{}},
		"overtakes":      {late, 3000, 4000, 0, []Taken{{third, 0, 9, 9, []Pick{{Offset: 6}}, nil, 0}}, Holder{}},
		"new overtakes": {late, 3000, 4000, 0, []Taken{{third, 0, 9, 10, nil, []Pick{{9, Stays, false, 6}}, 0}},
			Holder{}},
		"same pop time": {late, 1000, 4000, 0, []Taken{{third, 0, 9, 9, []Pick{{Offset: 4}}, nil, 0}}, Holder{}},
		"new too low":   {late, 3000, 4000, 0, []Taken{{third, 0, 9, 10, nil, []Pick{{Offset: 7}}, 0}}, Holder{}},
		"new too high":  {late, 3000, 4000, 0, []Taken{{third, 0, 9, 10, nil, []Pick{{Offset: 10}}, 0}}, Holder{}},
		"no entry":      {late, 3000, 4000, 0, []Taken{{third, 0, 9, 9, []Pick{{Offset: 5}}, nil, 0}}, Holder{}},
	} {
		if r, err := apply(filled(t), take.Encode(nil, 0)); !errors.Is(r.Err, ErrOutdated) || err != nil {
			t.Errorf("%s: %v, %v", name, r.Err, err)
		}
	}
}

func TestForgettingAVoidMakesItsHandleStale(t *testing.T) {
	s := filled(t)
	k, r := Key{head.Subscription, third}, Ref{third, 1, 1000, 2000, false}
	for i := range int64(maxVoids) {
		s.noteVoid(void{k, 100 + i, 9000})
	}
	if len(s.voids) > maxVoids || s.wasAcked(k, r, 1000) {
		t.Fatalf("%d voids, horizon %d", len(s.voids), s.horizon)
	}
}

// sound checks that a state can be saved, and is the same when it is restored.
func sound(t *testing.T, s *State) {
	saved, other := s.Capture()(nil), New(offsets{}, streamOffsets{})
	install, err := other.Restore(saved)
	if err != nil {
		t.Fatal(err)
	}
	if install(); !bytes.Equal(other.Capture()(nil), saved) || other.Entries() != s.Entries() {
		t.Fatalf("%x changes when it is restored", saved)
	}
	for k, q := range s.queues {
		if other.queues[k].staying != q.staying {
			t.Fatalf("%v counts %d staying entries of %+v", k, q.staying, q.entries)
		}
	}
}

func TestTruncatedCommandsAreMalformed(t *testing.T) {
	const headSize = 6
	for _, encoded := range history {
		for size := headSize; size < len(encoded); size++ {
			r, err := apply(New(offsets{}, streamOffsets{}), encoded[:size])
			if !errors.Is(errors.Join(r.Err, err), command.ErrMalformed) {
				t.Errorf("kind %d: the first %d of %d bytes give %v, %v", encoded[0], size, len(encoded), r.Err, err)
			}
		}
	}
}

func FuzzCommands(f *testing.F) {
	for _, encoded := range slices.Concat(history, accounted, held, streamed) {
		f.Add(encoded[0], encoded[6:])
	}
	f.Add(byte(command.KindPopSkip), []byte(`{"offsets":[{"t":"T","g":"g","q":3,"o":5}]}`))
	f.Fuzz(func(t *testing.T, kind byte, payload []byte) {
		s := filled(t)
		if h := s.Commands()[command.Kind(kind)]; h != nil {
			_, _ = h(command.Command{Payload: payload}, noLog{})
			sound(t, s)
		}
	})
}

func FuzzSection(f *testing.F) {
	f.Add(filled(f).Capture()(nil))
	f.Add(filledWithAccounted(f).Capture()(nil))
	f.Add(filledWithHolders(f).Capture()(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		s := New(offsets{}, streamOffsets{})
		if install, err := s.Restore(b); err == nil {
			install()
			for _, encoded := range history {
				_, _ = apply(s, encoded)
			}
			sound(t, s)
		}
	})
}
