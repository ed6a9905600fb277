package modeltest

import (
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// topic is how an operator has set a topic.
type topic struct {
	read, write  int32
	fifo, window bool
	priority     bool
	keeping      string // a further attribute, or ""
	shares       [maxBrokerGroups]share
}

// topic returns a topic, which it creates if it is missing.
func (w *world) topic(name string) topic {
	if _, ok := w.topics[name]; !ok {
		w.putTopic(name, topic{read: 2, write: 2})
	}
	return w.topics[name]
}

func (w *world) putTopic(name string, t topic) {
	_, exists := w.topics[name]
	if !exists && t.shares == (topic{}).shares {
		t.shares = w.firstShares(t)
	}
	w.topics[name] = t
	w.mustIn(w.holders(name), func(b *brokerGroup) error { return b.putTopic(name, t) })
	if !exists && len(w.holders(name)) > 1 {
		w.awaitCopies()
	}
}

func (w *world) createTopic(s step) {
	if _, ok := w.topics[s[1]]; !ok {
		n := int32(s.number(3))
		t := topic{read: n, write: n, fifo: s[2] == "fifo", window: s[2] == "window", priority: s[2] == "priority"}
		w.putTopic(s[1], t)
	}
}

// setQueues never lowers the number of queues that are read: that hides messages on purpose.
func (w *world) setQueues(s step) {
	t := w.topic(s[1])
	t.write = int32(s.number(2))
	t.read = max(t.read, t.write)
	w.putTopic(s[1], t)
}

// shrinkTopic leaves one queue. Only kept programs have this step, at a moment when the other queues are empty.
func (w *world) shrinkTopic(s step) {
	t := w.topic(s[1])
	t.read, t.write = 1, 1
	w.putTopic(s[1], t)
}

func (w *world) setWindow(s step) {
	t := w.topic(s[1])
	t.window = s[2] != "0" && len(w.holders(s[1])) == 1 // One-Window
	w.putTopic(s[1], t)
}

// app returns the application of a group. One of a group that is created at its first use has the default limit.
func (w *world) app(group string) app {
	if _, ok := w.apps[group]; !ok {
		w.apps[group] = app{retries: command.DefaultRetries}
	}
	return w.apps[group]
}

func (w *world) setLimit(s step) {
	w.app(s[1])
	w.mustIn(w.all(), func(b *brokerGroup) error { return b.setLimit(s[1], int32(s.number(2))) })
}

// setOwnLimit starts the consumers of a group again with another limit of their own.
func (w *world) setOwnLimit(s step) {
	a := w.app(s[1])
	a.retries = int32(s.number(2))
	w.apps[s[1]], w.members[s[1]] = a, nil
}

func (w *world) setOrderly(s step) {
	w.mustIn(w.all(), func(b *brokerGroup) error { return b.setOrderly(s[1]) })
}

func (w *world) setMode(s step) {
	group, name, pops := s[1], s[2], s[3] == "pop"
	w.topic(name)
	w.app(group)
	w.mustIn(w.holders(name), func(b *brokerGroup) error { return b.setMode(group, name, pops) })
	w.rebalance(group, name)
}

// rebalance takes the queues of a topic from the consumers that are to pop it now.
func (w *world) rebalance(group, topic string) {
	for _, c := range w.members[group] {
		if c.client == "java" && w.pops(c, topic) {
			w.commit(c)
			c.release(topic, w.all())
			c.release(record.PopRetryTopic(group, topic), w.all())
		}
	}
}

// reset moves a group in one or all queues of each share. Its consumers keep running.
func (w *world) reset(s step) {
	if w.accounts[s[1]].topics[s[2]].joined {
		w.need(w.all()...)
		for _, on := range w.holders(s[2]) {
			w.must(on, func(b *brokerGroup) error { return b.heartbeat(s[1], true) }) // The group must exist there.
			w.resetShare(s, on)
		}
	}
}

func (w *world) resetShare(s step, on int) {
	group, name := s[1], s[2]
	queues, counted := w.queuesIn(on, name), w.accounts[group].topics[name].reached[on]
	if s[3] != "all" {
		queues = queues[:1]
	}
	resume := w.emptyCaches(group, name, on)
	w.catchUp()
	plan := w.cluster[on].planReset(group, queues, s[4])
	var before, behind []id
	for _, q := range queues {
		a, b := w.split(q, plan.to[q.id])
		if before = append(before, a...); !plan.forward {
			behind = append(behind, b...)
		}
	}
	w.note("reset", group, plan.to, "skips", plan.skipped, "repeats", plan.again)
	was, now := w.figures()[group], time.Now()
	w.must(on, func(b *brokerGroup) error { return b.reset(group, plan) })
	resume(plan)
	w.reach(group, name, on, false)
	w.model.reset(group, before, behind, plan.skipped)
	if is := w.figures()[group]; counted && now.Equal(time.Now()) && is.lag != was.lag-plan.skipped+plan.again {
		violate("wrong question", "a reset of %s was to skip %d and repeat %d, and the lag goes from %d to %d", group,
			plan.skipped, plan.again, was.lag, is.lag)
	}
}

func (w *world) resend(s step)  { w.settleDeadLetters(s[1], s[2] == "all", true) }
func (w *world) discard(s step) { w.settleDeadLetters(s[1], false, false) }

// settleDeadLetters resends or discards all dead letters of a group, or the newest one.
func (w *world) settleDeadLetters(group string, all, resend bool) {
	a := w.accounts[group]
	if w.discardStranded(group); len(a.dead) == 0 {
		return
	}
	from, where := a.dead[len(a.dead)-1].offset, []int{a.dead[len(a.dead)-1].on}
	if all {
		from, where = 0, w.all()
	}
	for _, on := range where {
		if !slices.ContainsFunc(a.dead, func(d deadLetter) bool { return d.on == on }) {
			continue
		}
		to := a.nextDead[on]
		w.note("settled dead letters", group, "from", brokerNames[on], from, "resent", resend)
		w.settle(group, on, from, resend)
		w.must(on, func(b *brokerGroup) error {
			if all {
				return b.resendAll(group, to)
			}
			return b.settleOne(group, from, resend)
		})
	}
}

func (w *world) deleteTopic(s step) {
	w.model.deleteTopic(s[1]) // first, because a transaction may be committed while the shares are deleted
	w.dropShares(s[1], w.holders(s[1]))
	delete(w.topics, s[1])
}

// dropShares deletes a topic in some broker groups. The losses in it are forgotten.
func (w *world) dropShares(name string, shares []int) {
	w.mustIn(shares, func(b *brokerGroup) error { return b.deleteTopic(name) })
	w.catchUp()
	all := w.figures()
	for _, group := range groups {
		w.accounts[group].lost = min(w.accounts[group].lost, all[group].lost)
		for _, c := range w.members[group] {
			c.release(name, shares)
			c.release(record.PopRetryTopic(group, name), shares)
		}
	}
}

func (w *world) deleteGroup(s step) {
	delete(w.members, s[1])
	delete(w.apps, s[1])
	w.mustIn(w.all(), func(b *brokerGroup) error { return b.deleteGroup(s[1]) })
	w.model.deleteGroup(s[1])
}

// deleteOld has retention delete the segments that are older than some seconds. With 0, that is all that was sent.
func (w *world) deleteOld(s step) {
	for _, on := range w.all() {
		w.deleteOldIn(on, s)
	}
}

func (w *world) deleteOldIn(on int, s step) {
	was, now := w.checkLive(), time.Now()
	b, age := w.cluster[on], time.Duration(s.number(1))*time.Second
	quiet, end := w.isQuiet(b, age), b.logEnd()
	var below int64
	var lost map[string]int64
	w.deletesOnlyWhatItMust(b, age, func() { below, lost = b.deleteOlder(age) })
	if quiet && b.leads() {
		b.checkEmptyBelow(end)
	}
	w.note("retention", brokerNames[on], "below", below, "lost", lost)
	w.trim(on, below, lost)
	for group, is := range w.checkLive() {
		gone := was[group].lag + was[group].dead - is.lag - is.dead
		if now.Equal(time.Now()) && gone != lost[group] && slices.Contains(groups, group) {
			violate("wrong losses", "retention takes %s from %+v to %+v", group, was[group], is)
		}
	}
}

func (w *world) elect(s step) {
	w.need(home)
	w.electIn(home, s[1] == "other")
}

// electIn gives a broker group a new leader. Beside another one it may have been without for longer than an election.
func (w *world) electIn(on int, other bool) {
	since := w.cluster[on].idle.Load()
	began := time.Now()
	w.cluster[on].elect(other)
	if since != nil && len(w.cluster) > 1 {
		w.resume(on, *since)
	}
	if other {
		w.restarted(on, began)
	}
}

// interrupt makes the leader lose its office while one of its next entries is in flight.
func (w *world) interrupt(s step) { w.cluster[home].interrupt(s.number(2), s[1] == "committed") }
