package usage

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
)

// lags are what is known of each group in each topic, in the order in which they were first seen, which decides what
// the limit leaves out among series of the same rank.
type lags struct {
	byName map[groupTopic]*lag
	list   []*lag
	scrape int
}

type groupTopic struct{ group, topic string }

type lag struct {
	groupTopic
	labels string
	scrape int        // that saw it last
	queues []queueLag // those that hold messages, by id

	messages, inFlight, millis int64 // of all queues
}

type queueLag struct {
	id             int32
	messages       int64
	inFlight       int64
	next           int64 // offset of the first message that is not consumed
	known, written int64 // an offset, and when its message was stored, ms; written is 0 before the first read
}

// lag writes how far consumer groups are behind.
func (r *Reporter) lag(p *page) {
	r.updateLags()
	now := r.cfg.Now().UnixMilli()
	storeTime := r.cfg.Figures.StoreTimes()
	for _, i := range rand.Perm(len(r.lags.list)) {
		r.lags.list[i].sum(storeTime, now)
	}
	const messages, latency = "rocketmq_consumer_lag_messages", "rocketmq_consumer_lag_latency_milliseconds"
	p.family(messages, "gauge", "messages of a topic that a consumer group has not consumed yet")
	for _, l := range r.lags.list {
		p.ranked(l.rank(detail), messages, l.labels, l.messages)
	}
	p.family(latency, "gauge", "age of the oldest message that a consumer group has not consumed yet, 0 without one")
	for _, l := range r.lags.list {
		p.ranked(l.rank(alarm), latency, l.labels, l.millis)
	}
	const inFlight = "rocketmq_consumer_inflight_messages"
	p.family(inFlight, "gauge",
		"messages of a topic that a consumer group has got, and has not acknowledged or committed")
	for _, l := range r.lags.list {
		rank := quiet
		if l.inFlight > 0 {
			rank = l.rank(detail)
		}
		p.ranked(rank, inFlight, l.labels, l.inFlight)
	}
}

// rank returns ifBehind for a group that is behind in the topic.
func (l *lag) rank(ifBehind rank) rank {
	if l.millis >= api.Behind.Milliseconds() {
		return ifBehind
	}
	return ordinary
}

// updateLags compares the committed offsets with the queues' ends.
func (r *Reporter) updateLags() {
	s := &r.lags
	if s.byName == nil {
		s.byName = map[groupTopic]*lag{}
	}
	s.scrape++
	known, filled := len(s.list), queues.FilledOf(r.cfg.Store, r.cfg.Tables)
	for group, topics := range r.cfg.Tables.OffsetTopics() {
		if record.IsSystemGroup(group) {
			continue // its offsets are bookmarks of the broker or of a tool
		}
		for _, topic := range topics {
			if t, ok := r.cfg.Tables.Topic(topic); ok && r.cfg.Clients.Reads(group, topic) {
				s.find(r, groupTopic{group, topic}).update(r, filled(topic, t.ReadQueueNums))
			}
		}
	}
	slices.SortFunc(s.list[known:], func(a, b *lag) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
	s.list = slices.DeleteFunc(s.list, func(l *lag) bool {
		if l.scrape == s.scrape {
			return false
		}
		delete(s.byName, l.groupTopic)
		return true
	})
}

// find returns the group's entry, marked as seen.
func (s *lags) find(r *Reporter, name groupTopic) *lag {
	l := s.byName[name]
	if l == nil {
		l = &lag{groupTopic: name, labels: r.lagLabels(name.topic, name.group)}
		s.byName[name] = l
		s.list = append(s.list, l)
	}
	l.scrape = s.scrape
	return l
}

// update reads the backlog in some queues, and keeps what is known of their store times.
func (l *lag) update(r *Reporter, ids []int32) {
	if !slices.EqualFunc(l.queues, ids, func(q queueLag, id int32) bool { return q.id == id }) {
		before := l.queues
		l.queues = make([]queueLag, len(ids))
		for i, id := range ids {
			l.queues[i].id = id
			if at, ok := slices.BinarySearchFunc(before, id, func(q queueLag, id int32) int {
				return cmp.Compare(q.id, id)
			}); ok {
				l.queues[i] = before[at]
			}
		}
	}
	for i := range l.queues {
		q := &l.queues[i]
		committed, _ := r.cfg.Tables.ConsumerOffset(l.group, l.topic, q.id)
		b := r.cfg.Figures.Backlog(l.group, l.topic, q.id, committed)
		q.next, q.messages, q.inFlight = b.Oldest, b.Lag, b.InFlight
	}
}

// sum adds up the queues. It reads when a queue's next message was stored, unless that is the same one as before.
// A queue keeps its former time while the scrape has no reads left.
func (l *lag) sum(storeTime messaging.TimeReader, now int64) {
	l.messages, l.inFlight, l.millis = 0, 0, 0
	for i := range l.queues {
		q := &l.queues[i]
		if q.messages == 0 {
			continue
		}
		l.messages, l.inFlight = l.messages+q.messages, l.inFlight+q.inFlight
		if q.written == 0 || q.known != q.next {
			if t := storeTime(l.topic, q.id, q.next); t > 0 {
				q.known, q.written = q.next, t
			}
		}
		if q.written > 0 {
			l.millis = max(l.millis, now-q.written)
		}
	}
}
