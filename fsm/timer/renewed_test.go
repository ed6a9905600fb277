package timer

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm"

	"github.com/hashicorp/go-hclog"
)

// unpublished is a store that can stay at the moment when a command has changed the tables, and its records cannot be
// read yet.
type unpublished struct {
	*store.Store
	held atomic.Bool
}

func (s *unpublished) Publish() {
	if !s.held.Load() {
		s.Store.Publish()
	}
}

// A recall is finished at its old place as soon as it is renewed. A delivery that does not wait for the new place sees
// the message without it.
func TestDeliveryWaitsForARecallThatIsBeingRenewed(t *testing.T) {
	m := newMachine(t)
	st := &unpublished{Store: m.store}
	cfg := fsm.Config{Store: st, Tables: m.tables, OnFatal: m.config.OnFatal, Logger: hclog.NewNullLogger()}
	var err error
	if m.fsm, err = fsm.New(cfg); err != nil {
		t.Fatal(err)
	}
	const due = epoch + 60_000
	m.send(timed{"T", "recalled", due, false}, timed{"T", "kept", due, false})
	_, afterMessages := m.store.LogRange()
	m.send(timed{"T", "recalled", due, true})
	_, afterRecall := m.store.LogRange()
	s := m.service()
	renew := func(to int64) {
		t.Helper()
		var k kept
		if _, err := s.renew(t.Context(), to, plan{copyBelow: to}, &k); k.renewed == 0 || err != nil {
			t.Fatalf("%d bytes were renewed: %v", k.renewed, err)
		}
	}
	renew(afterMessages)
	st.held.Store(true)
	renew(afterRecall)

	m.clock.Store(due)
	if _, err := s.step(t.Context()); !errors.Is(err, errNotDispatched) {
		t.Errorf("the delivery has not waited: %v", err)
	}
	st.held.Store(false)
	st.Publish()
	m.drain(s)
	if got := m.keys("T"); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("delivered %q", got)
	}
}
