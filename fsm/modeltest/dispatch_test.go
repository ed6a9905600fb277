package modeltest

import "raftmq/commitlog/record"

// lagDispatch starts a consumer while the newest messages are acknowledged, but are not in their queues yet.
func (w *world) lagDispatch(s step) {
	group, name := s[1], s[2]
	w.topic(name)
	w.need(w.all()...)
	for _, b := range w.cluster {
		b.calm() // A node cannot stop while its dispatch is held.
	}
	w.catchUp()
	unused := map[queue]bool{}
	for _, q := range w.queuesOf(name) {
		span := w.cluster[q.on].svc.Span(q.topic, q.id)
		unused[q] = span.End == span.Floor
	}
	for _, b := range w.cluster {
		defer b.holdDispatch()()
	}
	first := len(w.messages)
	w.sendPlain(step{"send", name, s[4], "x"})
	sent := len(w.messages)
	w.start(step{"start", group, name, s[3], "all", "last"})
	// As in RocketMQ, a new consumer group gets all of a queue whose first message is recent.
	a := w.accounts[group]
	for i := first; i < sent; i++ {
		m := &w.messages[i]
		b := w.cluster[m.on]
		recent := b.logEnd()-m.at <= int64(b.limits.recentBytes)
		q := queue{m.on, name, m.queue}
		unused[q] = unused[q] && recent
		if unused[q] && a.wants(m) && a.counts(m) {
			a.of[i].owed = true
		}
	}
	w.fetchOnly(step{"fetch", group, "oldest", "32"})
}

// holdDispatch keeps all further messages out of their queues, until release is called.
func (b *brokerGroup) holdDispatch() (release func()) {
	held, resume := b.node.HoldDispatch()
	_, err := b.send(request{queue: queue{topic: record.BenchmarkTopic}, objects: []object{{body: []byte("last")}}})
	if err != nil {
		resume()
		b.check(err)
	}
	<-held
	b.lagging = true
	return func() {
		b.lagging = false
		resume()
	}
}
