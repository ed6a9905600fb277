package modeltest

import (
	"maps"
	"slices"
	"time"

	"raftmq/fsm/lite"
)

// liteModel knows each stream of the parent topic, and exactly how far each consumer group is in it. It reads no link
// and no note: the parent's queues tell it which messages are stored, and which are gone.
type liteModel struct {
	hasParent bool
	streams   map[string]*stream // by name
	accounts  map[string]*liteAccount
	// stored counts the records of each body, and tries the requests that may have stored such a record.
	stored, tries map[string]int
	seenTo        int64 // the end of the log when the model last read the queues
	// doubtUntil is until when messages may be held for a receive whose client has not got them.
	doubtUntil time.Time
}

// stream is one life of a name. Its messages below the offset first are gone.
type stream struct {
	messages []liteMessage // by offset
	first    int64
}

type liteMessage struct {
	body                  string
	position, queueOffset int64
	queueID               int32
	millis                int64 // its store time, which may be wrong
	stored                time.Time
}

// liteAccount is what the model knows about a consumer group that is bound to the parent.
type liteAccount struct {
	mode          string
	subscribed    map[liteSubscription]bool
	progress      map[string]*progress // by name
	lost, expired int64
}

type liteSubscription struct{ client, name string }

// progress is how far a consumer group is in a stream. Its offset stays when the messages there are lost.
type progress struct {
	offset int64
	loans  map[int64]loan // by offset
}

// loan is the last delivery of an unfinished message.
type loan struct {
	batch        int
	until        time.Time
	acknowledged bool // before an earlier message
	client       string
	// graceEnd is from when on the leader may end the loan, because its client has lost the name. It may be zero.
	graceEnd time.Time
}

// beginGrace marks the loans whose clients have lost their names in a call that began at a time.
func (a *liteAccount) beginGrace(began time.Time) {
	for name, p := range a.progress {
		for offset, l := range p.loans {
			if l.graceEnd.IsZero() && !a.wants(l.client, name) {
				l.graceEnd = began.Add(lite.Grace)
				p.loans[offset] = l
			}
		}
	}
}

func (l loan) isRevocable(at time.Time) bool { return !l.graceEnd.IsZero() && !at.Before(l.graceEnd) }

// isSurelyHeld reports whether a message from an offset on has a loan that cannot have ended.
func (p *progress) isSurelyHeld(from int64) bool {
	for offset, l := range p.loans {
		if offset >= from && !l.acknowledged && l.until.After(time.Now()) && !l.isRevocable(time.Now()) {
			return true
		}
	}
	return false
}

func newLiteModel() liteModel {
	return liteModel{
		streams:  map[string]*stream{},
		accounts: map[string]*liteAccount{},
		stored:   map[string]int{},
		tries:    map[string]int{},
	}
}

func cloneEach[V any](all map[string]*V, deepen func(*V)) map[string]*V {
	clones := map[string]*V{}
	for key, value := range all {
		clones[key] = new(*value)
		deepen(clones[key])
	}
	return clones
}

func (m liteModel) clone() liteModel {
	m.stored, m.tries = maps.Clone(m.stored), maps.Clone(m.tries)
	m.streams = cloneEach(m.streams, func(s *stream) { s.messages = slices.Clone(s.messages) })
	m.accounts = cloneEach(m.accounts, func(a *liteAccount) {
		a.subscribed = maps.Clone(a.subscribed)
		a.progress = cloneEach(a.progress, func(p *progress) { p.loans = maps.Clone(p.loans) })
	})
	return m
}

func (s *stream) end() int64 { return int64(len(s.messages)) }

func (a *liteAccount) in(name string) *progress {
	if a.progress[name] == nil {
		a.move(name, 0)
	}
	return a.progress[name]
}

// move sets an offset, and makes all earlier handles of the stream void.
func (a *liteAccount) move(name string, offset int64) {
	a.progress[name] = &progress{offset, map[int64]loan{}}
}

func (a *liteAccount) wants(client, name string) bool {
	return a.mode == "wildcard" || a.subscribed[liteSubscription{client, name}]
}

// next is the offset of the message that must come next.
func (p *progress) next(s *stream) int64 { return max(p.offset, s.first) }

// unacknowledged returns the first offset from another offset on whose message is not acknowledged.
func (p *progress) unacknowledged(from int64) int64 {
	for p.loans[from].acknowledged {
		from++
	}
	return from
}

// heldUntil returns when the last delivery of the messages from an offset on ends.
func (p *progress) heldUntil(from int64) (until time.Time) {
	for offset, l := range p.loans {
		if offset >= from && !l.acknowledged && l.until.After(until) {
			until = l.until
		}
	}
	return until
}

// knowsOffsets is false while a consumer group has acknowledged a message behind a lost message.
func (m *liteModel) knowsOffsets(a *liteAccount) bool {
	for name, s := range m.streams {
		if p := a.in(name); p.loans[p.next(s)].acknowledged {
			return false
		}
	}
	return true
}

// store judges a new record of the parent.
func (m *liteModel) store(name string, msg liteMessage) {
	m.stored[msg.body]++
	if m.stored[msg.body] > m.tries[msg.body] {
		violate("unknown message", "%s is stored more often than it was sent", msg.body)
	}
	if m.streams[name] == nil {
		m.streams[name] = &stream{}
	}
	m.streams[name].messages = append(m.streams[name].messages, msg)
}

// lose takes the messages that are gone from their streams. Each consumer group loses those that it has not finished.
func (m *liteModel) lose(isGone func(liteMessage) bool) (lost int) {
	for name, s := range m.streams {
		for ; s.first < s.end() && isGone(s.messages[s.first]); s.first++ {
			for _, a := range m.accounts {
				if a.in(name).offset <= s.first {
					a.lost++
					lost++
				}
			}
		}
		if s.first == s.end() {
			m.endStream(name)
		}
	}
	return lost
}

// endStream counts the unfinished messages of a stream as expired. The next message of its name has the offset 0.
func (m *liteModel) endStream(name string) {
	s := m.streams[name]
	for _, a := range m.accounts {
		a.expired += s.end() - a.in(name).next(s)
		delete(a.progress, name)
	}
	delete(m.streams, name)
}

// hand judges the messages of one name in a batch.
func (m *liteModel) hand(c liteClient, name string, batch []liteDelivery) {
	a, s := m.accounts[c.group], m.streams[name]
	p := a.in(name)
	switch {
	case !a.wants(c.id, name):
		violate("foreign message", "%v gets %s, and has not subscribed to %s", c, batch[0].body, name)
	case s == nil:
		violate("expired message", "%v gets %s, whose stream has ended", c, batch[0].body)
	case p.isSurelyHeld(p.next(s)):
		violate("shared message", "%v gets %s while a message of %s is held", c, batch[0].body, name)
	}
	p.offset = p.next(s)
	clear(p.loans)
	for i, d := range batch {
		want := p.offset + int64(i)
		if d.handle.Offset != want || want >= s.end() || d.body != s.messages[want].body {
			violate("order", "%v gets %s as offset %d of %s, and must get offset %d", c, d.body, d.handle.Offset, name,
				want)
		}
		p.loans[want] = loan{batch: d.batch, until: d.until(), client: c.id}
	}
}

// handNothing judges an empty batch.
func (m *liteModel) handNothing(c liteClient) {
	a := m.accounts[c.group]
	for name, s := range m.streams {
		p := a.in(name)
		free := time.Since(p.heldUntil(p.offset)) > promptly && time.Since(m.doubtUntil) > promptly
		if free && a.wants(c.id, name) && p.next(s) < s.end() {
			violate("stalled stream", "%v gets nothing, and offset %d of %s waits", c, p.next(s), name)
		}
	}
}

// holds reports whether a handle must still work.
func (m *liteModel) holds(group string, d liteDelivery) bool {
	s, l := m.streams[d.name], m.accounts[group].in(d.name).loans[d.handle.Offset]
	return s != nil && d.handle.Offset >= s.first && l.batch == d.batch && l.until.After(time.Now())
}

// acknowledge finishes a message once all earlier messages of its stream are finished.
func (p *progress) acknowledge(offset int64) {
	p.loans[offset] = loan{acknowledged: true}
	p.offset = p.unacknowledged(p.offset)
}

// bury judges a new dead letter.
func (m *liteModel) bury(group, name, body string) {
	s, p := m.streams[name], m.accounts[group].in(name)
	if s == nil {
		violate("repeated dead letter", "%s is a dead letter of %s after the end of its stream", body, group)
	}
	p.offset = p.unacknowledged(p.next(s))
	if p.loans[p.offset].batch == 0 || s.messages[p.offset].body != body {
		violate("unseen dead letter", "%s is a dead letter of %s, which is at offset %d", body, group, p.offset)
	}
	p.acknowledge(p.offset)
}
