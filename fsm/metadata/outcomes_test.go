package metadata

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"raftmq/fsm/command"
)

const goldenOutcomes = "\x04" + "\x03\x02\x01\x00" + "\x01\x01\x03\x09" + "\x00\x01\x02\x00" + "\x00\x01\x03\x0b" +
	"\x01" + "\x0a\x01\x00\x00"

const goldenPresumed = "\x02" + "\x0b\x01\x04\x00" + "\x00\x01\x01\x00"

func TestOutcomeSectionFormat(t *testing.T) {
	var p outcomePart
	if len(p.Capture()(nil)) > 0 {
		t.Error("an empty part has a section")
	}
	p.note(4, command.Committed, 0)
	p.note(3, command.Committed, 0)
	for i := range int64(3) {
		p.note(6+i, command.GivenUp, 9+i)
	}
	p.note(7, command.RolledBack, 0)
	p.settle(10)
	if got := p.Capture()(nil); string(got) != goldenOutcomes {
		t.Errorf("%q", got)
	}
	p.note(11, command.Presumed, 0)
	p.note(12, command.Presumed, 0)
	p.note(12, command.Committed, 0)
	if got := p.Capture()(nil); string(got) != goldenOutcomes+goldenPresumed {
		t.Errorf("%q", got)
	}
}

func TestTruncatedOutcomeSectionIsRefused(t *testing.T) {
	whole := goldenOutcomes + goldenPresumed
	for size := 1; size < len(whole); size++ {
		_, err := new(outcomePart).Restore([]byte(whole[:size]))
		if complete := size == len(goldenOutcomes); (err == nil) != complete { // The third list is optional.
			t.Errorf("the first %d of %d bytes give the error %v", size, len(whole), err)
		}
	}
}

func FuzzOutcomeSection(f *testing.F) {
	f.Add([]byte(goldenOutcomes))
	f.Add([]byte(goldenOutcomes + goldenPresumed))
	f.Add([]byte(goldenOutcomes[:9]))
	f.Add([]byte("\x01\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x01\x01\x00\x00"))
	f.Fuzz(func(t *testing.T, section []byte) {
		var p outcomePart
		install, err := p.Restore(section)
		if err != nil {
			return
		}
		install()
		p.note(5, command.Committed, 0)
		p.settle(5)
		written := p.Capture()(nil)
		if install, err = p.Restore(written); err != nil {
			t.Fatalf("%q: %v", written, err)
		}
		if install(); !bytes.Equal(p.Capture()(nil), written) {
			t.Fatalf("%q has changed", written)
		}
	})
}

func TestOutcomesAgainstMaps(t *testing.T) {
	const n = 60
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		tb := New()
		outcomes, copies, settled := map[int64]command.Outcome{}, map[int64]int64{}, map[int64]bool{}
		for range 2 * n {
			half, outcome, copy := random.Int64N(n), command.Outcome(1+random.IntN(3)), int64(0)
			if outcome == command.GivenUp {
				copy = half + random.Int64N(2)
			}
			tb.outcomes.note(half, outcome, copy)
			outcomes[half], copies[half] = outcome, copy
			tb.outcomes.settle(copy)
			settled[copy] = true
		}
		first, count, last := random.Int64N(n), int64(0), int64(0)
		for at := range int64(n) {
			if outcome, copy := tb.outcomes.of(at); outcome != outcomes[at] || copy != copies[at] {
				t.Fatalf("half message %d has the outcome %d and the copy %d, want %d and %d", at, outcome, copy,
					outcomes[at], copies[at])
			}
			copied := func(half int64) bool { return outcomes[half] == command.GivenUp && copies[half] == at }
			if half, ok := tb.HalfOfCopy(at); ok != (copied(at) || copied(at-1)) || ok && !copied(half) {
				t.Fatalf("copy %d is of half message %d: %v", at, half, ok)
			}
			if at >= first && !settled[at] {
				count, last = count+1, at
			}
			if gotCount, gotLast := tb.GivenUpAmong(min(first, at+1), at+1); gotCount != count ||
				count > 0 && gotLast != last {
				t.Fatalf("%d from %d to %d, the last at %d; want %d and %d", gotCount, first, at, gotLast, count, last)
			}
		}
	}
}

func TestOutcomesAreBounded(t *testing.T) {
	tb := New()
	p := &tb.outcomes
	p.note(1, command.Presumed, 0)
	for i := range int64(2 * maxRuns) {
		p.note(i, command.Outcome(1+i%2), 0)
		p.settle(2 * i)
	}
	if len(p.halves) > maxRuns || len(p.settled) > maxRuns {
		t.Fatalf("%d outcomes and %d runs of settled copies", len(p.halves), len(p.settled))
	}
	if tb.HalfOutcome(0) != 0 || tb.HalfOutcome(2*maxRuns-1) != command.RolledBack || !p.isSettled(0) {
		t.Error("the oldest outcome is kept, or the newest one or a settled copy is forgotten")
	}
	if outcome := tb.HalfOutcome(1); outcome == 0 {
		t.Error("other transactions have pushed out one that a check has rolled back")
	}
	if err := tb.NoteChecks(command.TransactionCheck{LostBelow: 2 * maxRuns}); err != nil {
		t.Fatal(err)
	}
	if err := tb.adoptTransaction(command.TransactionAdopt{}); err != nil || tb.HalfOutcome(0) != command.GivenUp {
		t.Errorf("a full table has not adopted an old transaction: %v", err)
	}
	exported, err := tb.Export()
	if err == nil {
		err = New().Import(exported)
	}
	if err != nil {
		t.Error(err)
	}
}
