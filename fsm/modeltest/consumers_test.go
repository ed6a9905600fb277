package modeltest

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

// The stock clients:
//
//	pull    Java's or Go's push consumer over remoting. It pulls whatever the group's mode is.
//	java    Java's push consumer that lets the broker assign its queues. It pops or pulls, as the mode says.
//	simple  a simple consumer over gRPC
//	push    a push consumer over gRPC, whose node renews the messages that it holds
var stockClients = oneOf("pull java simple push")

// app is how the application of a group is written and set.
type app struct {
	client    string
	fromFirst bool
	retries   int32 // the client's own limit
}

func (a app) overGRPC() bool { return a.client == "simple" || a.client == "push" }

// consumer is a running client. Of a group's consumers over remoting, the oldest has all queues that are pulled.
type consumer struct {
	app
	group     string
	conn      connection
	socket    chan struct{} // stands for its connections, and is never closed
	lost      []*received   // popped before a rollback that has lost them
	cache     []*received
	queues    map[queue]*pulledQueue
	committed time.Time
	terms     uint64 // at its last commit: a consumer turns to a new leader at once
	greeted   [maxBrokerGroups]bool
	turn      int // of the shares, over gRPC
}

type queue struct {
	on    int
	topic string
	id    int32
}

type pulledQueue struct {
	next    int64
	pending []*received // pulled and not committed
	// outdated says that next is from before a reset.
	outdated bool
	// servedBy is the node that has accepted its last pull. There it commits with its pulls too.
	servedBy *messaging.Service
}

// committable returns the offset of the first message that is not done, and how many messages are before it.
func (q *pulledQueue) committable() (offset int64, done int) {
	if i := slices.IndexFunc(q.pending, func(r *received) bool { return !r.done }); i >= 0 {
		return q.pending[i].stored.QueueOffset, i
	}
	return q.next, len(q.pending)
}

// received is a message in a client.
type received struct {
	id
	delivery
	topic      string       // as the listener sees it
	properties []byte       // likewise
	from       *pulledQueue // nil if it was popped
	until      time.Time    // the end of the invisible time, as the client knows it
	answer     int          // numbers the answers to receives
	done       bool
	// acknowledged says that another delivery of the same record was acknowledged.
	acknowledged bool
	// refused says that a commit of its offset was refused after a rollback.
	refused bool
}

// start starts a consumer, and adds a topic to the group's subscriptions. It replaces the consumers of another client,
// and the older one of two.
func (w *world) start(s step) {
	group, name, a := s[1], s[2], w.app(s[1])
	w.topic(name)
	if a.client != s[3] {
		w.members[group] = nil
	}
	a.client = s[3]
	a.fromFirst = s[5] == "first" && !a.overGRPC()
	w.apps[group] = a
	c, account := w.launch(group), w.accounts[group]
	if len(w.sharesFor(c, name)) == 0 {
		w.heal(nil)
	}
	if _, subscribed := account.topics[name]; subscribed {
		return
	}
	if account.topics[name] = w.subscribe(s[4]); w.pops(c, name) {
		w.pop(c, name, 1)
	} else {
		w.assign(w.members[group][0], name)
	}
}

// sharesFor returns the broker groups in which a consumer reaches a topic. Each gets its heartbeat first.
func (w *world) sharesFor(c *consumer, topic string) []int {
	some := slices.DeleteFunc(w.holders(topic), w.isAway)
	for _, on := range some {
		if !c.greeted[on] {
			w.must(on, func(b *brokerGroup) error { return b.heartbeat(c.group, c.overGRPC()) })
			c.greeted[on] = true
		}
	}
	return some
}

// assign lets a consumer that pulls begin with the shares of a topic that are new to its group.
func (w *world) assign(c *consumer, topic string) {
	for _, on := range w.sharesFor(c, topic) {
		if !w.accounts[c.group].topics[topic].reached[on] {
			for _, q := range w.queuesIn(on, topic) {
				w.open(c, q)
			}
			w.commit(c)
			w.reach(c.group, topic, on, w.apps[c.group].fromFirst)
		}
	}
}

// pop asks each share. Over gRPC they take turns, and the first one that has messages ends the receive.
func (w *world) pop(c *consumer, topic string, n int) {
	shares := w.sharesFor(c, topic)
	c.turn++
	for i := range shares {
		on := shares[(c.turn+i)%len(shares)]
		got := w.receive(c, on, topic, n)
		w.reach(c.group, topic, on, w.apps[c.group].fromFirst)
		if w.keep(c, topic, got); len(got) > 0 && c.overGRPC() {
			return
		}
	}
}

func (w *world) launch(group string) *consumer {
	c, others := &consumer{app: w.apps[group], group: group, queues: map[queue]*pulledQueue{}}, w.members[group]
	c.conn, c.socket = w.newConnection(), make(chan struct{})
	w.members[group] = append(others[max(len(others)-1, 0):], c)
	return c
}

// member returns the consumer that the first two arguments of a step name, or nil.
func (w *world) member(s step) *consumer {
	switch all := w.members[s[1]]; {
	case len(all) == 0:
		return nil
	case s[2] == "oldest":
		return all[0]
	default:
		return all[len(all)-1]
	}
}

func (w *world) stop(s step) {
	c := w.member(s)
	if c != nil && s[3] == "close" {
		w.commit(c)
	}
	w.members[s[1]] = slices.DeleteFunc(w.members[s[1]], func(other *consumer) bool { return other == c })
}

func (w *world) fetchOnly(s step) {
	if c := w.member(s); c != nil {
		w.fetch(c, s.number(3))
	}
}

func (w *world) workOnly(s step) {
	if c := w.member(s); c != nil {
		w.work(c, s[3])
	}
}

func (w *world) consume(s step) {
	if c := w.member(s); c != nil {
		w.fetch(c, pop.MaxMessages)
		w.work(c, s[3])
		w.commit(c)
	}
}

// consumeAll lets a group consume until it gets nothing more.
func (w *world) consumeAll(group string) {
	if len(w.members[group]) == 0 && w.apps[group].client != "" {
		w.launch(group)
	}
	for _, c := range w.members[group] {
		for w.fetch(c, pop.MaxMessages); len(c.cache) > 0; w.fetch(c, pop.MaxMessages) {
			w.work(c, "o")
		}
		w.commit(c)
	}
}

func (w *world) pops(c *consumer, topic string) bool {
	return c.overGRPC() || c.client == "java" && w.cluster[w.holders(topic)[0]].popMode(c.group, topic)
}

// fetch fills a consumer's cache with at most n messages of each queue that it pulls and each topic that it pops.
func (w *world) fetch(c *consumer, n int) {
	var pulled []queue
	for _, topic := range slices.Sorted(maps.Keys(w.accounts[c.group].topics)) {
		if w.pops(c, topic) {
			w.pop(c, topic, n)
			continue
		} else if c == w.members[c.group][0] {
			w.assign(c, topic)
		}
		if pulled = append(pulled, w.queuesOf(topic)...); c.client == "java" {
			pulled = append(pulled, w.queuesOf(record.PopRetryTopic(c.group, topic))...)
		}
	}
	if !c.overGRPC() && c == w.members[c.group][0] {
		for _, q := range append(pulled, w.queuesOf(record.RetryPrefix+c.group)...) {
			if !w.isAway(q.on) {
				w.pull(c, q, n)
			}
		}
	}
}

func (w *world) queuesOf(topic string) (all []queue) {
	for on := range w.cluster {
		all = append(all, w.queuesIn(on, topic)...)
	}
	return all
}

func (w *world) queuesIn(on int, topic string) (all []queue) {
	for i := range w.cluster[on].readQueues(topic) {
		all = append(all, queue{on, topic, i})
	}
	return all
}

func (w *world) receive(c *consumer, on int, topic string, n int) (got []delivery) {
	if !c.overGRPC() {
		w.loseOrder(c.group, topic)
	}
	failures := w.network.reads.failures()
	w.must(on, func(b *brokerGroup) (err error) {
		got, err = b.receive(c.group, topic, w.accounts[c.group].topics[topic].tag, n, w.apps[c.group])
		if err != nil {
			w.loseAnswer(c.group, topic)
		}
		return err
	})
	w.receiveFailed = w.network.reads.failures() > failures
	w.catchUp()
	return got
}

// keep puts popped messages into a consumer's cache.
func (w *world) keep(c *consumer, topic string, got []delivery) {
	w.answers++
	for _, d := range got {
		r := &received{id: w.identify(&d.stored), delivery: d, topic: topic, answer: w.answers}
		r.until = time.UnixMilli(d.handle.PopTime + d.handle.Invisible)
		w.note("pop", c.group, r.id, "from", brokerNames[d.on], string(d.stored.Topic), "attempt", d.attempt)
		if w.hand(c.group, r.id, topic, r.until); d.handle.Ordered {
			w.chain(c.group, r.id)
		}
		if c.client != "java" || w.javaAccepts(c, r) {
			c.cache = append(c.cache, r)
		}
	}
	w.judgeRanks(c.group, topic, got)
	w.showHeads(c)
}

// showHeads notes what a simple consumer can work on. Its application has asked for these messages itself, so its
// silence is its failure. That does not hold for a message which must wait for an earlier one.
func (w *world) showHeads(c *consumer) {
	for i, r := range c.cache {
		if c.client == "simple" && !slices.ContainsFunc(c.cache[:i], r.follows) {
			w.show(c.group, r.id)
		}
	}
}

// follows reports whether r must wait for an earlier message that came with it.
func (r *received) follows(earlier *received) bool {
	key := func(r *received) string {
		return object{properties: r.stored.Properties}.property(record.PropertyShardingKey)
	}
	return (key(r) != "" || r.handle.Ordered && !r.handle.Retry) && key(r) == key(earlier) &&
		r.answer == earlier.answer && r.handle.Retry == earlier.handle.Retry &&
		r.handle.QueueID == earlier.handle.QueueID
}

// javaAccepts does what Java's client does with a popped message. It makes a handle only for a message that has none
// among its properties, and acknowledges one that has come too often without showing it to the listener.
func (w *world) javaAccepts(c *consumer, r *received) bool {
	o := object{properties: r.stored.Properties}
	if stored := o.property(popCheckpoint); stored == "" {
		o = o.with(popCheckpoint, r.handle.Text("b"))
	} else if h, err := pop.ParseHandle(stored); err == nil {
		r.handle, r.until = h, time.UnixMilli(h.PopTime+h.Invisible)
	}
	if o.property(record.PropertyFirstPopTime) == "" {
		o = o.with(record.PropertyFirstPopTime, strconv.FormatInt(r.handle.PopTime, 10))
	}
	if r.properties = o.properties; r.attempt-1 > w.apps[c.group].retries {
		w.note("acknowledged unseen", c.group, r.id)
		w.ack(c, r)
		return false
	}
	return true
}

const popCheckpoint = "POP_CK"

// open gives a consumer a queue to pull, at the offset that a stock client would begin with.
func (w *world) open(c *consumer, q queue) *pulledQueue {
	if c.queues[q] == nil {
		w.awaitLeader()
		c.queues[q] = &pulledQueue{next: w.cluster[q.on].startOffset(c, q, w.apps[c.group].fromFirst)}
		_, behind := w.split(q, c.queues[q].next)
		w.takeOver(c.group, behind)
		w.loseOrder(c.group, q.topic)
	}
	return c.queues[q]
}

// split returns the messages of a queue before an offset, and the others.
func (w *world) split(q queue, offset int64) (before, behind []id) {
	for _, m := range w.cluster[q.on].scan(q, 0) {
		if m.QueueOffset < offset {
			before = append(before, w.identify(&m))
		} else {
			behind = append(behind, w.identify(&m))
		}
	}
	return before, behind
}

func (w *world) pull(c *consumer, q queue, n int) {
	from, subscriptions := w.open(c, q), w.accounts[c.group].topics
	var got pulled
	w.must(q.on, func(b *brokerGroup) (err error) {
		var filter messaging.Filter // A retry topic has none.
		if _, subscribed := subscriptions[q.topic]; subscribed {
			b.announce(c.conn, c.group, subscriptions)
			filter = b.announcedFilter(c.conn, c.group, q.topic)
		}
		if err := w.moveBackIfStale(c, q); err != nil {
			return err
		}
		from.servedBy = b.svc
		got, err = b.pull(c.group, q, from, filter, n)
		return err
	})
	if got.moved {
		w.followReset(c, q)
		w.pull(c, q, n)
		return
	}
	from.next = got.next
	for _, m := range got.messages {
		r := &received{id: w.identify(&m), delivery: delivery{on: q.on, stored: m}, topic: q.topic, from: from}
		o := object{properties: m.Properties}.with("MIN_OFFSET", strconv.FormatInt(got.first, 10)).
			with("MAX_OFFSET", strconv.FormatInt(got.end, 10))
		if r.properties = o.properties; q.topic == record.RetryPrefix+c.group {
			r.topic = cmp.Or(o.property(record.PropertyRetryTopic), q.topic)
		} else {
			r.topic, _ = record.PopOrigin(c.group, q.topic)
		}
		w.note("pull", c.group, r.id, "from", brokerNames[q.on], q.topic, "queue", q.id, "offset", m.QueueOffset)
		w.hand(c.group, r.id, r.topic, time.Time{})
		c.cache, from.pending = append(c.cache, r), append(from.pending, r)
	}
}

// moveBackIfStale is the check of a pull's offsets. A consumer that is moved drops what it has of the queue, and
// commits its new offset.
func (w *world) moveBackIfStale(c *consumer, q queue) error {
	from, guard := c.queues[q], w.cluster[q.on].svc.Rollback
	commit, _ := from.committable()
	sender := w.cluster[q.on].consumerIn(c, q)
	resume, stale := w.cluster[q.on].verdict(func() (int64, bool) { return guard.Pull(sender, from.next, commit) })
	if !stale {
		return nil
	}
	w.requireRollback(c, q)
	w.note("moved back", c.group, q, "from", from.next, "to", resume)
	c.cache = slices.DeleteFunc(c.cache, func(r *received) bool { return r.from == from })
	from.next, from.pending = resume, nil
	_, behind := w.split(q, resume)
	w.takeOver(c.group, behind)
	_, stale = w.cluster[q.on].verdict(func() (int64, bool) { return guard.Pull(sender, resume, resume) })
	if stale {
		violate("refusal", "%s is moved back to offset %d of %v, which is stale too", c.group, resume, q)
	}
	return w.cluster[q.on].commit(c.group, map[queue]int64{q: resume})
}

// commit stores for each queue that a consumer pulls the offset of its first message that is not done.
func (w *world) commit(c *consumer) {
	for _, on := range slices.DeleteFunc(w.all(), w.isAway) {
		w.commitIn(c, on)
	}
	c.committed, c.terms = time.Now(), w.terms()
}

func (w *world) commitIn(c *consumer, on int) {
	w.awaitLeader()
	offsets, finished := map[queue]int64{}, []*received(nil)
	for q, from := range c.queues {
		if q.on != on {
			continue
		}
		offset, n := from.committable()
		svc := w.cluster[on].svc
		sender := w.cluster[on].consumerIn(c, q)
		resume, stale := w.cluster[on].verdict(func() (int64, bool) { return svc.Rollback.Commit(sender, offset) })
		if stale && from.servedBy != svc {
			w.requireRollback(c, q)
			w.note("stale commit", c.group, q, offset)
			for _, r := range from.pending[:n] {
				r.refused = true
			}
			if _, has := w.cluster[on].node.Tables.ConsumerOffset(c.group, q.topic, q.id); !has {
				offsets[q] = resume // The node keeps the place of the consumer group.
			}
			continue
		}
		offsets[q] = offset
		for _, r := range from.pending[:n] {
			if !w.hasMovedAfterRefusal(c.group, q, r) {
				finished = append(finished, r)
			}
		}
		from.pending = from.pending[n:]
	}
	w.must(on, func(b *brokerGroup) error { return b.commit(c.group, offsets) })
	for _, r := range finished {
		if !w.awaitsReset(c.group, r) {
			w.finish(c.group, r.id)
		}
	}
}

// hasMovedAfterRefusal reports whether the leader has moved a retry to another retry topic after it refused the commit
// of that retry. The redelivery that the refusal causes then comes from the copy, which a later commit does not finish.
func (w *world) hasMovedAfterRefusal(group string, q queue, r *received) bool {
	if !r.refused || !strings.HasPrefix(q.topic, record.RetryPrefix) {
		return false
	}
	stored, has := w.cluster[q.on].node.Tables.ConsumerOffset(group, q.topic, q.id)
	return has && stored > r.stored.QueueOffset
}

// release takes the queues of some shares from a consumer, with the messages that it has pulled from them.
func (c *consumer) release(topic string, shares []int) {
	for q, from := range c.queues {
		if q.topic == topic && slices.Contains(shares, q.on) {
			c.cache = slices.DeleteFunc(c.cache, func(r *received) bool { return r.from == from })
			delete(c.queues, q)
		}
	}
}

// work gives the messages of a consumer's cache to a listener.
func (w *world) work(c *consumer, listener string) {
	w.acknowledgeLost(c)
	for turn := 0; len(c.cache) > 0 && listener[turn%len(listener)] != '-'; {
		r := c.cache[0]
		if c.client == "java" && r.from == nil && !time.Now().Before(r.until) {
			w.note("expired in the cache", c.group, r.id)
			c.cache = c.cache[1:]
			continue
		}
		w.callListener(c, r, listener[turn%len(listener)])
		turn++
		w.showHeads(c)
		w.catchUp()
	}
}

// callListener gives the first message of a consumer's cache to its listener.
func (w *world) callListener(c *consumer, r *received, outcome byte) {
	fails := outcome == 'f' || outcome == 'r'
	w.note("listener", c.group, r.id, string(outcome))
	if w.listen(c.group, r.id, !fails); !c.overGRPC() {
		w.last[c.group] = r
	}
	if outcome == 'm' && c.client == "simple" {
		w.postpone(c, r)
	}
	if outcome == 's' || outcome == 'm' {
		w.pass(invisible + promptly)
	} else if outcome == 'l' && !c.overGRPC() {
		w.sendOn(r, r.topic, true)
	}
	switch c.cache = c.cache[1:]; {
	case outcome == 'r' && r.from != nil:
		w.sendRetry(c, r)
	case fails:
		w.fail(c, r)
	default:
		w.succeed(c, r)
	}
}

// callBack is call for a consumer's request about a message, which fails if its broker group cannot be reached.
func (w *world) callBack(r *received, try func(*brokerGroup) error) error {
	if w.isAway(r.on) {
		return errAway
	}
	return w.call(r.on, try)
}

func (w *world) postpone(c *consumer, r *received) {
	err := w.callBack(r, func(b *brokerGroup) (err error) {
		r.handle, err = b.postpone(c.group, r.topic, r.handle, 2*invisible)
		return err
	})
	if w.note("more time", c.group, r.id, err); err == nil {
		w.hold(c.group, r.id, time.Now().Add(2*invisible))
	}
}

// sendRetry sends a failed message to the group's retry topic, with the properties that it came with. If the
// message's broker group is away, it turns to another one that has the topic.
func (w *world) sendRetry(c *consumer, r *received) {
	o := object{r.stored.Body, r.properties}.with(record.PropertyRetryTopic, r.topic).with(record.PropertyDelay, "3")
	o.properties = record.AppendPropertiesWithout(nil, o.properties, record.PropertyTransaction)
	on := r.on
	if others := w.sharesFor(c, r.topic); w.isAway(on) && len(others) > 0 {
		on, w.messages[r.id].strayed = others[0], true
	}
	retry := request{queue: queue{topic: record.RetryPrefix + c.group}, objects: []object{o}}
	retry.failures, retry.retries = r.stored.ReconsumeTimes+1, w.apps[c.group].retries
	w.must(on, func(b *brokerGroup) error {
		retry.born = newBornTime()
		w.ids[identity{retry.born, string(o.body)}] = r.id
		w.sendBack(c.group, r.id)
		w.accounts[c.group].of[r.id].expired = false // for the broker it is a new message
		_, err := b.send(retry)
		return err
	})
	w.note("own retry", c.group, r.id)
	r.done = true
}

func (w *world) succeed(c *consumer, r *received) {
	switch {
	case r.from != nil:
		r.done = true
	case c.client == "java" && !time.Now().Before(r.until): // the client discards the result
	case !w.ack(c, r):
		c.dropMessageGroup(r)
	}
}

func (w *world) ack(c *consumer, r *received) (ok bool) {
	w.hold(c.group, r.id, time.Time{})
	err := w.callBack(r, func(b *brokerGroup) (err error) {
		ok, err = b.ack(c.group, r.topic, r.handle)
		return err
	})
	w.note("acknowledgement", c.group, r.id, ok, err)
	if ok && !r.acknowledged && (c.overGRPC() || !w.isBehind(c.group, r.id)) {
		w.finish(c.group, r.id)
		w.markAcknowledged(c.group, r)
	}
	return ok
}

// markAcknowledged marks the other deliveries of the same record, which consumers have after an operator's release.
// Their acknowledgements succeed too, but finish no further copy.
func (w *world) markAcknowledged(group string, r *received) {
	for _, member := range w.members[group] {
		for _, other := range member.cache {
			if other.id == r.id && other.on == r.on && other.stored.PhyOffset == r.stored.PhyOffset {
				other.acknowledged = true
			}
		}
	}
}

// dropMessageGroup is what a consumer of FIFO messages does after one that it could not finish: it leaves the later
// ones of that message group untried, as docs/applications/pop.md advises.
func (c *consumer) dropMessageGroup(r *received) {
	c.cache = slices.DeleteFunc(c.cache, func(later *received) bool { return c.overGRPC() && later.follows(r) })
}

func (w *world) fail(c *consumer, r *received) {
	switch {
	case r.from != nil:
		err := w.callBack(r, func(b *brokerGroup) error {
			w.sendBack(c.group, r.id)
			return b.sendBack(c.group, r.stored.PhyOffset, w.apps[c.group].retries)
		})
		if w.note("send back", c.group, r.id, err); err != nil { // retention has deleted it, or it is out of reach
			w.sendRetry(c, r)
		}
		r.done = true
	case c.client == "simple": // it comes again after its invisible time
		c.dropMessageGroup(r)
	case c.client == "push" && w.cluster[r.on].orderly(c.group): // the client repeats it, and then gives it up
		if w.callBack(r, func(b *brokerGroup) error { return b.giveUp(c.group, r.topic, r.handle) }) != nil {
			c.dropMessageGroup(r)
		}
	case c.client == "push" || time.Now().Before(r.until):
		w.hold(c.group, r.id, time.Time{})
		err := w.callBack(r, func(b *brokerGroup) error { return b.giveBack(c.group, r.topic, r.handle) })
		w.note("returned", c.group, r.id, err)
	}
}

// keepUp is what goes on beside the listeners: consumers that pull commit their offsets, and nodes renew the messages
// of push consumers over gRPC.
func (w *world) keepUp() {
	for _, group := range groups {
		for _, c := range w.members[group] {
			if len(c.queues) > 0 && (time.Since(c.committed) >= commitEvery || c.terms != w.terms()) {
				w.commit(c)
			}
			for _, r := range c.cache {
				if c.client == "push" && time.Until(r.until) < invisible*3/4 && time.Now().Before(r.until) {
					w.renew(c, r)
				}
			}
		}
	}
}

func (w *world) renew(c *consumer, r *received) {
	if w.isAway(r.on) {
		return
	}
	w.must(r.on, func(b *brokerGroup) error {
		ok, err := b.extend(c.group, r.topic, r.handle)
		if ok {
			r.until = time.Now().Add(invisible)
			w.hold(c.group, r.id, r.until)
		}
		return err
	})
}
