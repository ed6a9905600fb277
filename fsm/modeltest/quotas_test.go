package modeltest

import (
	"errors"
	"maps"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/quota"
)

// fillQuota gives a topic a quota that is used up. Producers are refused, and a group goes on with its retries and dead
// letters. The model never hears of the refused messages, so a delivery of one is a violation.
func (w *world) fillQuota(s step) {
	group, topic := s[1], s[2]
	w.topic(topic)
	change := func(c command.QuotasChange) {
		w.must(home, func(b *brokerGroup) error { return b.svc.Commit(ctx, c) })
		w.awaitCopies()
	}
	change(command.QuotasChange{Set: []command.Quota{{Name: topic + "*", MaxStored: 1}}})
	if s[4] != "stays" {
		w.elect(step{"elect", s[4]})
	}
	plain := func() object { return w.newObject("x") }
	for _, objects := range [][]object{{plain()}, {plain(), plain()}, {w.newHalf()},
		{plain().with(record.PropertyDelay, "1")}, {plain().with(record.PropertyTimerDelaySeconds, "1")}} {
		err := w.call(w.shareToSend(w.topics[topic]), func(b *brokerGroup) error {
			_, err := b.send(request{queue: queue{topic: topic}, objects: objects, born: newBornTime()})
			return err
		})
		if w.note("send at the limit", topic, err); !errors.Is(err, messaging.ErrQuota) {
			violate("quota", "a send to %s at its limit has the result %v", topic, err)
		}
	}
	for range 2 {
		w.consume(step{"consume", group, "oldest", s[3]})
		w.pass(3 * time.Second)
	}
	w.awaitLeader()
	for _, b := range w.cluster {
		b.checkSizes()
	}
	change(command.QuotasChange{Delete: []string{topic + "*"}})
}

// checkSizes compares the sizes that the leader has kept up to date with those that a new node would count.
func (b *brokerGroup) checkSizes() {
	for range 10 { // The leader's loops may store something in between.
		low, end := b.node.Store.LogRange()
		kept, fresh := b.svc.Quotas.Measure(ctx), quota.New(b.node.Store, b.node.Tables, 0, time.Now).Measure(ctx)
		if l, e := b.node.Store.LogRange(); l != low || e != end {
			continue
		}
		if kept.Counting || fresh.Counting || !maps.Equal(kept.Stored, fresh.Stored) {
			violate("stored bytes", "the leader has %v, a new node %v", kept.Stored, fresh.Stored)
		}
		return
	}
}
