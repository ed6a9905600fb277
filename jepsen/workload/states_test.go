package workload

import (
	"testing"

	"raftmq/jepsen/history"
)

// A run waits for its consumers only while Progress changes.
func TestEachGroupOfStatesMakesProgress(t *testing.T) {
	rec, err := history.Create("")
	if err != nil {
		t.Fatal(err)
	}
	s := newStates(NewQueue(nil, rec, Config{}))
	message := popped{
		op:  history.Op{Outcome: history.OK, Value: "p2-0", Tries: 1},
		ack: func() (string, error) { return "", nil },
	}
	for i, p := range []popper{s.picky, s.late, s.behind, s.fresh} {
		if err := p.work(0, []popped{message, message}); err != nil {
			t.Fatal(err)
		}
		if _, delivered := s.Progress(); delivered != i+1 {
			t.Errorf("after a delivery and a redelivery to %s, the progress is %d, want %d", p.Name, delivered, i+1)
		}
	}
}
