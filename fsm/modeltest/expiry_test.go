package modeltest

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/catalog"
	"raftmq/fsm/messaging"
	"raftmq/fsm/retention"

	"github.com/hashicorp/go-hclog"
)

func (b *brokerGroup) topicRetention() *retention.Topics {
	unread := &retention.Counter{Queues: b.svc.Queues, Tables: b.node.Tables, Retries: b.svc.Retries.Each}
	unread.Foreign = b.svc.Retries.Foreign
	unread.Lite = watchedLite{b.svc.Lite, &b.keeping}
	unread.Reads = func(_, _ string) bool { return true }
	return &retention.Topics{
		Store:    b.node.Store,
		Counter:  unread,
		Ages:     b.ages,
		Commit:   b.svc.Commit,
		Now:      time.Now,
		Reserved: func() time.Duration { return longRetention },
		Logger:   hclog.NewNullLogger(),
	}
}

func (b *brokerGroup) setRetention(name, value string) error {
	config, _ := b.node.Tables.Topic(name)
	changes := catalog.Catalog{Tables: b.node.Tables, Commit: b.svc.Commit, Now: time.Now}
	return changes.PutTopics(ctx, catalog.TopicChange{
		TopicConfig: config,
		Attributes:  map[string]string{"+" + record.RetentionAttribute: value},
	})
}

// expiredRetries counts a group's retries that have expired, and that its figures include until they are passed over.
func (b *brokerGroup) expiredRetries(group string) (queued, delayed int64) {
	b.untilFetched(func() { _ = b.svc.Retries.Each(0, 0, nil) }) // The next call reports an error.
	b.check(b.svc.Retries.Each(0, b.logEnd(), func(r messaging.Retry) {
		switch {
		case r.Group != group || !b.node.Tables.Cuts().HideRetry(r.Origin):
		case r.In == record.ScheduleTopic:
			delayed++
		default:
			queued++
		}
	}))
	return queued, delayed
}

// checkLive is check without the retries that have expired.
func (w *world) checkLive() map[string]figures {
	w.need(w.all()...)
	all := w.check()
	for group := range all {
		for _, b := range w.cluster {
			queued, delayed := b.expiredRetries(group)
			all[group] = all[group].plus(figures{lag: -queued, delayed: -delayed})
		}
	}
	return all
}

func (w *world) purge(s step) {
	w.topic(s[1])
	w.cut(s[1], 0, func(b *brokerGroup) error {
		_, err := b.topicRetention().Purge(ctx, s[1], false)
		return err
	})
}

// expire runs one round of a topic's retention of some seconds. Afterwards the topic has a long one.
func (w *world) expire(s step) {
	w.topic(s[1])
	w.mustIn(w.holders(s[1]), func(b *brokerGroup) error { return b.setRetention(s[1], s[2]+"s") })
	age := time.Duration(s.number(2)) * time.Second
	w.cut(s[1], age, func(b *brokerGroup) (err error) {
		b.untilFetched(func() { err = b.topicRetention().Expire(ctx) })
		return err
	})
	w.mustIn(w.holders(s[1]), func(b *brokerGroup) error { return b.setRetention(s[1], "1") })
}

// cut judges a call that hides a topic's messages of some age. Each group loses what its figures fall by.
func (w *world) cut(topic string, age time.Duration, hide func(*brokerGroup) error) {
	was, began := w.checkLive(), time.Now()
	w.keepsYounger(age, func() { w.mustIn(w.holders(topic), hide) })
	w.awaitLeader()
	lost := map[string]int64{}
	for group, is := range w.figures() {
		lost[group] = is.lost - was[group].lost
	}
	w.note("cut", topic, age, "lost", lost)
	before := began.Add(-age)
	if (w.agesInDoubt || w.tiered) && age > 0 { // Tiered messages expire by whole segments.
		before = time.Time{}
	} else if age > 0 {
		before = before.Add(-w.ageError(age))
	}
	w.model.cut(topic, before, age == 0, lost, w.transactions)
	for group, is := range w.checkLive() {
		if began.Equal(time.Now()) && was[group].outstanding()-is.outstanding() != lost[group] {
			violate("wrong losses", "a cut of %s takes %s from %+v to %+v", topic, group, was[group], is)
		}
	}
}

// cut notes that the messages which a topic had before some time are hidden. The age of a retry may have begun later,
// unless they were purged. The model does not know when a transaction was committed.
func (m *model) cut(topic string, before time.Time, purged bool, lost map[string]int64, txs []transaction) {
	for group, a := range m.accounts {
		a.lost, a.allowance = a.lost+lost[group], a.allowance+lost[group]
		for i := range m.messages {
			if msg, s := &m.messages[i], &a.of[i]; msg.topic == topic && !msg.earliest.After(time.Now()) {
				msg.exposed, s.excused, s.owed = true, true, s.owed && a.counts(msg)
				s.expired = s.expired || msg.acknowledged && msg.stored == 1 && !msg.orphan &&
					!slices.ContainsFunc(txs, func(t transaction) bool { return t.id == id(i) }) &&
					(purged && msg.latest.Before(before) || !s.retried && msg.latest.Add(promptly).Before(before))
			}
		}
	}
}

// TestRetriesExpireWithTheirMessage has a message fail late in its life. Its retry is younger than the retention.
func TestRetriesExpireWithTheirMessage(t *testing.T) {
	for _, client := range []string{"pull", "simple"} {
		t.Run(client, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, thresholdsOf(nil), map[string]int{}, nil)
				defer func() {
					w.close()
					if v := recover(); v != nil {
						t.Errorf("%+v", v)
					}
				}()
				do := func(steps ...step) {
					for _, s := range steps {
						kindOf(s).run(w, s)
						w.check()
					}
				}
				do(oneOf("expire b 60"), oneOf("start a b "+client+" all first"), oneOf("send b 1 x"),
					oneOf("wait 31"), oneOf("consume a oldest f"), oneOf("wait 7"), oneOf("send b 1 x"))
				if f := w.checkLive()["a"]; f.outstanding() != 2 {
					t.Fatalf("before: %+v", f)
				}
				do(oneOf("expire b 20"), oneOf("elect other"), oneOf("expire b 20"))
				if f := w.checkLive()["a"]; f.outstanding() != 1 || f.lost != 1 {
					t.Errorf("after the expiry: %+v", f)
				}
				do(oneOf("restore"), oneOf("retention 0"))
				if f := w.check()["a"]; f.lost != 2 {
					t.Errorf("after the log was trimmed: %+v", f)
				}
			})
		})
	}
}
