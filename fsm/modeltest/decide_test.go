package modeltest

import (
	"fmt"
	"slices"
	"testing/synctest"

	"raftmq/commitlog/record"
)

// decide is an operator who waits, and then finds the oldest transaction without an end in the list. The operator ends
// it as its producer would have, or has it checked, which the producer then answers. The step "end contrary" shows that
// this is final.
func (w *world) decide(s step) {
	w.wait(step{"wait", s[2]})
	at := slices.IndexFunc(w.transactions, func(t transaction) bool {
		m := &w.messages[t.id]
		return !t.ended && !m.exposed && !m.duplicate && m.stored == 1 && t.habit != "slow"
	})
	if at < 0 {
		return
	}
	t, tried := &w.transactions[at], false
	w.must(t.half.on, func(b *brokerGroup) error {
		listed, err := w.listed(b, t.id)
		switch {
		case err != nil:
			return err
		case t.ended || w.messages[t.id].exposed:
			return nil
		case listed < 0 && (!tried || s[1] == "check"):
			violate("forgotten transaction", "%v has not ended and is not listed", t.id)
		case s[1] == "check":
			return b.svc.Transactions.CheckAgain(listed, nil, func(half record.View, _ int) {
				t.half.at, t.half.offset = half.PhyOffset(), half.QueueOffset()
			})
		case listed >= 0: // else the try before has ended it
			tried, w.messages[t.id].released = true, t.commit
			if err := b.svc.Transactions.Decide(listed, t.commit, nil); err != nil {
				return fmt.Errorf("the operator's end of %v: %w", t.id, err)
			}
		}
		if t.ended = true; t.commit {
			w.acknowledge(t.id)
		}
		return nil
	})
	if w.note("operator", s[1], t.id); s[1] == "check" {
		w.end(t, t.half)
	}
}

// listed returns the physical offset by which the list names a transaction, or -1.
func (w *world) listed(b *brokerGroup, i id) (at int64, _ error) {
	at = -1
	for _, givenUp := range []bool{false, true} {
		synctest.Wait()
		err := b.svc.Transactions.EachOpen(givenUp, 0, func(v record.View) bool {
			if m := copyOf(v); w.identify(&m) == i {
				at = v.PhyOffset()
			}
			return true
		})
		if err != nil {
			return -1, err
		}
	}
	return at, nil
}
