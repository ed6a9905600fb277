package usage

import (
	"cmp"
	"slices"
	"time"

	"raftmq/fsm/messaging"
)

const (
	// maxReads and maxReadTime bound what a scrape reads of the log to learn how old messages are. What it has no
	// room for keeps its former time until the next one.
	maxReads    = 4000
	maxReadTime = 100 * time.Millisecond
)

// lags are what is known of each group in each topic, in the order in which they were first seen, which decides what
// the limit leaves out.
type lags struct {
	byName map[groupTopic]*lag
	list   []*lag
	scrape int
	next   int // where the reads of the next scrape begin
}

type groupTopic struct{ group, topic string }

type lag struct {
	groupTopic
	labels string
	pops   bool       // a scrape has seen messages in flight
	scrape int        // that saw it last
	queues []queueLag // by queue id
}

type queueLag struct {
	messages       int64
	inFlight       int64
	next           int64 // offset of the first message that is not consumed
	known, written int64 // an offset, and when its message was stored, ms; written is 0 before the first read
}

// lag writes how far consumer groups are behind.
func (r *Reporter) lag(p *page) {
	r.updateLags()
	r.readTimes()
	const messages, latency = "rocketmq_consumer_lag_messages", "rocketmq_consumer_lag_latency_milliseconds"
	p.family(messages, "gauge", "messages of a topic that a group has not consumed yet")
	for _, l := range r.lags.list {
		sum := int64(0)
		for i := range l.queues {
			sum += l.queues[i].messages
		}
		p.series(messages, l.labels, sum)
	}
	p.family(latency, "gauge", "age of the oldest message that a group has not consumed yet, 0 without one")
	now := r.cfg.Now().UnixMilli()
	for _, l := range r.lags.list {
		if since, known := l.since(now); known {
			p.series(latency, l.labels, now-since)
		}
	}
	const inFlight = "rocketmq_consumer_inflight_messages"
	p.family(inFlight, "gauge", "messages of a topic that a group has popped and not acknowledged")
	for _, l := range r.lags.list {
		sum := int64(0)
		for i := range l.queues {
			sum += l.queues[i].inFlight
		}
		if l.pops = l.pops || sum > 0; l.pops {
			p.series(inFlight, l.labels, sum)
		}
	}
}

// updateLags compares the committed offsets with the queues' ends.
func (r *Reporter) updateLags() {
	s := &r.lags
	if s.byName == nil {
		s.byName = map[groupTopic]*lag{}
	}
	s.scrape++
	r.offsets = r.cfg.Tables.AppendOffsets(r.offsets[:0])
	known := len(s.list)
	var l *lag
	for _, o := range r.offsets { // those of a group in a topic follow each other
		if l == nil || l.topic != o.Topic || l.group != o.Group {
			l = s.find(r, groupTopic{o.Group, o.Topic})
		}
		if int(o.QueueID) < len(l.queues) {
			l.queues[o.QueueID].next = o.Offset
		}
	}
	for _, l := range s.list {
		for i := range l.queues {
			q, span := &l.queues[i], messaging.SpanOf(r.cfg.Store, r.cfg.Tables, l.topic, int32(i))
			b := span.Backlog(r.cfg.Tables.Pop, l.group, l.topic, int32(i), q.next)
			q.next, q.messages, q.inFlight = b.Oldest, b.Lag, b.InFlight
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

// find returns the group's entry, marked as seen if the group reads the topic.
func (s *lags) find(r *Reporter, name groupTopic) *lag {
	l := s.byName[name]
	if l == nil {
		l = &lag{groupTopic: name, labels: r.lagLabels(name.topic, name.group)}
		s.byName[name] = l
		s.list = append(s.list, l)
	}
	t, ok := r.cfg.Tables.Topic(name.topic)
	if !ok || !r.cfg.Groups.Reads(name.group, name.topic) {
		l.queues = nil
		return l
	}
	l.scrape = s.scrape
	if int(t.ReadQueueNums) != len(l.queues) {
		l.queues = make([]queueLag, t.ReadQueueNums)
	}
	for i := range l.queues {
		l.queues[i].next = 0 // where the group has not committed an offset
	}
	return l
}

// since is when the oldest message was stored that is not consumed, now without one; false when it was not read yet.
func (l *lag) since(now int64) (oldest int64, known bool) {
	oldest, known = now, true
	for i := range l.queues {
		if q := &l.queues[i]; q.messages > 0 {
			if q.written == 0 {
				return 0, false
			}
			oldest = min(oldest, q.written)
		}
	}
	return oldest, known
}

// readTimes reads when the first messages that are not consumed were stored, where that has changed.
func (r *Reporter) readTimes() {
	s, reads, began := &r.lags, 0, time.Now()
	for range len(s.list) {
		s.next = (s.next + 1) % len(s.list)
		l := s.list[s.next]
		for i := range l.queues {
			q := &l.queues[i]
			if q.messages == 0 || q.written > 0 && q.known == q.next {
				continue
			}
			if t := r.cfg.Store.StoreTimeAt(l.topic, int32(i), q.next); t > 0 {
				q.known, q.written = q.next, t
			}
			if reads++; reads == maxReads || time.Since(began) > maxReadTime {
				return
			}
		}
	}
}
