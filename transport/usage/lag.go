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

	// These are of all queues.
	messages, inFlight, millis int64
	ready, readyMillis         int64
}

type queueLag struct {
	id int32
	queues.Backlog
	oldest, firstReady storedAt
}

// storedAt is an offset with the store time of its message. The time is 0 before the first read.
type storedAt struct{ offset, millis int64 }

// lag writes how far consumer groups are behind.
func (r *Reporter) lag(p *page, filled queues.Filled, bound boundGroups) {
	r.updateLags(filled, bound)
	now := r.cfg.Now().UnixMilli()
	storeTime := r.cfg.Figures.StoreTimes()
	for _, i := range rand.Perm(len(r.lags.list)) {
		r.lags.list[i].sum(storeTime, now)
	}
	for _, i := range rand.Perm(len(r.lags.list)) { // Alerts depend on the times above, so those are read first.
		r.lags.list[i].sumReady(storeTime, now)
	}
	for group, figures := range bound.known {
		r.lags.byName[groupTopic{group, figures.Parent}].setLite(figures)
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

// ready writes the part of the lag that waits for a consumer. It uses the sums of the method lag.
func (r *Reporter) ready(p *page) {
	const messages, latency = "rocketmq_consumer_ready_messages", "rocketmq_consumer_queueing_latency_milliseconds"
	p.family(messages, "gauge", "messages of a topic that no consumer of a consumer group has got yet")
	for _, l := range r.lags.list {
		p.ranked(scaling, messages, l.labels, l.ready)
	}
	p.family(latency, "gauge", "age of the oldest message that no consumer of a consumer group has got yet, or 0")
	for _, l := range r.lags.list {
		p.ranked(scaling, latency, l.labels, l.readyMillis)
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
func (r *Reporter) updateLags(filled queues.Filled, bound boundGroups) {
	s := &r.lags
	if s.byName == nil {
		s.byName = map[groupTopic]*lag{}
	}
	s.scrape++
	known := len(s.list)
	for group, topics := range r.cfg.Tables.OffsetTopics() {
		if record.IsSystemGroup(group) {
			continue // its offsets are bookmarks of the broker or of a tool
		}
		for _, topic := range topics {
			t, ok := r.cfg.Tables.Topic(topic)
			if ok && r.cfg.Clients.Reads(group, topic) && topic != bound[group].Parent {
				s.find(r, groupTopic{group, topic}).update(r, filled(topic, t.ReadQueueNums))
			}
		}
	}
	for group, figures := range bound.known {
		s.find(r, groupTopic{group, figures.Parent}).update(r, nil)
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
		q.Backlog = r.cfg.Figures.Backlog(l.group, l.topic, q.id, committed)
	}
}

// sum adds up the queues.
func (l *lag) sum(storeTime messaging.TimeReader, now int64) {
	l.messages, l.inFlight, l.millis = 0, 0, 0
	for i := range l.queues {
		q := &l.queues[i]
		if q.Lag == 0 {
			continue
		}
		l.messages += q.Lag
		l.inFlight += q.InFlight
		q.oldest.moveTo(storeTime, l.topic, q.id, q.Oldest)
		l.millis = max(l.millis, q.oldest.age(now))
	}
}

// sumReady is sum for the messages that no consumer has got.
func (l *lag) sumReady(storeTime messaging.TimeReader, now int64) {
	l.ready, l.readyMillis = 0, 0
	for i := range l.queues {
		q := &l.queues[i]
		ready := q.Lag - q.InFlight - q.Returned
		if ready <= 0 {
			q.firstReady = storedAt{}
			continue
		}
		l.ready += ready
		if first := max(q.Untaken, q.Oldest+q.InFlight); first == q.Oldest {
			q.firstReady = q.oldest
		} else {
			q.firstReady.moveTo(storeTime, l.topic, q.id, first)
		}
		l.readyMillis = max(l.readyMillis, q.firstReady.age(now))
	}
}

// moveTo reads the store time at an offset, unless it is known. The former time stays if the scrape has no reads left.
func (s *storedAt) moveTo(storeTime messaging.TimeReader, topic string, queueID int32, offset int64) {
	if s.millis > 0 && s.offset == offset {
		return
	}
	if millis := storeTime(topic, queueID, offset); millis > 0 {
		*s = storedAt{offset, millis}
	}
}

func (s *storedAt) age(now int64) int64 {
	if s.millis == 0 {
		return 0
	}
	return now - s.millis
}
