package modeltest

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftmq/commitlog/record"
)

// identity tells the sends apart, even those of one object: each try has a born time of its own, and copies keep it.
type identity struct {
	born int64
	body string
}

func (w *world) identify(m *record.Message) id {
	i, ok := w.ids[identity{m.BornTimestamp, string(m.Body)}]
	if !ok || int(i) >= len(w.messages) {
		violate("unknown message", "nobody has sent %.20q of %s", m.Body, m.Topic)
	}
	return i
}

// object is a message as an application has it.
type object struct{ body, properties []byte }

func (o object) with(name, value string) object {
	o.properties = record.AppendProperty(record.AppendPropertiesWithout(nil, o.properties, name), name, value)
	return o
}

func (o object) property(name string) string {
	value, _ := record.Property(o.properties, name)
	return string(value)
}

func (w *world) newObject(tag string) object {
	w.objects++
	o := object{body: fmt.Appendf(nil, "object %d", w.objects)}
	if w.largeEvery > 0 && w.objects%w.largeEvery == 0 {
		o.body = fmt.Appendf(nil, "%-*s", largeBody, o.body)
	}
	return o.with(record.PropertyUniqKey, fmt.Sprintf("%032X", w.objects)).with(record.PropertyTags, tag).
		with(record.PropertyWait, "true")
}

// route returns what the model needs to know about an object for a topic, and creates the topic if it is missing.
func (w *world) route(name string, o object) message {
	t := w.topic(name)
	on := w.shareToSend(t)
	now := time.Now()
	m := message{topic: name, tag: o.property(record.PropertyTags), earliest: now, latest: now, released: true}
	m.on, m.queue = on, int32(len(w.messages))%t.write
	if priority, ok := record.ParsePriority([]byte(o.property(record.PropertyPriority))); ok {
		m.queue = min(priority, t.write-1)
	}
	return m
}

// produce sends objects with one request, and repeats that until it is answered. The client does so, or its node if the
// message is relayed.
func (w *world) produce(m message, objects ...object) (first id, answer sent) {
	first = id(len(w.messages))
	m.at = w.cluster[m.on].logEnd()
	for range objects {
		w.add(m)
	}
	r, tries := request{queue: queue{m.on, m.topic, m.queue}, objects: objects, plain: m.plain}, 0
	if m.ranked {
		r.queue.id = 0 // the broker chooses
	}
	once := m.relayed || w.topics[m.topic].window && objects[0].isRecognized()
	w.must(m.on, func(b *brokerGroup) (err error) {
		if r.repeated = m.relayed && tries > 0; !r.repeated {
			r.born = newBornTime()
		}
		for n, o := range objects {
			if w.ids[identity{r.born, string(o.body)}] = first + id(n); tries == 0 || !once {
				w.mayBeStored(first + id(n))
			}
		}
		tries++
		answer, err = b.send(r)
		return err
	})
	for n := range objects {
		i := first + id(n)
		w.note("send", i, "to", brokerNames[m.on], m.topic, "queue", m.queue, "tries", tries)
		w.messages[i].duplicate = tries > 1 && w.topics[m.topic].window
		if w.messages[i].released = !answer.half; !answer.half {
			w.acknowledge(i)
		}
	}
	return first, answer
}

func newBornTime() int64 {
	time.Sleep(time.Millisecond)
	return time.Now().UnixMilli()
}

// isRecognized reports whether a dedup window promises to store a client's retry of the object only once.
func (o object) isRecognized() bool {
	return o.property(record.PropertyCluster) == "" && o.property(transactionID) == ""
}

// transactionID is the property that Java's producer gives an object after it has sent it as a half message.
const transactionID = "__transactionId__"

func (w *world) sendPlain(s step) {
	for range s.number(2) {
		o, ranked := w.newObject(s[3]), w.topic(s[1]).priority
		if ranked {
			o = o.with(record.PropertyPriority, strconv.Itoa(len(w.messages)%4))
		}
		m := w.route(s[1], o)
		m.ranked = ranked
		m.relayed = s[0] == "relay"
		if t := w.topics[s[1]]; t.fifo {
			n := len(w.messages) % 2
			m.key, m.queue = "key"+strconv.Itoa(n), int32(n)%t.write
			o = o.with(record.PropertyShardingKey, m.key)
		}
		w.produce(m, o)
	}
}

func (w *world) sendBatch(s step) {
	objects := make([]object, s.number(2))
	for i := range objects {
		objects[i] = w.newObject(s[3])
	}
	w.produce(w.route(s[1], objects[0]), objects...)
}

// after makes a message due some time from now.
func (m message) after(d time.Duration) message {
	m.earliest = m.earliest.Add(d)
	m.latest = m.earliest.Add(promptly)
	return m
}

func (w *world) sendDelayed(s step) {
	o := w.newObject(s[3]).with(record.PropertyDelay, s[2])
	w.produce(w.route(s[1], o).after(delayLevels[s.number(2)-1]), o)
}

// timer is a timer message that its producer may recall.
type timer struct {
	id
	handle string
}

func (w *world) sendTimer(s step) {
	o := w.newObject(s[3])
	m := w.route(s[1], o).after(time.Duration(s.number(2)) * time.Second)
	m.timer = true
	i, answer := w.produce(m, o.with(record.PropertyTimerDeliverMillis, strconv.FormatInt(m.earliest.UnixMilli(), 10)))
	w.timers = append(w.timers, timer{i, answer.recallHandle})
}

// recall recalls the newest timer message, also if it is too late for that.
func (w *world) recall(step) {
	if len(w.timers) == 0 {
		return
	}
	t, tries := w.timers[len(w.timers)-1], 0
	w.timers = w.timers[:len(w.timers)-1]
	m := w.messages[t.id]
	err := w.call(m.on, func(b *brokerGroup) error {
		tries++
		return b.recall(m.topic, t.handle)
	})
	switch {
	case err == nil:
		w.note("recall", t.id)
		w.withdraw(t.id, true)
	case m.waitsForTimer() && !m.orphan:
		violate("refusal", "the recall of %v: %v", t.id, err)
	case tries > 1:
		w.withdraw(t.id, false)
	}
}

// transaction is what a producer knows about one of its transactions.
type transaction struct {
	id
	half   sent
	commit bool
	// habit says whether the producer ends it at once (ends), answers a check with its decision (checked) or without
	// one (unsure), is not connected (away), or ends it only after it was given up (late). With a slow local
	// transaction, its checker rolls back, and the decision follows (slow).
	habit string
	ended bool // an end was answered with success
}

func (w *world) begin(topic string, o object, decision, habit string) int {
	i, half := w.produce(w.route(topic, o), o)
	return w.track(transaction{id: i, half: half, commit: decision == "commit", habit: habit})
}

func (w *world) track(t transaction) int {
	w.transactions = append(w.transactions, t)
	w.cluster[t.half.on].reachable(t.half, t.habit != "away")
	return len(w.transactions) - 1
}

func (w *world) newHalf() object {
	return w.newObject("x").with(record.PropertyTransaction, "true").with(record.PropertyProducerGroup, producerGroup)
}

func (w *world) transact(s step) {
	at := w.begin(s[1], w.newHalf(), s[2], s[3])
	if t := &w.transactions[at]; t.habit == "ends" {
		w.end(t, t.half)
	}
}

// transactAgain uses one object for three transactions. An end is not answered, so the next half message may overtake
// it.
func (w *world) transactAgain(s step) {
	o := w.newHalf()
	before := w.begin(s[1], o, "commit", "checked")
	for _, decision := range s[2:] {
		if w.transactions[before].half.hasID {
			o = o.with(transactionID, o.property(record.PropertyUniqKey))
		}
		next := w.begin(s[1], o, decision, "checked")
		w.end(&w.transactions[before], w.transactions[before].half)
		before = next
	}
	w.end(&w.transactions[before], w.transactions[before].half)
}

// end tells the cluster a producer's decision.
func (w *world) end(t *transaction, half sent) {
	m := &w.messages[t.id]
	m.released = t.commit
	tries := 0
	err := w.call(half.on, func(b *brokerGroup) error {
		tries++
		return b.end(half, t.commit, false)
	})
	w.note("end of a transaction", t.id, "commit", t.commit, err)
	if err != nil && tries > 1 && !m.exposed && w.lacksHalf(t) {
		err = nil // The first try has ended the transaction.
	}
	if err != nil && !m.exposed && !(t.ended && w.lacksHalf(t)) {
		violate("refusal", "the end of %v: %v", t.id, err)
	}
	if t.ended = t.ended || err == nil; err == nil && t.commit {
		w.acknowledge(t.id)
	}
}

// endLate ends the oldest open transaction, or else repeats the newest end. A contrary end must change nothing.
func (w *world) endLate(s step) {
	at := slices.IndexFunc(w.transactions, func(t transaction) bool { return t.ended == (s[1] == "contrary") })
	switch {
	case s[1] == "contrary" && at >= 0:
		t := w.transactions[at]
		if w.messages[t.id].stored > 1 {
			return // a check may have ended another half message of it
		}
		if w.messages[t.id].duplicate && !t.commit {
			return // the first rollback has left it open, as docs/applications/dedup.md says
		}
		if w.call(t.half.on, func(b *brokerGroup) error { return b.end(t.half, !t.commit, false) }) == nil {
			violate("contrary end", "%v has ended, and the contrary end is answered with success", t.id)
		}
	case s[1] == "decided" && len(w.transactions) > 0:
		t := &w.transactions[(at+len(w.transactions))%len(w.transactions)]
		w.end(t, t.half)
	}
}

// answer is what a producer does when it is asked about a half message.
func (w *world) answer(on int, half record.Message) {
	i := w.identify(&half)
	at := slices.IndexFunc(w.transactions, func(t transaction) bool { return t.id == i })
	w.note("check of a transaction", i)
	checked := sent{on: on, at: half.PhyOffset, offset: half.QueueOffset}
	if t := &w.transactions[at]; t.ended || t.habit == "checked" || t.habit == "ends" {
		w.end(t, checked)
	} else if t.habit == "slow" {
		err := w.call(on, func(b *brokerGroup) error { return b.end(checked, false, true) })
		w.note("presumed rollback", i, err)
		w.end(t, t.half)
	} else {
		w.cluster[on].unsure(half.QueueOffset)
	}
}

// returnToKept lets an absent producer return if tiered storage keeps its transaction open for the topic's retention.
// The cluster must then ask that producer.
func (w *world) returnToKept(t *transaction) {
	b := w.cluster[t.half.on]
	tables := b.node.Tables
	isKept := tables.TieredStorage() && tables.Retention(w.messages[t.id].topic) > 0
	if t.habit == "away" && isKept && !tables.HalfEnded(t.half.offset) {
		t.habit = "checked"
		b.reachable(t.half, true)
	}
}

// openTransaction returns a violation if a transaction has neither ended, nor is reported as given up or lost. It
// lets the late producers end those that were given up.
func (w *world) openTransaction() *violation {
	var n, least, most int64
	for i := range w.transactions {
		t := &w.transactions[i]
		w.returnToKept(t)
		switch reported := func(m record.Message) bool { return w.identify(&m) == t.id }; {
		case t.ended || w.messages[t.id].exposed:
		case !slices.ContainsFunc(w.cluster[t.half.on].givenUp(), reported):
			return &violation{"forgotten transaction", fmt.Sprintf("%v is neither ended nor given up", t.id)}
		case t.habit == "late":
			w.end(t, t.half)
		default:
			least++
		}
		m := w.messages[t.id]
		mayStay := m.duplicate && !t.commit // Each leader may ignore a rollback after a duplicate.
		if most += int64(m.stored); t.ended && !mayStay {
			most--
		}
	}
	for _, b := range w.cluster {
		n += b.givenUpCount()
	}
	if n < least || n > most {
		return &violation{"wrong transactions", fmt.Sprintf("%d count as given up, not %d to %d", n, least, most)}
	}
	return nil
}

// forward sends on what a listener of a group has got last.
func (w *world) forward(s step) {
	if r := w.last[s[1]]; r != nil {
		w.sendOn(r, s[2], s[3] == "later")
	}
}

// sendOn sends a received object with all its properties, as an application over remoting can.
func (w *world) sendOn(r *received, topic string, later bool) {
	o := object{r.stored.Body, r.properties}
	m, request := w.route(topic, o), topic+" "+string(o.body)
	if w.topics[topic].window && slices.ContainsFunc(w.sentOn[request], w.isHidden) {
		return // no rule can tell this from a retry, as docs/applications/dedup.md says
	}
	if later {
		o, m = o.with(record.PropertyDelay, "1"), m.after(delayLevels[0])
	} else if o.property(record.PropertyDelay) != "" { // it may be delayed once more
		m.latest = m.after(delayLevels[len(delayLevels)-1]).latest
	}
	w.note("sent on", r.id)
	m.plain = r.id%2 == 0
	i, answer := w.produce(m, o)
	w.sentOn[request] = append(slices.Clip(w.sentOn[request]), i)
	if answer.half && m.plain {
		violate("forgotten transaction", "%v has become a half message, which its producer will never end", i)
	} else if answer.half { // it has the properties of its transaction
		w.messages[i].earliest = time.Now()
		w.track(transaction{id: i, half: answer, commit: true, habit: "checked"})
	}
}

// isHidden reports whether a message may still wait for its time or its commit.
func (w *world) isHidden(i id) bool {
	for _, a := range w.accounts {
		if a.of[i].handed {
			return false
		}
	}
	return !w.messages[i].acknowledged || w.messages[i].latest.After(time.Now())
}
