package tier

import (
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/metadata"
	"raftmq/fsm/transaction"
)

// withoutArrivals is the source of a node that gets its messages by a snapshot, and so never dispatches them.
type withoutArrivals struct{ *Source }

func (withoutArrivals) OnArrival(func(topic []byte, queueID int32, next, tagsCode int64)) {}

func TestTieredMessagesBecomeDueOnANodeThatNeverHadThem(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		source, levels := withoutArrivals{n.source}, []time.Duration{time.Second}
		delays := delay.New(delay.Config{Store: source, Tables: n.Tables, Proposer: n.svc, Levels: levels})
		var checked checkedHalves
		cfg := transaction.Config{Store: source, Tables: n.Tables, Proposer: n.svc, Checker: &checked}
		cfg.Current = func() transaction.Limits {
			return transaction.Limits{Timeout: time.Second, Interval: time.Hour, MaxCheck: 5, MaxAge: time.Hour}
		}
		transactions := transaction.New(cfg)
		n.topic("T", 1, "")
		n.storeRaw(record.ScheduleTopic, forQueueT)
		n.storeRaw(record.HalfTopic, forQueueT)
		n.crowdOut()
		n.runLoop(delays.Run)
		n.runLoop(transactions.Run)
		time.Sleep(time.Minute)
		n.wantEnd("T", 1)
		if _, asked := checked.Load(int64(0)); !asked {
			t.Error("the half message was not checked")
		}
	})
}

func TestAnotherReaderDoesNotReleaseDeadLettersOrRetries(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, keepUnread)
		n.commit("T", 0)
		owners := map[string]string{"%DLQ%g": record.ResendGroup, "%RETRY%g": "g", "%RETRY%g_T": "g"}
		commit := func(group, topic string, offset int64) {
			n.change(command.OffsetsCommit{
				Offsets: []command.ConsumerOffset{{Topic: topic, Group: group, Offset: offset}},
			})
		}
		wantFirst := func(topic string, want int64) {
			if first := n.svc.Span(topic, 0).First; first != want {
				t.Errorf("%s begins at %d, want %d", topic, first, want)
			}
		}
		for topic, owner := range owners {
			n.topic(topic, 1, "")
			n.send(topic, 0, 3)
			commit("alert", topic, 3)
			time.Sleep(3 * reserved)
			wantFirst(topic, 0)
			commit(owner, topic, 2)
			time.Sleep(reserved)
			wantFirst(topic, 2)
		}
	})
}

func TestRetriesDoNotExpireWhileAQueueWaitsForTheBucket(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 2, forAYear)
		n.topic("%RETRY%g", 1, "")
		n.commit("T", 0)
		n.send("T", 0, 1)
		n.send("T", 1, 1)
		n.storeRaw("%RETRY%g", retryOfT)
		origin := metadata.Origin{Topic: []byte("T"), Millis: n.sent[queueName{"T", 0}][0].StoreTimestamp()}
		time.Sleep(time.Second)
		n.crowdOut()
		time.Sleep(2 * time.Hour)
		n.send("T", 0, 1)
		n.crowdOut()
		time.Sleep(reserved)
		n.evictAll()

		for _, step := range []struct {
			away  bool
			first int64
		}{{true, 0}, {false, 1}} {
			n.bucket.away.Store(step.away)
			n.topic("T", 2, record.RetentionAttribute+"=1")
			time.Sleep(reserved)
			first, hidden := n.svc.Span("T", 0).First, n.Tables.Cuts().HideRetry(origin)
			if first != step.first || hidden != (first > 0) {
				t.Errorf("with %+v, the queue begins at %d, and its retries are hidden: %t", step, first, hidden)
			}
		}
	})
}
