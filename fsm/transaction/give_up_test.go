package transaction

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// fullDisk is a proposer whose disk refuses messages, although some space is left.
type fullDisk struct{ *machine }

func (d fullDisk) Propose(p *command.Proposal) error { return d.machine.ProposeRecords(p) }

func (fullDisk) ProposeRecords(*command.Proposal) error { return errors.New("the disk is full") }

// threeInASegment are properties that make a half message larger than a quarter of a segment.
var threeInASegment = "\x02PAD\x01" + strings.Repeat("x", segment/4)

func (m *machine) wantGivenUp(bodies string) {
	m.t.Helper()
	var got string
	for _, copied := range m.givenUp(int64(len(bodies))) {
		got += string(copied.Body)
	}
	if count := m.store.MaxOffset(record.CheckMaxTopic, 0); got != bodies || count != int64(len(bodies)) {
		m.t.Errorf("there are %d copies, of the half messages %q, want %q", count, got, bodies)
	}
}

func TestOpenTransactionsAreGivenUpOnAFullDiskBeforeTheirSegmentIsDeleted(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
	m.half(7, threeInASegment)
	if err := m.end(1); err != nil {
		t.Fatal(err)
	}
	m.refuse = errors.New("no longer the leader")
	if safe, err := s.GiveUpBelow(t.Context(), 2*segment, 2*segment); safe != 0 || !errors.Is(err, m.refuse) {
		t.Fatalf("a failed copy allows the deletion up to %d, with the error %v", safe, err)
	}
	m.refuse = nil
	for range 2 {
		if safe, err := s.GiveUpBelow(t.Context(), 2*segment, 2*segment); safe != 2*segment || err != nil {
			t.Fatal(safe, err)
		}
	}
	m.wantGivenUp("02345")
	if first := m.tables.NextOpenHalf(0); first != 6 {
		t.Errorf("the first open half message is %d, want 6", first)
	}
}

func TestASegmentIsBegunOnlyIfAllOfItsCopiesFit(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) {
		c.Proposer, c.Room = fullDisk{m}, func(context.Context) int64 { return segment + segment/4 }
	})
	m.half(7, threeInASegment)
	if safe, err := s.GiveUpBelow(t.Context(), 2*segment, 2*segment); safe != segment || !errors.Is(err, ErrNoRoom) {
		t.Fatalf("the deletion may go up to %d, with the error %v, want one segment", safe, err)
	}
	m.wantGivenUp("012")
}

func TestOnlyUndecidedCopiesLimitTheCopiesOfAForcedDeletion(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
	m.half(10, threeInASegment)
	force := func(wantCopies string) {
		t.Helper()
		if safe, err := s.GiveUpBelow(t.Context(), 0, 3*segment); safe != 3*segment || err != nil {
			t.Fatal(safe, err)
		}
		m.wantGivenUp(wantCopies)
	}
	force("012")
	for half, wantCopies := range []string{"012", "012345"} { // Two copies fill half a segment.
		if err := m.end(int64(half)); err != nil {
			t.Fatal(err)
		}
		force(wantCopies)
	}
}

func TestSmallCopiesCountWithTheirOwnSize(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
	logEnd := func() int64 {
		_, end := m.store.LogRange()
		return end
	}
	var open int64
	for ; logEnd() < segment*2/5; open++ {
		m.half(1, "")
	}
	for half := open; logEnd() < segment; half++ {
		m.half(1, threeInASegment)
		if err := m.end(half); err != nil {
			t.Fatal(err)
		}
	}
	m.half(1, "")
	if safe, err := s.GiveUpBelow(t.Context(), 0, 2*segment); safe != 2*segment || err != nil {
		t.Fatal(safe, err)
	}
	if left := m.tables.OpenHalves(m.store.MaxOffset(record.HalfTopic, 0)); left != 0 {
		t.Errorf("%d transactions have no copy, although the copies fill less than half a segment", left)
	}
}

func TestDamagedPropertiesAreNotCopied(t *testing.T) {
	for name, giveUp := range map[string]func(*machine){
		"by a pass": func(m *machine) { m.after(100*time.Hour, m.service()) },
		"before a deletion": func(m *machine) {
			s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
			safe, err := s.GiveUpBelow(m.t.Context(), segment, segment)
			if safe != 0 || !errors.Is(err, errUnreadable) {
				m.t.Errorf("the deletion may go up to %d, with the error %v", safe, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.half(3, threeInASegment)
			if err := m.store.FlushAll(); err != nil {
				t.Fatal(err)
			}
			m.changeFirst("REAL_TOPIC\x01T", "REAL_TOPIC\x01U")
			giveUp(m)
			m.wantGivenUp("12")
			if first := m.tables.NextOpenHalf(0); first != 0 {
				t.Errorf("the first open half message is %d, want the damaged one", first)
			}
		})
	}
}

// changeFirst overwrites the first occurrence of a text in the file of the first segment.
func (m *machine) changeFirst(text, with string) {
	m.t.Helper()
	name := filepath.Join(m.dir, "commitlog", fmt.Sprintf("%020d", 0))
	content, err := os.ReadFile(name)
	if err != nil {
		m.t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte(with), int64(bytes.Index(content, []byte(text)))); err != nil {
		m.t.Fatal(err)
	}
}

// meddling calls before ahead of each proposal, which it counts from 1. An error is that proposal's outcome.
type meddling struct {
	fullDisk
	proposals int
	before    func(proposal int) error
}

func (d *meddling) Propose(p *command.Proposal) error {
	d.proposals++
	if err := d.before(d.proposals); err != nil {
		p.Done(nil, 0, err)
		return nil
	}
	return d.fullDisk.Propose(p)
}

func TestOnlyALostCopyStopsADeletion(t *testing.T) {
	const copyOfHalf0 = 2 // The first proposal creates the topic.
	m, lost := newMachine(t), errors.New("the leader has changed")
	proposer := &meddling{fullDisk: fullDisk{m}, before: func(proposal int) error {
		switch proposal - copyOfHalf0 {
		case 1:
			return m.end(1) // The producer's end overtakes the copy.
		case 4:
			return lost
		}
		return nil
	}}
	s := m.service(func(c *setup) { c.Proposer = proposer })
	m.half(7, threeInASegment)
	if safe, err := s.GiveUpBelow(t.Context(), 2*segment, 2*segment); safe != segment || !errors.Is(err, lost) {
		t.Fatalf("the deletion may go up to %d, with the error %v, want one segment", safe, err)
	}
	m.wantGivenUp("0235")
	if safe, err := s.GiveUpBelow(t.Context(), 2*segment, 2*segment); safe != 2*segment || err != nil {
		t.Fatal(safe, err)
	}
	m.wantGivenUp("02354")
	if got := s.Stats().GivenUp; got != 5 {
		t.Errorf("%d transactions count as given up, want 5", got)
	}
}

func TestAHalfMessageUnderRepairStopsADeletion(t *testing.T) {
	m := machineAt(t, command.Newest, func(c *store.Config) {
		c.Copies = func(context.Context) []store.Copy { return nil }
	})
	m.half(4, threeInASegment)
	if err := m.store.FlushAll(); err != nil {
		t.Fatal(err)
	}
	m.changeFirst("REAL_TOPIC\x01T", "REAL_TOPIC\x01U")
	if m.store.DamageAt(0) == nil {
		t.Fatal("the store has not found the damage")
	}
	s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
	if safe, err := s.GiveUpBelow(t.Context(), segment, segment); safe != 0 || !errors.Is(err, errUnreadable) {
		t.Fatalf("the deletion may go up to %d, with the error %v", safe, err)
	}
	m.wantGivenUp("12")
	if first := m.tables.NextOpenHalf(0); first != 0 {
		t.Errorf("the first open half message is %d, want the damaged one", first)
	}
}

func TestCopiesNeedRoomForTheirGrowth(t *testing.T) {
	m := newMachine(t)
	m.half(1, "")
	needed := int64(m.firstHalf().Size() + copyGrowth)
	giveUpWith := func(room int64, want error) {
		t.Helper()
		s := m.service(func(c *setup) {
			c.Proposer, c.Room = fullDisk{m}, func(context.Context) int64 { return room }
		})
		if _, err := s.GiveUpBelow(t.Context(), segment, segment); !errors.Is(err, want) {
			t.Fatalf("with room for %d bytes, the error is %v, want %v", room, err, want)
		}
	}
	giveUpWith(needed-1, ErrNoRoom)
	giveUpWith(needed, nil)
	m.wantGivenUp("0")
	giveUpWith(-1, nil) // A segment without open transactions can be deleted from an overfull disk.
}

func TestAForcedDeletionCopiesNothingOnceHalfASegmentIsCopied(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Proposer = fullDisk{m} })
	m.half(4, padding(t, segment/4, false)) // The fourth is in the second segment.
	if err := m.end(2); err != nil {
		t.Fatal(err)
	}
	if safe, err := s.GiveUpBelow(t.Context(), segment, 2*segment); safe != 2*segment || err != nil {
		t.Fatal(safe, err)
	}
	m.wantGivenUp("01")
}
