package modeltest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// violation ends a program, as a panic. A program is shrunk to one that breaks the same rule.
type violation struct{ rule, detail string }

func violate(rule, format string, args ...any) { panic(&violation{rule, fmt.Sprintf(format, args...)}) }

// id numbers the messages of a program in the order of their sends.
type id int

func (i id) String() string { return fmt.Sprintf("m%d", int(i)) }

// message is what the model knows about one send.
type message struct {
	topic, tag string
	key        string // the message group, in a FIFO topic
	on         int    // the broker group
	queue      int32
	at         int64     // where the log has its first record
	earliest   time.Time // it must not come before
	latest     time.Time // it is in its queue by then
	timer      bool
	ranked     bool // its queue is the level of its priority
	plain      bool // its producer has no transactions
	relayed    bool // a node repeats its send, as for a client over gRPC

	stored       int  // how often it may have been stored
	released     bool // it may come: it is not recalled, and no transaction holds it back
	acknowledged bool // it must come
	exposed      bool // retention has deleted its first record
	halfTiered   bool // its half message has left the log with tiered storage
	orphan       bool // its topic was deleted
	strayed      bool // a consumer has sent its retry to another broker group
	duplicate    bool // a dedup window may have seen it twice
}

// standing is how far a group is with a message.
type standing struct {
	owed    bool // no listener has consumed it, it is no dead letter, and no operator has given it up
	excused bool // it may be among those that were reported as skipped or lost
	expired bool // its message has expired or was purged, so it must not come
	// copies is how often it may still be handed to a client after all that clients hold is finished, plus those.
	copies  int
	handed  bool      // a client has got it
	seen    bool      // a listener has got it
	chained bool      // it was delivered in the order of its message group
	retried bool      // it may have a copy in a retry topic
	backs   int       // how often it may have been sent back, finished or not
	held    time.Time // until then a client that pops has it
}

type subscription struct {
	tag     string // or "all"
	version int64
	joined  bool // the group has offsets in the topic
	// reached says where it has them. Only there do lag and losses count it, as
	// docs/operations/broker-group-failures.md says.
	reached   [maxBrokerGroups]bool
	unordered bool // something has happened after which no order is promised
}

type deadLetter struct {
	id
	on         int
	offset, at int64
}

// account is what the model knows about a group.
type account struct {
	topics   map[string]subscription
	of       []standing             // by id
	dead     []deadLetter           // those that wait
	nextDead [maxBrokerGroups]int64 // the offset of the next dead letter
	lost     int64                  // what the product has reported as lost
	// allowance is how many of the excused messages may never come, because an operator was told that number.
	allowance int64
	// strays is how many retries a deleted namesake may have left, which the lag counts until they are passed over.
	strays int64
	// awaited has the topics in which it has got offsets with a new share, although it had only a mode.
	awaited map[string]bool
}

// model knows which messages each group must get, and which it may get. It knows nothing of retry topics, handles,
// modes or leaders.
type model struct {
	messages []message // by id
	accounts map[string]*account
	lite     liteModel
}

func newModel() *model {
	m := &model{accounts: map[string]*account{}, lite: newLiteModel()}
	for _, g := range groups {
		m.accounts[g] = &account{topics: map[string]subscription{}, awaited: map[string]bool{}}
	}
	return m
}

func (m *model) clone() *model {
	c := &model{messages: slices.Clone(m.messages), accounts: map[string]*account{}, lite: m.lite.clone()}
	for g, a := range m.accounts {
		b := *a
		b.topics, b.of, b.dead = maps.Clone(a.topics), slices.Clone(a.of), slices.Clone(a.dead)
		b.awaited = maps.Clone(a.awaited)
		c.accounts[g] = &b
	}
	return c
}

// wants reports whether a group has subscribed to a message.
func (a *account) wants(msg *message) bool {
	s, ok := a.topics[msg.topic]
	return ok && !msg.orphan && (s.tag == "all" || s.tag == msg.tag)
}

// add notes a message before its first try.
func (m *model) add(msg message) id {
	m.messages = append(m.messages, msg)
	for _, a := range m.accounts {
		a.of = append(a.of, standing{})
	}
	return id(len(m.messages) - 1)
}

// mayBeStored notes a try that may have stored a message once more.
func (m *model) mayBeStored(i id) {
	m.messages[i].stored++
	for _, a := range m.accounts {
		a.of[i].copies++
	}
}

// acknowledge notes that a send or a commit was answered with success.
func (m *model) acknowledge(i id) {
	msg := &m.messages[i]
	if msg.acknowledged {
		return
	}
	msg.acknowledged = true
	for _, a := range m.accounts {
		a.of[i].owed = a.wants(msg) && a.topics[msg.topic].joined && !a.of[i].handed
	}
}

// withdraw notes a recall. Unless that is certain, the message may still come.
func (m *model) withdraw(i id, certain bool) {
	m.messages[i].acknowledged, m.messages[i].released = false, !certain
	for _, a := range m.accounts {
		a.of[i].owed = false
	}
}

// join notes that a group has got its starting position in a topic. What comes later is its own, in all shares.
func (m *model) join(group, topic string) {
	a := m.accounts[group]
	for i := range m.messages {
		if msg := &m.messages[i]; msg.topic == topic && msg.acknowledged && a.wants(msg) {
			a.of[i].owed = msg.earliest.After(time.Now()) && (!msg.exposed || msg.waitsForTimer())
		}
	}
}

// reach notes that a group has got offsets in a share. What was there before it joined is its own only if it has asked
// for that.
func (m *model) reach(group, topic string, on int, fromFirst bool) {
	a := m.accounts[group]
	s := a.topics[topic]
	if s.reached[on] {
		return
	} else if !s.joined {
		m.join(group, topic)
	}
	s.joined, s.reached[on] = true, true
	a.topics[topic] = s
	for i := range m.messages {
		if msg := &m.messages[i]; fromFirst && msg.topic == topic && msg.on == on && msg.acknowledged && a.wants(msg) {
			a.of[i].owed = a.of[i].owed || !msg.exposed || msg.waitsForTimer()
		}
	}
}

// counts reports whether the figures of a group cover a message's share.
func (a *account) counts(msg *message) bool { return a.topics[msg.topic].reached[msg.on] }

// resume notes that a broker group has a leader again. What became due since it had the last one comes now.
func (m *model) resume(on int, since time.Time) {
	for i := range m.messages {
		msg := &m.messages[i]
		if msg.on == on && msg.latest.After(since) && msg.latest.Before(time.Now().Add(promptly)) {
			msg.latest = time.Now().Add(promptly)
		}
	}
}

func (msg *message) sharesQueueWith(other *message) bool {
	return msg.topic == other.topic && msg.on == other.on && msg.queue == other.queue
}

func (msg *message) waitsForTimer() bool { return msg.timer && msg.earliest.After(time.Now()) }

// hand judges that a client gets a message under a topic's name. One that pops has it until some time.
func (m *model) hand(group string, i id, topic string, until time.Time) {
	a, msg := m.accounts[group], &m.messages[i]
	s := &a.of[i]
	switch {
	case !msg.released:
		violate("withdrawn message", "%s gets %v, which was recalled or is not committed", group, i)
	case time.Now().Before(msg.earliest):
		violate("early message", "%s gets %v %v before its time", group, i, time.Until(msg.earliest))
	case topic != msg.topic:
		violate("wrong topic", "%s gets %v of topic %s as one of %s", group, i, msg.topic, topic)
	case !a.wants(msg) && !s.retried && !msg.orphan:
		violate("foreign message", "%s gets %v, to which it has not subscribed", group, i)
	case s.expired:
		violate("expired message", "%s gets %v, which has expired or was purged", group, i)
	case s.copies <= 0:
		violate("repeated message", "%s gets %v, which is finished, skipped or deleted", group, i)
	case s.copies == 1 && s.held.After(time.Now()):
		violate("shared message", "%s gets %v, which one of its consumers still holds", group, i)
	}
	s.handed, s.held = true, until
	s.retried = s.retried || !until.IsZero()
}

// loseAnswer notes that a leader may have handed out any message of a topic, and has died with the answer.
func (m *model) loseAnswer(group, topic string) {
	for i, msg := range m.messages {
		if s := &m.accounts[group].of[i]; msg.topic == topic && s.copies > 0 && !msg.earliest.After(time.Now()) {
			s.retried = true
		}
	}
}

// show notes that a group's application has got a message.
func (m *model) show(group string, i id) { m.accounts[group].of[i].seen = true }

// listen judges that a listener gets a message.
func (m *model) listen(group string, i id, succeeds bool) {
	a, msg := m.accounts[group], &m.messages[i]
	if msg.key != "" && !msg.orphan && !a.topics[msg.topic].unordered && a.of[i].owed {
		for j, earlier := range m.messages[:i] {
			if s := a.of[j]; s.owed && !s.excused && earlier.key == msg.key && earlier.sharesQueueWith(msg) {
				violate("order", "a listener of %s gets %v before %v of its message group", group, i, id(j))
			}
		}
	}
	m.show(group, i)
	a.of[i].owed = a.of[i].owed && !succeeds
}

// chain notes that a message was delivered in order.
func (m *model) chain(group string, i id) { m.accounts[group].of[i].chained = true }

// isBehind reports whether an unfinished message may precede a message in a queue that was consumed in order. An
// acknowledgement does not finish it then: it comes again if that one does, as docs/applications/pop.md says.
func (m *model) isBehind(group string, i id) bool {
	chained, unfinished := false, false
	for j, s := range m.accounts[group].of {
		if m.messages[j].sharesQueueWith(&m.messages[i]) {
			chained, unfinished = chained || s.chained, unfinished || id(j) != i && s.handed && s.copies > 0
		}
	}
	return chained && unfinished
}

// finish notes that an acknowledgement or a commit of an offset has succeeded. After an operator's release, two
// consumers may acknowledge the same copy.
func (m *model) finish(group string, i id) {
	s := &m.accounts[group].of[i]
	s.copies, s.held = max(s.copies-1, 0), time.Time{}
}

// hold notes a new end of the time for which a client has a message. The zero time means that it has given it back.
func (m *model) hold(group string, i id, until time.Time) { m.accounts[group].of[i].held = until }

// sendBack notes a try that may have stored a copy of a message for a retry.
func (m *model) sendBack(group string, i id) {
	s := &m.accounts[group].of[i]
	s.copies, s.backs, s.retried = s.copies+1, s.backs+1, true
}

// loseOrder notes that a group may get the messages of a topic in any order from now on.
func (m *model) loseOrder(group, topic string) {
	a := m.accounts[group]
	if s, ok := a.topics[topic]; ok {
		s.unordered = true
		a.topics[topic] = s
	}
}

// takeOver notes that a consumer begins to pull a queue. It begins at the first message that waits in the queue itself,
// so those behind it come again, and what clients have popped there is void.
func (m *model) takeOver(group string, behind []id) {
	for _, i := range behind {
		if s := &m.accounts[group].of[i]; s.retried {
			s.copies, s.held = s.copies+1, time.Time{}
		}
	}
}

// judgeDeadLetter judges a new dead letter.
func (m *model) judgeDeadLetter(group string, d deadLetter) {
	a := m.accounts[group]
	s := &a.of[d.id]
	switch {
	case !s.seen:
		violate("unseen dead letter", "%v is a dead letter of %s, and no listener has got it", d.id, group)
	case s.copies <= 0:
		violate("repeated dead letter", "%v is a dead letter of %s although it was finished", d.id, group)
	}
	s.owed, s.copies, s.held = false, s.copies-1, time.Time{}
	a.dead, a.nextDead[d.on] = append(a.dead, d), d.offset+1
}

// settle notes that an operator has resent or discarded the dead letters from an offset on.
func (m *model) settle(group string, on int, from int64, resent bool) {
	a := m.accounts[group]
	a.dead = slices.DeleteFunc(a.dead, func(d deadLetter) bool {
		settled := d.on == on && d.offset >= from
		if s, msg := &a.of[d.id], &m.messages[d.id]; settled && resent {
			s.expired = false // its age begins anew
			s.seen = s.seen && s.copies > 0
			s.owed, s.retried, s.copies = a.wants(msg), true, s.copies+1
			m.loseOrder(group, msg.topic)
		}
		return settled
	})
}

// reset judges that a group goes to a new place in some queues, after the operator was told how many messages that
// skips.
func (m *model) reset(group string, before, behind []id, told int64) {
	a, dropped := m.accounts[group], []id(nil)
	for _, i := range before {
		s := &a.of[i]
		if s.held = (time.Time{}); s.handed || s.retried || s.copies > 1 {
			s.excused = true
		} else if s.copies = 0; s.owed {
			s.owed, dropped = false, append(dropped, i)
		}
	}
	if a.allowance += told - int64(len(dropped)); told < int64(len(dropped)) {
		violate("untold skip", "a reset of %s skips %v, and the operator was told of %d", group, dropped, told)
	}
	for _, i := range behind {
		s, msg := &a.of[i], &m.messages[i]
		if s.handed || s.retried || s.copies == 0 || msg.stored > 1 {
			s.copies++
		}
		s.owed, s.held = a.wants(msg), time.Time{}
		m.loseOrder(group, msg.topic)
	}
}

// trim notes that retention has deleted the log below an offset, and how many messages the product has counted as lost
// by that: for each group, and under "" for none.
func (m *model) trim(on int, below int64, lost map[string]int64) {
	for i := range m.messages {
		msg := &m.messages[i]
		msg.exposed = msg.exposed || msg.on == on && msg.at < below && !msg.waitsForTimer()
	}
	for group, a := range m.accounts {
		waiting := len(a.dead)
		a.dead = slices.DeleteFunc(a.dead, func(d deadLetter) bool { return d.on == on && d.at < below })
		a.lost += lost[group]
		a.allowance += lost[group] + lost[""] - int64(waiting-len(a.dead))
		for i := range a.of {
			s, msg := &a.of[i], &m.messages[i]
			s.excused = s.excused || msg.exposed || msg.strayed
			s.owed = s.owed && (a.counts(msg) || msg.on != on || msg.at >= below || msg.waitsForTimer())
		}
	}
}

// deleteTopic ends all claims to a topic's messages. Retries, and messages that wait for a delay level or a commit, may
// still come.
func (m *model) deleteTopic(topic string) {
	m.abandon(func(msg *message) bool { return msg.topic == topic })
	for _, a := range m.accounts {
		delete(a.topics, topic)
		delete(a.awaited, topic)
	}
}

// deleteShare judges the deletion of a share about which the operator was told that nothing is lost with it.
func (m *model) deleteShare(topic string, on int) {
	inShare := func(msg *message) bool { return msg.topic == topic && msg.on == on && !msg.strayed }
	for group, a := range m.accounts {
		for i, s := range a.of {
			if inShare(&m.messages[i]) && s.owed && !s.excused {
				violate("untold deletion", "%s is owed %v, and its share counts as consumed", group, id(i))
			}
		}
		if s, ok := a.topics[topic]; ok {
			s.reached[on] = false
			a.topics[topic] = s
		}
	}
	m.abandon(inShare)
}

func (m *model) abandon(deleted func(*message) bool) {
	for i := range m.messages {
		msg := &m.messages[i]
		if !deleted(msg) {
			continue
		}
		gone := !msg.orphan && msg.acknowledged && (msg.timer || msg.latest.Before(time.Now())) && msg.stored == 1
		msg.orphan = true
		for _, a := range m.accounts {
			s := &a.of[i]
			if s.owed, s.held = false, (time.Time{}); gone && !s.retried {
				s.copies = 0
			}
		}
	}
}

// deleteGroup makes a group a new one. Retries that wait for their delay may still come.
func (m *model) deleteGroup(group string) {
	a := m.accounts[group]
	for i, s := range a.of {
		next := standing{copies: m.messages[i].stored, retried: s.retried} // a retry topic of POP stays
		var unfinished int
		if s.retried {
			unfinished = max(s.copies, 0)
		}
		// A retry topic whose name is also another group's may stay, with its finished copies.
		for other, b := range m.accounts {
			if strings.HasPrefix(group, other+"_") {
				b.strays, next.backs = b.strays+int64(unfinished), s.backs
			}
		}
		next.copies += unfinished + next.backs
		a.of[i] = next
	}
	// A freed topic of dead letters begins at 0 again.
	*a = account{topics: map[string]subscription{}, awaited: map[string]bool{}, of: a.of, strays: a.strays}
}

// figures are what the product reports about a group.
type figures struct {
	lag, inFlight, dead, lost int64
	delayed                   int64 // the retries that are not yet part of the lag
}

func (f figures) plus(g figures) figures {
	return figures{f.lag + g.lag, f.inFlight + g.inFlight, f.dead + g.dead, f.lost + g.lost, f.delayed + g.delayed}
}

// outstanding is how many messages the figures promise.
func (f figures) outstanding() int64 { return f.lag + f.delayed }

// missing returns the messages that a group is owed and that should be in a queue which it has reached, and how many of
// them must be.
func (m *model) missing(group string) (ids []id, least int64) {
	a, excused := m.accounts[group], int64(0)
	for i, s := range a.of {
		if msg := &m.messages[i]; s.owed && a.counts(msg) && (s.handed || !msg.latest.After(time.Now())) {
			if ids = append(ids, id(i)); s.excused {
				excused++
			}
		}
	}
	return ids, int64(len(ids)) - min(excused, max(a.allowance, 0))
}

// audit judges the figures of a group.
func (m *model) audit(group string, f figures) {
	a := m.accounts[group]
	var most, held int64
	for i, s := range a.of {
		msg := &m.messages[i]
		if _, subscribed := a.topics[msg.topic]; msg.released && (subscribed || s.retried || a.awaited[msg.topic]) {
			most += int64(max(s.copies, 0))
		}
		if s.held.After(time.Now()) && !s.excused {
			held++
		}
	}
	switch owed, least := m.missing(group); {
	case f.outstanding() < least:
		violate("uncounted message", "%s is owed %v, of which %d must be counted: %+v", group, owed, least, f)
	case f.outstanding() > most+a.strays:
		violate("lag too high", "%s can get %d more messages at most: %+v", group, most, f)
	case f.inFlight < held || f.inFlight > f.lag:
		violate("wrong in flight", "the consumers of %s hold %d messages: %+v", group, held, f)
	case f.dead != int64(len(a.dead)):
		violate("wrong dead letters", "%s has the dead letters %v: %+v", group, a.dead, f)
	case f.lost != a.lost:
		violate("wrong losses", "%s has lost %d messages: %+v", group, a.lost, f)
	}
}

// unfinished returns a violation unless a group whose listeners succeed has come to its end.
func (m *model) unfinished(group string, f figures) *violation {
	a, stale := m.accounts[group], int64(0)
	if owed, least := m.missing(group); least > 0 {
		return &violation{"undelivered message", fmt.Sprintf("%s never gets %d of %v: %+v", group, least, owed, f)}
	}
	for i, s := range a.of {
		msg := &m.messages[i]
		if s.owed && !a.counts(msg) {
			return &violation{"undelivered message", fmt.Sprintf("%s never reaches the share of %v", group, id(i))}
		}
		if _, subscribed := a.topics[msg.topic]; s.retried && !a.wants(msg) || a.awaited[msg.topic] && !subscribed {
			stale += int64(max(s.copies, 0))
		}
	}
	if f.outstanding() > stale {
		return &violation{"lasting lag", fmt.Sprintf("%s gets nothing more: %+v", group, f)}
	}
	return nil
}
