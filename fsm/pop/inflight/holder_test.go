package inflight

import (
	"encoding/hex"
	"testing"
)

// held is a history in which two clients take messages, and an operator takes one out.
var held = [][]byte{
	takeBy("x", NoOffset, Pick{Offset: 0}, Pick{Offset: 1}),
	takeBy("yz", 2, Pick{Offset: 2}),
	takeBy("x", 3, Pick{Offset: 3}),
	(&Expire{Head: head, Place: third, Forced: true, Exits: []Exit{{1, 0, Lost, 0}}}).Encode(nil, 0),
}

func takeBy(client string, expected int64, picks ...Pick) []byte {
	in := Taken{Place: third, Expected: expected, Next: picks[len(picks)-1].Offset + 1, New: picks}
	return (&Take{head, 1000, 2000, 0, []Taken{in}, HolderOf(client)}).Encode(nil, 0)
}

func filledWithHolders(t testing.TB) *State {
	s := New(offsets{}, streamOffsets{})
	for _, encoded := range held {
		if r, err := apply(s, encoded); r.Err != nil || err != nil {
			t.Fatalf("kind %d: %v, %v", encoded[0], r.Err, err)
		}
	}
	return s
}

func TestGoldenFormatsWithHolders(t *testing.T) {
	golden := []string{
		"23010000001e02540267d00fd00fa01f0000000000000000020c0004060002040004797a",
		"26010000000c02540267d00f0c0402020002",
		"01d00f0002025402670c02a01f02025402670c080600d00fa01fa01f028020000278000000000000000004d00fa01fa01f02" +
			"80200204797a000000000000000006d00fa01fa01f028020000000000000000000",
	}
	s := filledWithHolders(t)
	for i, got := range [][]byte{held[1], held[3], s.Capture()(nil)} {
		if hex.EncodeToString(got) != golden[i] {
			t.Errorf("format %d is\n%x", i, got)
		}
	}
	sound(t, s)
}
