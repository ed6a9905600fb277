package messaging_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// TestRetriesAreAsOldAsTheirMessage: after each redelivery by POP, and after the move to the retry topic of pullers.
func TestRetriesAreAsOldAsTheirMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		req.Invisible = time.Second
		n.put("T", "", "a")
		first := n.stored("T", 0, 0).StoreTimestamp
		asOld := func(topic string) {
			t.Helper()
			offset, _ := n.raft.Tables.ConsumerOffset("g", topic, 0)
			b := n.Backlog("g", topic, 0, offset, false)
			if got := n.StoreTimes()(topic, 0, b.Oldest); b.Lag != 1 || got != first {
				t.Fatalf("%s has the lag %d since %d, want 1 since %d", topic, b.Lag, got, first)
			}
		}
		for range 3 {
			n.receive(req, "a")
			time.Sleep(time.Minute)
			asOld("%RETRY%g_T")
		}
		n.put("%RETRY%h", "RETRY_TOPIC=T,"+record.PropertyStoredFirst+"=-5", "forged")
		if own := n.stored("%RETRY%h", 0, 0).StoreTimestamp; n.FirstStoreTime("%RETRY%h", 0, 0) != own {
			t.Errorf("a retry with an impossible time does not count from its own")
		}
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		n.pulls(2*time.Minute, "%RETRY%g", "T")
		asOld("%RETRY%g")
	})
}

func TestTheRetryOfAPullerIsAsOldAsItsMessageWithRocketMQsProperties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		sent := n.put("T", "", "a")
		time.Sleep(time.Minute)
		is(t, await(func(done func(error)) {
			n.Retries.SendBack(messaging.SendBack{Group: "g", PhyOffset: sent.PhyOffset, DelayLevel: 1}, done)
		}), nil)
		retry := n.stored(record.ScheduleTopic, 0, 0)
		if property(retry, record.PropertyStoredFirst) != "" {
			t.Errorf("the retry has the properties %q", retry.Properties)
		}
		retry.Topic = []byte("%RETRY%g") // as its delay ends
		is(t, await(func(done func(error)) {
			n.StoreMessage(&retry, func(_ command.Result, err error) { done(err) })
		}), nil)
		n.stored("%RETRY%g", 0, 0)
		if got, want := n.FirstStoreTime("%RETRY%g", 0, 0), n.stored("T", 0, 0).StoreTimestamp; got != want {
			t.Errorf("the retry counts from %d, want %d", got, want)
		}
	})
}

func TestARetryInTheBucketHasNoAgeYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		b := n.useBucket()
		n.put("%RETRY%g", "RETRY_TOPIC=T,"+record.PropertyStoredFirst+"=5000", "a")
		synctest.Wait()
		b.away.Store(true)
		equal(t, "the time while the bucket is away", n.StoreTimes()("%RETRY%g", 0, 0), -1)
		b.away.Store(false)
		equal(t, "the time afterwards", n.StoreTimes()("%RETRY%g", 0, 0), 5000)
	})
}

func TestAKnownStoreTimeNeedsNoBucket(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		b := n.useBucket()
		n.put("T", "", "a")
		stored := n.stored("T", 0, 0).StoreTimestamp
		time.Sleep(time.Second)
		n.put("T", "", "b")
		n.offload("T", 0, 2)
		b.away.Store(true)
		equal(t, "the store time", n.StoreTimes()("T", 0, 0), stored)
	})
}
