package modeltest

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"
)

func inParent(group string) inflight.Subscription {
	return inflight.Subscription{Topic: liteParent, Group: group}
}

func nameAndBody(m record.Message) (name, body string) {
	return object{properties: m.Properties}.property(record.PropertyLiteTopic), strings.TrimSpace(string(m.Body))
}

// observeLite shows the model the new messages and dead letters, and then which messages are gone.
func (w *world) observeLite() {
	b, m := w.cluster[home], &w.lite
	if !m.hasParent || b.lagging {
		return
	}
	for _, r := range w.newLiteRecords() {
		name, body := nameAndBody(r)
		if group, dead := strings.CutPrefix(string(r.Topic), record.DLQPrefix); dead {
			w.note("lite dead letter", group, body)
			m.bury(group, name, body)
		} else {
			m.store(name, liteMessage{body, r.PhyOffset, r.QueueOffset, r.QueueID, r.StoreTimestamp, time.Now()})
		}
	}
	low, _ := b.node.Store.LogRange()
	lost := m.lose(func(msg liteMessage) bool {
		return msg.position < low || msg.queueOffset < b.svc.Span(liteParent, msg.queueID).First
	})
	if lost > 0 {
		w.note("lite loss", lost)
	}
}

func (w *world) newLiteRecords() (records []record.Message) {
	b, from := w.cluster[home], w.lite.seenTo
	w.lite.seenTo = b.logEnd()
	if from == w.lite.seenTo {
		return nil
	}
	for id := range int32(liteQueues) {
		records = append(records, b.scan(queue{topic: liteParent, id: id}, 0)...)
	}
	for group := range w.lite.accounts {
		records = append(records, b.deadLetters(group, 0)...)
	}
	slices.SortFunc(records, func(a, b record.Message) int { return cmp.Compare(a.PhyOffset, b.PhyOffset) })
	return slices.DeleteFunc(records, func(r record.Message) bool { return r.PhyOffset < from })
}

func (b *brokerGroup) liteTopics(group string) []lite.Topic {
	page, err := b.svc.Lite.List(ctx, lite.Query{Subscription: inParent(group), Limit: lite.MaxPage})
	b.check(err)
	return page.Topics
}

// watchLite turns the reading of figures on or off. It must be off in some programs, because each reading tells the
// index where the trimmed streams begin.
func (w *world) watchLite(s step) { w.liteUnwatched = s[1] == "off" }

// auditLite holds all figures of lite topics against the model.
func (w *world) auditLite() {
	b := w.cluster[home]
	if !w.lite.hasParent || b.lagging {
		return
	}
	if stats := b.svc.Lite.Stats(); stats.Overlooked+stats.Rebuilds > 0 {
		violate("lite alarm", "a stream was overlooked, or the index has contradicted the log: %+v", stats)
	}
	for group, a := range w.lite.accounts {
		if w.liteUnwatched && w.lite.knowsOffsets(a) {
			continue
		}
		backlog, err := b.svc.Lite.Backlog(ctx, inParent(group))
		b.check(err)
		waiting := w.auditStreams(group)
		if backlog.Subscribed.Messages+backlog.Others.Messages != waiting {
			violate("wrong backlog", "%d messages wait for %s: %+v", waiting, group, backlog)
		}
		var lost int64
		for _, l := range b.node.Tables.Losses().Of(group) {
			if l.Topic == liteParent {
				lost += l.Messages()
			}
		}
		if lost != a.lost || backlog.Expired != a.expired {
			violate("wrong losses", "%s has %d lost and %d expired messages, and the figures say %d and %d", group,
				a.lost, a.expired, lost, backlog.Expired)
		}
	}
}

// auditStreams judges the list of lite topics, and returns how many messages wait for a consumer group.
func (w *world) auditStreams(group string) (waiting int64) {
	listed := w.cluster[home].liteTopics(group)
	if len(listed) != len(w.lite.streams) {
		violate("wrong streams", "there are %d streams, and the list has %+v", len(w.lite.streams), listed)
	}
	for _, t := range listed {
		s, p := w.lite.streams[t.Name], w.lite.accounts[group].in(t.Name)
		if s == nil || t.First != s.first || t.Next != s.end() {
			violate("wrong streams", "the list has %+v for %v", t, s)
		}
		// Messages that were acknowledged behind a lost message may be finished, or may be redelivered.
		if t.Offset > p.next(s) && t.Offset == p.unacknowledged(p.next(s)) {
			p.offset = t.Offset
		}
		if t.Offset != p.next(s) || t.Lag != s.end()-t.Offset {
			violate("wrong offset", "%s is at offset %d, and the list has %+v", group, p.next(s), t)
		}
		waiting += t.Lag
	}
	return waiting
}

// drainLite lets each consumer group finish all streams. The replicated state must then forget them (Idle-Is-Free).
func (w *world) drainLite() {
	if !w.lite.hasParent {
		return
	}
	for _, group := range liteGroups {
		w.subscribeLite(step{"lite-subscribe", group, "push", allNames, "current"})
		for began := time.Now(); w.auditStreams(group) > 0; w.check() {
			if time.Since(began) > patience {
				violate("undelivered message", "%s gets nothing more: %+v", group, w.cluster[home].liteTopics(group))
			}
			c := liteClient{group, "push"}
			if w.receiveLite(c, 32) == 0 {
				w.pass(time.Second)
			}
			w.listenLite(c, "o")
		}
	}
	for began := time.Now(); ; w.pass(time.Second) {
		stats := w.cluster[home].svc.Lite.Stats()
		if stats.Rows+stats.InFlight == 0 {
			return
		}
		if time.Since(began) > patience {
			violate("lasting rows", "all streams are finished: %+v", stats)
		}
	}
}
