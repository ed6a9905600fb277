package raftnode

import (
	"slices"
	"testing"
	"time"
)

// TestWhichEntriesAreDue: each step proposes commands or settles the oldest entry, and names the sizes of the entries
// that Raft gets then.
func TestWhichEntriesAreDue(t *testing.T) {
	cfg := Config{MaxEntryBytes: 100, InFlightEntries: 4}
	cfg.ensureDefaults()
	p := &proposer{step: time.NewTimer(time.Hour), cfg: cfg}
	p.batches.New = func() any { return &batch{} }
	done := make(chan outcomeOf, 100)
	var flying []*batch
	for _, step := range []struct {
		what    string
		settle  int
		propose []int
		want    []int
	}{
		{what: "nothing is in flight", propose: []int{10}, want: []int{10}},
		{what: "a small entry waits", propose: []int{20, 30}},
		{what: "until the one before is settled", settle: 1, want: []int{50}},
		{what: "a full one does not wait", propose: []int{60, 60, 5}, want: []int{120}},
		{what: "up to InFlightEntries", propose: []int{100, 101, 102}, want: []int{105, 101}},
		{what: "then one for each that is settled", settle: 1, want: []int{102}},
		{what: "only two very large ones", settle: 4, propose: []int{900, 901, 902}, want: []int{900, 901}},
		{what: "then the third", settle: 1, want: []int{902}},
	} {
		for _, b := range flying[:step.settle] {
			p.finish(b, nil, nil)
		}
		flying = flying[step.settle:]
		for _, size := range step.propose {
			if err := p.propose(&message{data: make([]byte, size), done: done}); err != nil {
				t.Fatal(err)
			}
		}
		var got []int
		for b := p.take(false); b != nil; b = p.take(false) {
			flying, got = append(flying, b), append(got, len(b.buf))
		}
		if !slices.Equal(got, step.want) {
			t.Fatalf("%s: entries of %v bytes, expected %v", step.what, got, step.want)
		}
	}
}
