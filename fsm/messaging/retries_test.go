package messaging_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/queues"
)

// pulls is what a push consumer does every 5 s: it commits in its topics.
func (n *node) pulls(d time.Duration, topics ...string) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		for _, topic := range topics {
			offset, _ := n.raft.Tables.ConsumerOffset("g", topic, 0)
			n.Offsets.Commit([]byte("g"), []byte(topic), 0, offset, nil)
		}
	}
}

func (n *node) lag(topic string) int64 {
	offset, _ := n.raft.Tables.ConsumerOffset("g", topic, 0)
	return n.Backlog("g", topic, 0, offset, false).Lag
}

func TestRetriesFollowTheConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		wantLags := func(when string, pull, pop int64) {
			t.Helper()
			if a, b := n.lag("%RETRY%g"), n.lag("%RETRY%g_T"); a != pull || b != pop {
				t.Fatalf("%s, %d retries wait for pullers and %d for receives", when, a, b)
			}
		}
		n.put("%RETRY%g", "RETRY_TOPIC=T", "a")
		go n.pulls(time.Minute, "%RETRY%g")
		if b, err := n.Pop.Receive(t.Context(), req); err != nil || len(b.Messages) > 0 {
			t.Fatalf("a receive takes %v from a puller, error %v", b, err)
		}
		req.Invisible = time.Second
		n.receive(req, "a")
		time.Sleep(time.Minute)
		wantLags("without consumers", 0, 1)
		n.pulls(time.Minute, "%RETRY%g", "other")
		wantLags("with a puller of another topic", 0, 1)
		n.pulls(time.Minute, "%RETRY%g_T", "%RETRY%g", "T")
		wantLags("with a puller of both retry topics", 0, 1)
		n.pulls(time.Minute, "%RETRY%g", "T")
		wantLags("with a puller", 1, 0)
		if m := n.stored("%RETRY%g", 0, 1); string(m.Body) != "a" || m.ReconsumeTimes != 1 {
			t.Fatalf("the puller gets %+v", m)
		}
	})
}

func TestAMessageWithoutARetryTopicOfPopWaitsForThePuller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		req.Topic, req.Invisible = strings.Repeat("t", 127), 7*time.Second
		_, err := n.EnsureTopic(messaging.NewTopic(req.Topic, 1))
		is(t, err, nil)
		n.put(req.Topic, "", "a")
		n.receive(req, "a")
		n.pulls(time.Minute, "%RETRY%g", req.Topic)
		if a, b := n.lag("%RETRY%g"), n.lag(req.Topic); a != 0 || b != 1 {
			t.Fatalf("%d messages wait for a retry and %d in the topic", a, b)
		}
	})
}

func TestADeadLetterOfAPullerIsResentToAConsumerThatPops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		// The message was received from a group's dead letters of topic U, and sent on.
		sent := n.put("T", "RETRY_TOPIC=U,DLQ_ORIGIN_TOPIC=U,1ST_POP_TIME=1", "a")
		n.receive(receiveOf("g"), "a")
		back := messaging.SendBack{Group: "g", PhyOffset: sent.PhyOffset, DelayLevel: -1}
		is(t, await(func(done func(error)) { n.Retries.SendBack(back, done) }), nil)
		if dead := n.stored("%DLQ%g", 0, 0); property(dead, record.PropertyRetryTopic) != "T" {
			t.Fatalf("the dead letter has the properties %q", dead.Properties)
		}
		_, err := n.DeadLetters.Resend(t.Context(), "g", 1, 1)
		is(t, err, nil)
		if m := n.receive(receiveOf("g"), "a"); m.Attempt != 1 {
			t.Fatalf("it comes as attempt %d", m.Attempt)
		}
	})
}

func TestAResendThatNoConsumerCouldGetIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		req.Topic = strings.Repeat("t", 127)
		for _, topic := range []string{req.Topic, "%DLQ%g"} {
			n.change(command.TopicPut{Topic: messaging.NewTopic(topic, 1)})
		}
		n.put("%DLQ%g", "RETRY_TOPIC=T", "short")
		n.put("%DLQ%g", "RETRY_TOPIC="+req.Topic, "long")
		n.stored("%DLQ%g", 0, 1)
		n.put(req.Topic, "", "a")
		n.receive(req, "a")
		if r, err := n.DeadLetters.Resend(t.Context(), "g", 2, 2); err != nil || r.Sent != 1 {
			t.Fatalf("%d dead letters before it are resent, error %v", r.Sent, err)
		}
		n.receive(receiveOf("g"), "short")
		_, err := n.DeadLetters.Resend(t.Context(), "g", 2, 2)
		is(t, err, messaging.ErrInvalid)
		if q := n.DeadLetters.Of("g"); q.Next != 1 || q.End != 2 {
			t.Fatalf("after the refusal the dead letters are %+v", q)
		}

		go n.pulls(time.Minute, "%RETRY%g")
		synctest.Wait()
		_, err = n.DeadLetters.Resend(t.Context(), "g", 2, 2)
		is(t, err, nil)
		if m := n.stored("%RETRY%g", 0, 1); string(m.Body) != "long" {
			t.Fatalf("the puller gets %+v", m)
		}
		time.Sleep(time.Minute)
	})
}

func TestAResentDeadLetterCannotReachAnotherGroup(t *testing.T) {
	n := popNode(t)
	for _, topic := range []string{"eu_T", "%DLQ%shop"} {
		n.change(command.TopicPut{Topic: messaging.NewTopic(topic, 1)})
	}
	n.change(command.OffsetsCommit{
		Offsets: []command.ConsumerOffset{{Topic: "%RETRY%shop_eu_T", Group: "shop_eu"}},
	})
	n.put("%DLQ%shop", "RETRY_TOPIC=T,DLQ_ORIGIN_TOPIC=eu_T", "forged")
	n.stored("%DLQ%shop", 0, 0)
	_, err := n.DeadLetters.Resend(t.Context(), "shop", 1, 1)
	is(t, err, nil)
	n.receive(receiveOf("shop"), "forged")
	if got := n.drain(receiveOf("shop_eu"), nil); len(got) > 0 {
		t.Fatalf("the other group gets %q", got)
	}
}

func TestAPullOfARetryTopicOfPopSkipsOtherGroups(t *testing.T) {
	n, req := popNode(t), receiveOf("g")
	n.put("T", "", "own")
	_, err := n.Pop.ChangeInvisible(t.Context(), "g", "T", n.receive(req, "own").Handle, pop.Change{Failed: true})
	is(t, err, nil)
	n.stored("%RETRY%g_T", 0, 0)
	n.put("%RETRY%g_T", "RETRY_TOPIC=T,1ST_POP_TIME=1", "of g_T")
	n.stored("%RETRY%g_T", 0, 1)
	for group, body := range map[string]string{"g": "own", "g_T": "of g_T"} {
		n.read(0, 0, func(r *messaging.Read) {
			r.Group, r.Topic = []byte(group), []byte("%RETRY%g_T")
		}).ends(messaging.Found, 2, body)
	}
}

func TestGroupsThatShareARetryTopicCountAndInheritNothingOfOthers(t *testing.T) {
	const shared = "%RETRY%g_T"
	n := popNode(t)
	n.put("T", "", "own")
	handle := n.receive(receiveOf("g"), "own").Handle
	_, err := n.Pop.ChangeInvisible(t.Context(), "g", "T", handle, pop.Change{Failed: true})
	is(t, err, nil)
	n.stored(shared, 0, 0)
	for i := range int64(2) {
		n.put(shared, "", "of g_T")
		n.stored(shared, 0, 1+i)
		own, other := n.Backlog("g", shared, 0, 0, false), n.Backlog("g_T", shared, 0, 0, false)
		if own.Lag != 1 || other.Lag != 1+i || other.Oldest != 1 {
			t.Errorf("the backlogs are %+v and %+v", own, other)
		}
	}
	for range 2 {
		n.change(command.GroupDelete{Group: "g", RemoveOffsets: true})
		if offset, ok, err := n.Queues.PullStart("g", shared, 0, queues.FromOther); offset != 3 || !ok || err != nil {
			t.Errorf("a new group g pulls from offset %d (%t, %v)", offset, ok, err)
		}
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
	}
	if lag := n.Backlog("g_T", shared, 0, 0, false).Lag; lag != 2 {
		t.Errorf("after the deletion, the other group has the lag %d", lag)
	}
}

func TestTheRetryOfADelayedMessageNamesItsRealTopic(t *testing.T) {
	n := popNode(t)
	sent := n.put("T", "DELAY=3,RETRY_TOPIC=other", "forged")
	is(t, await(func(done func(error)) {
		n.Retries.SendBack(messaging.SendBack{Group: "g", PhyOffset: sent.PhyOffset, DelayLevel: -1}, done)
	}), nil)
	if first := property(n.stored("%DLQ%g", 0, 0), "RETRY_TOPIC"); first != "T" {
		t.Errorf("it is a dead letter of topic %q", first)
	}
}

func TestASendDropsTheHandleOfAReceivedMessage(t *testing.T) {
	const props = "POP_CK=0 1 5000 0 0 b 0 0,1ST_POP_TIME=1,RAFTMQ_STORED_FIRST=1,mine=1"
	n := popNode(t)
	batch := message("T", "", "")
	batch.Options.Batch, batch.Message.QueueID = true, 1
	for _, p := range []string{"mine=1", props, "mine=1"} {
		entry := record.BatchEntry{Body: []byte("a"), Properties: message("", p, "").Message.Properties}
		batch.Message.Body = record.AppendBatchEntry(batch.Message.Body, entry)
	}
	is(t, n.send(batch), nil)
	if last := record.AppendMessageID(nil, n.StoreHost, n.stored("T", 1, 2).PhyOffset); !strings.HasSuffix(
		string(batch.IDs), string(last)) {
		t.Errorf("the batch has the ids %s, and its last message %s", batch.IDs, last)
	}
	n.put("T", props, "a")
	n.put("T", props+",DELAY=1", "a")
	n.put("T", props+",TRAN_MSG=true", "a")
	n.put("T", props+",TIMER_DELAY_SEC=60", "a")
	n.put("%RETRY%g", props, "a")
	for _, m := range []record.Message{n.stored("T", 1, 1), n.stored("T", 0, 0), n.stored(record.ScheduleTopic, 0, 0),
		n.stored(record.HalfTopic, 0, 0), n.stored(record.TimerTopic, record.TimerQueueID, 0),
		n.stored("%RETRY%g", 0, 0)} {
		retry, timed := string(m.Topic) == "%RETRY%g", property(m, "1ST_POP_TIME") != ""
		aged := property(m, record.PropertyStoredFirst) != ""
		if property(m, "POP_CK") != "" || property(m, "mine") != "1" || timed == retry || aged != retry {
			t.Errorf("%s has the properties %q", m.Topic, m.Properties)
		}
	}
}

func TestSendingBackAnExpiredMessageSucceedsWithoutARetry(t *testing.T) {
	n := popNode(t)
	sent := n.put("T", "", "a")
	n.expire("T", 1)
	n.fail("g", sent.PhyOffset, 1)
	equal(t, "the retries", n.Span(record.ScheduleTopic, 0).End, 0)
}
