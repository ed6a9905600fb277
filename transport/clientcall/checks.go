package clientcall

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"raftmq/commitlog/record"
)

const (
	// patientChecks is for how many checks this node waits for a sender that it may just be unable to see.
	patientChecks = 3
	// streamTime is followTime for gRPC producers. Those for Go and Python open a lost stream every five minutes.
	streamTime = 6 * time.Minute
)

// ErrNotSender refuses a rollback. A producer may roll back whatever it does not know.
var ErrNotSender = errors.New("the transaction stays open: only its sender may roll it back while that is connected")

// inquiry is what this node remembers of its checks of one half message.
type inquiry struct {
	origin   origin
	checks   int
	turn     int        // counts the checks that were for other producers
	senders  []Producer // the sender's connections at the last check
	answered bool       // by the sender since the last check
	guarded  bool       // other producers were asked although the sender is there, or may be
}

func (q *inquiry) fromSender(p Producer) bool {
	return q.origin.is(p) || slices.ContainsFunc(q.senders, func(s Producer) bool {
		return s.is(p) || s.isProxyOf(p) || !p.unnamed() && s.ID == p.ID
	})
}

// inquiries has an inquiry for each open half message that this node has checked.
type inquiries struct {
	mu     sync.Mutex
	byHalf map[int64]inquiry
	swept  int // the size after the last sweep
}

func (t *inquiries) get(half int64) inquiry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byHalf[half]
}

func (t *inquiries) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.byHalf)
}

func (t *inquiries) put(half int64, q inquiry, ended func(half int64) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byHalf) > 2*t.swept {
		maps.DeleteFunc(t.byHalf, func(half int64, _ inquiry) bool { return ended(half) })
		t.swept = len(t.byHalf)
	}
	t.byHalf[half] = q
}

// CheckTransaction asks the sender of a half message, on any node, how the transaction has ended. If the sender is gone
// or has not answered the last check, it asks the next of the group's other producers. It reports whether any producer
// was asked. It implements transaction.Checker.
func (c *Calls) CheckTransaction(stored record.View, times int) bool {
	var half record.Message
	if _, err := record.Decode(stored, &half); err != nil {
		c.cfg.Logger.Error("half message is damaged on this node", "queue-offset", stored.QueueOffset(), "error", err)
		return false
	}
	var ok bool
	if half.Topic, half.QueueID, ok = record.RealQueue(half.Properties); !ok {
		return false
	}
	half.Properties = record.WithCheckTimes(half.Properties, times)
	// A producer that could not be reached may have moved to another node.
	asked, tried := c.check(&half)
	if !asked && tried {
		asked, _ = c.check(&half)
	}
	return asked
}

// HasProducer implements transaction.Checker.
func (c *Calls) HasProducer(group, topic string, stored time.Time) bool {
	name := []byte(topic)
	return len(c.localProducers(group, name)) > 0 || len(c.remoteProducers(group, name, stored).list) > 0
}

func (c *Calls) check(half *record.Message) (asked, tried bool) {
	name, _ := record.Property(half.Properties, record.PropertyProducerGroup)
	group, before := string(name), c.inquiries.get(half.QueueOffset)
	silent := len(before.senders) > 0 && !before.answered
	q := inquiry{origin: originOf(half), checks: before.checks, turn: before.turn}
	senders, others, unseen := c.candidates(group, half, q.origin, silent)
	if len(senders)+len(others) == 0 {
		return false, false
	}
	for _, p := range senders {
		q.senders = append(q.senders, p.Producer)
	}
	askOther := len(senders) == 0 || silent
	if q.checks++; askOther {
		q.turn++
	}
	q.guarded = q.turn > 0 && (len(senders) > 0 || unseen && q.checks <= patientChecks)
	c.inquiries.put(half.QueueOffset, q, c.cfg.Tables.HalfEnded) // before the first answer can come
	send := func(p located) bool { return c.sendCheck(p, group, half) }
	// The sender's connections take turns while it is silent: they may belong to several proxies on one host.
	asked = slices.ContainsFunc(rotated(senders, int64(q.turn)), send)
	if askOther {
		asked = slices.ContainsFunc(rotated(others, half.QueueOffset+int64(before.turn)), send) || asked
	}
	return asked, true
}

// rotated returns the producers in the order in which they are tried in a turn.
func rotated(producers []located, turn int64) []located {
	if len(producers) == 0 {
		return nil
	}
	first := turn % int64(len(producers))
	return slices.Concat(producers[first:], producers[:first])
}

// candidates returns the sender's connections and the other producers, in an order that lasts. It asks no other node if
// the sender is here and all is false. unseen says that a sender which was not found may be there nevertheless: a node
// has not answered, or clients are still moving after a failure.
func (c *Calls) candidates(group string, half *record.Message, o origin, all bool) (_, others []located, unseen bool) {
	stored, producers := time.UnixMilli(half.StoreTimestamp), c.localProducers(group, half.Topic)
	if all || !slices.ContainsFunc(producers, func(p located) bool { return o.is(p.Producer) }) {
		remote := c.remoteProducers(group, half.Topic, stored)
		producers, unseen = append(producers, remote.list...), remote.partial || remote.down && o.mark != ""
	}
	if led, inherited := c.ledSince(half); inherited {
		unseen = unseen || led < followTime || led < streamTime && o.mark != ""
	}
	slices.SortFunc(producers, func(a, b located) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr))
	})
	senders := throughProxies(o.among(producers), producers)
	others = throughProxies(producers, producers)
	return senders, slices.DeleteFunc(others, func(p located) bool { return slices.Contains(senders, p) }), unseen
}

// CheckAnswered takes what may be a producer's answer to a check, before it has its effect.
func (c *Calls) CheckAnswered(half int64, by Producer) {
	t := &c.inquiries
	t.mu.Lock()
	defer t.mu.Unlock()
	if q, ok := t.byHalf[half]; ok && q.fromSender(by) {
		q.answered = true
		t.byHalf[half] = q
	}
}

// RollsBack takes a rollback that may be the answer to a check, and reports whether any leader may have sent one. It
// returns ErrNotSender for a rollback that must have no effect. That includes another producer's answer to an earlier
// leader, whose knowledge of the sender is gone: this leader asks again.
func (c *Calls) RollsBack(half *record.Message, by Producer) (checked bool, err error) {
	q, o := c.inquiries.get(half.QueueOffset), originOf(half)
	_, inherited := c.ledSince(half)
	switch unmarked := o.mark == "" && !by.unnamed(); { // over gRPC below feature level 6, the sender is not known
	case c.cfg.Tables.HalfEnded(half.QueueOffset):
		return true, nil
	case q.guarded && !q.fromSender(by), q.checks == 0 && inherited && !o.is(by) && !unmarked:
		return true, ErrNotSender
	}
	return q.checks > 0 || inherited, nil
}

// ledSince returns for how long this node has led, and whether a half message is older than that.
func (c *Calls) ledSince(half *record.Message) (led time.Duration, inherited bool) {
	at := c.leadsSince.Load()
	if at == nil {
		return 0, false
	}
	return c.cfg.Now().Sub(*at), half.StoreTimestamp < at.UnixMilli()
}
