package broker

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/transport/api"
)

// resend asks for dead letters of group g.
func (n *node) resend(to int64, most int) (api.ResendAnswer, error) {
	a, err := n.actions.ResendDeadLetters(n.t.Context(), api.ResendRequest{Group: "g", To: to, Max: most})
	if err != nil {
		return api.ResendAnswer{}, err
	}
	return a, nil
}

// retried counts what the group's retry topic holds, by body.
func (n *node) retried() map[string]int {
	n.t.Helper()
	found := map[string]int{}
	t, _ := n.tables.Topic("%RETRY%g")
	for q := range t.WriteQueueNums {
		for i := range n.store.MaxOffset("%RETRY%g", q) {
			found[string(n.stored("%RETRY%g", q, i).Body)]++
		}
	}
	return found
}

// TestResendDeadLetters: each dead letter is delivered to its group once, whatever becomes of the requests for it.
func TestResendDeadLetters(t *testing.T) {
	n := newNode(t)
	if a, err := n.resend(5, 5); err != nil || !isResent(a, 0, 0, 0) {
		t.Errorf("without dead letters: %+v, %v", a, err)
	}
	n.putTopic("T", 1)
	g := command.DefaultGroup("g")
	g.RetryQueueNums = 3
	must(n.tables.PutGroup(command.GroupPut{Group: g}))
	c := n.dial()
	const all = 9
	for i := range all {
		id := phyOffset(t, c.send("T", 0, "KEYS\x01k\x02UNIQ_KEY\x01u", fmt.Append(nil, i), "reconsumeTimes", "16"))
		want(t, c.sendBack("g", id, 1), 0)
	}
	n.waitReadable("%DLQ%g", 0, all)

	if a, err := n.resend(all, 0); err != nil || !isResent(a, 0, 0, all) {
		t.Errorf("asking changes nothing: %+v, %v", a, err)
	}
	if a, err := n.resend(all, 2); err != nil || !isResent(a, 2, 2, all) {
		t.Errorf("two: %+v, %v", a, err)
	}
	// The entry is lost with the leadership: neither copies nor progress are stored.
	n.raft.Lose.Store(errPointer(raftnode.ErrLeadershipLost))
	if _, err := n.resend(all, 3); !errors.Is(err, raftnode.ErrLeadershipLost) {
		t.Errorf("lost: %v", err)
	}
	n.raft.Refuse.Store(errPointer(raftnode.ErrBusy))
	if _, err := n.resend(all, 3); !errors.Is(err, raftnode.ErrBusy) {
		t.Errorf("refused: %v", err)
	}
	n.raft.Refuse.Store(nil)
	if a, err := n.resend(5, 100); err != nil || a.Sent != 3 || a.Next != 5 {
		t.Errorf("up to an offset: %+v, %v", a, err)
	}
	// Requests at the same time get different ones.
	sent := make(chan int)
	for range 4 {
		go func() {
			a, err := n.resend(all, 1)
			if err != nil {
				t.Error(err)
			}
			sent <- a.Sent
		}()
	}
	if total := <-sent + <-sent + <-sent + <-sent; total != 4 {
		t.Errorf("%d of the last four were sent", total)
	}
	if a, err := n.resend(all, 100); err != nil || !isResent(a, 0, all, all) {
		t.Errorf("after the last: %+v, %v", a, err)
	}
	found := n.retried()
	for i := range all {
		if found[fmt.Sprint(i)] != 1 {
			t.Errorf("delivered again: %v", found)
			break
		}
	}
	for q := range int32(3) {
		if n.store.MaxOffset("%RETRY%g", q) == 0 {
			continue
		}
		m := n.stored("%RETRY%g", q, 0)
		if m.ReconsumeTimes != 0 {
			t.Errorf("a copy has %d retries behind it", m.ReconsumeTimes)
		}
		p := propertiesOf(m.Properties)
		if p["RETRY_TOPIC"] != "T" || p["KEYS"] != "k" || p["UNIQ_KEY"] != "u" || p["DELAY"] != "" {
			t.Errorf("properties of a copy: %v", p)
		}
	}
	if o, ok := n.tables.ConsumerOffset(record.ResendGroup, "%DLQ%g", 0); !ok || o != all {
		t.Errorf("progress %d", o)
	}
}

func isResent(a api.ResendAnswer, sent int, next, end int64) bool {
	return a.Sent == sent && a.First == 0 && a.Next == next && a.End == end
}

// A chosen dead letter is resent once or discarded, whatever becomes of the requests for it.
func TestSettleDeadLetters(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	c := n.dial()
	const all = 6
	for i := range all {
		want(t, c.sendBack("g", phyOffset(t, c.send("T", 0, "", fmt.Append(nil, i), "reconsumeTimes", "16")), 1), 0)
	}
	n.waitReadable("%DLQ%g", 0, all)
	settle := func(discard bool, chosen ...command.Stretch) error {
		_, err := n.actions.SettleDeadLetters(t.Context(),
			api.SettleRequest{Group: "g", Discard: discard, Chosen: chosen})
		return err
	}
	early, late := command.Stretch{From: 1, To: 2}, command.Stretch{From: 3, To: 5}
	if err := settle(true, early); err == nil || !strings.Contains(err.Error(), "raftmq cluster upgrade") {
		t.Errorf("below the feature level: %v", err)
	}
	must(n.tables.RaiseLevel(command.Raise{Level: command.LevelChosenDeadLetters}))
	if settle(true) == nil || settle(true, late, early) == nil {
		t.Error("a choice that is empty or descends was accepted")
	}
	n.raft.Lose.Store(errPointer(raftnode.ErrLeadershipLost))
	if err := settle(false, early, late); !errors.Is(err, raftnode.ErrLeadershipLost) {
		t.Errorf("lost: %v", err)
	}
	errs := make(chan error)
	for range 3 {
		go func() { errs <- settle(false, early, late) }()
	}
	must(errors.Join(<-errs, <-errs, <-errs, settle(true, command.Stretch{From: 2, To: 5})))
	if a, err := n.resend(all, 100); err != nil || !isResent(a, 2, all, all) {
		t.Errorf("the others: %+v, %v", a, err)
	}
	if got := fmt.Sprint(n.retried()); got != "map[0:1 1:1 3:1 4:1 5:1]" {
		t.Errorf("delivered again: %s", got)
	}
}
