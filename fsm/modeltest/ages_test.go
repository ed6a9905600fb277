package modeltest

import (
	"slices"
	"testing/synctest"
	"time"
)

const (
	// day is the time between the messages of a quiet topic, and between the rounds of its retention.
	day = time.Second
	// longRetention is a retention that no message of a program reaches, and clockError is far more.
	longRetention = time.Hour
	clockError    = 8 * time.Hour
)

// trickle sends one message a day to a topic, while the log keeps messages for two days.
func (w *world) trickle(s step) {
	for range 4 {
		w.sendPlain(step{"send", s[1], "1", "x"})
		w.pass(day)
		w.deleteOld(step{"retention", "2"})
	}
}

// misdate sets the clock of a topic's leader wrong for a moment, in which it stores messages. Retention runs before and
// after the clock is corrected, and must find nothing.
func (w *world) misdate(s step) {
	name, offset := s[1], clockError
	if s[2] == "behind" {
		offset = -clockError
	}
	on := w.shareToSend(w.topic(name))
	b := w.cluster[on]
	if w.agesInDoubt {
		return
	}
	w.must(on, func(b *brokerGroup) error { return b.setRetention(name, longRetention.String()) })
	b.calm() // The next leader would have another clock.
	w.catchUp()
	w.note("wrong clock", brokerNames[on], offset)
	b.setClock(offset)
	b.misdated = true
	for range s.number(3) {
		o := w.newObject("x")
		m := w.route(name, o)
		m.on = on
		w.produce(m, o)
	}
	w.expireNothing(b)
	b.setClock(0)
	w.expireNothing(b)
}

// setClock sets the wall clock of the leader's retention and of its store times.
func (b *brokerGroup) setClock(ahead time.Duration) { b.node.StoreClock.Store(int64(ahead)) }

func (b *brokerGroup) wallClock() time.Time {
	return time.Now().Add(time.Duration(b.node.StoreClock.Load()))
}

func (w *world) expireNothing(b *brokerGroup) {
	w.keepsYounger(longRetention, func() {
		b.check(b.topicRetention().Expire(ctx))
		b.deleteOlder(longRetention)
	})
}

// readable returns the messages in the queues of the applications' topics.
func (w *world) readable() (all []id) {
	synctest.Wait()
	for name := range w.topics {
		for _, q := range w.queuesOf(name) {
			_, messages := w.split(q, 0)
			all = append(all, messages...)
		}
	}
	return all
}

// keepsYounger judges that a call takes no message from its queue that is younger than an age.
func (w *world) keepsYounger(age time.Duration, expire func()) {
	for _, i := range w.youngerThatGo(age, expire) {
		is := time.Since(w.messages[i].earliest)
		violate("early expiry", "%v is gone at the age of %v, and the retention is %v", i, is, age)
	}
}

// youngerThatGo returns the messages below an age that a call takes from their queues.
func (w *world) youngerThatGo(age time.Duration, expire func()) []id {
	before := w.readable()
	expire()
	after := w.readable()
	return slices.DeleteFunc(before, func(i id) bool {
		return time.Since(w.messages[i].earliest) >= age-w.ageError(age) || slices.Contains(after, i)
	})
}

// ageError is by how much a message may expire early or late. After wrong store times, a node knows ages only as
// precisely as it has watched its log grow, which it does once a second.
func (w *world) ageError(age time.Duration) time.Duration {
	switch {
	case w.agesInDoubt:
		return age
	case slices.ContainsFunc(w.cluster, func(b *brokerGroup) bool { return b.misdated }):
		return time.Second
	}
	return 0
}

// isQuiet reports whether all messages in the log have reached an age, so that retention must delete all of them.
// Timer messages that wait may hold that up, and so may store times that were wrong before the node's start.
func (w *world) isQuiet(b *brokerGroup, age time.Duration) bool {
	newest, err := b.node.Store.StoreTimeUpTo(b.logEnd())
	b.check(err)
	waits := func(m message) bool { return m.timer && m.latest.After(time.Now()) }
	return time.Since(time.UnixMilli(newest)) >= age && !b.misdated && !slices.ContainsFunc(w.messages, waits)
}

// checkEmptyBelow judges that the log has no message left below a physical offset.
func (b *brokerGroup) checkEmptyBelow(end int64) {
	first, found, err := b.node.Store.NextMessage(0)
	b.check(err)
	if found && first.PhyOffset < end {
		violate("late expiry", "%s keeps a message that is %v old", brokerNames[b.on],
			time.Since(time.UnixMilli(first.Millis)))
	}
}

// restarted notes that a broker group has a new node, which has only the store times of the messages that it has found.
// If those are wrong, ages are wrong by up to one retention, and delays begin anew, as the manual says.
func (w *world) restarted(on int, since time.Time) {
	if !w.cluster[on].misdated {
		return
	}
	w.agesInDoubt = true
	for i := range w.messages {
		if m := &w.messages[i]; m.on == on && !m.timer && m.latest.After(since) {
			m.latest = time.Now().Add(slices.Max(delayLevels) + promptly)
		}
	}
}
