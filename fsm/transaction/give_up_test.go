package transaction

import (
	"errors"
	"testing"

	"raftmq/commitlog/record"
)

func TestOpenTransactionsAreGivenUpBeforeTheirSegmentIsDeleted(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.half(4, "")
	if err := m.end(1); err != nil {
		t.Fatal(err)
	}
	boundary, _ := m.store.PositionAt(halfTopic, 0, 3)

	m.refuse = errors.New("the disk is full")
	if err := s.GiveUpBelow(t.Context(), boundary); !errors.Is(err, m.refuse) {
		t.Fatalf("a refused copy gives the error %v", err)
	}
	m.refuse = nil
	for range 2 {
		if err := s.GiveUpBelow(t.Context(), boundary); err != nil {
			t.Fatal(err)
		}
	}
	if copies := m.givenUp(2); string(copies[0].Body) != "0" || string(copies[1].Body) != "2" {
		t.Errorf("the copies are those of %s and %s, want 0 and 2", copies[0].Body, copies[1].Body)
	}
	if first, count := m.tables.NextOpenHalf(0), m.store.MaxOffset(record.CheckMaxTopic, 0); first != 3 || count != 2 {
		t.Errorf("the first open half message is %d, and there are %d copies, want 3 and 2", first, count)
	}
}
