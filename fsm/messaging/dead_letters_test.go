package messaging_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// putDeadLetter stores a message, and makes it a dead letter of the group g.
func (n *node) putDeadLetter(topic, props string) {
	n.t.Helper()
	back := messaging.SendBack{Group: "g", PhyOffset: n.put(topic, props, "dead").PhyOffset, DelayLevel: -1}
	is(n.t, await(func(done func(error)) { n.Retries.SendBack(back, done) }), nil)
	synctest.Wait()
}

// resend checks how many dead letters of the group g one call resends, and how many still wait.
func (n *node) resend(sent int, waiting int64) error {
	n.t.Helper()
	r, err := n.DeadLetters.Resend(n.t.Context(), "g", 100, 100)
	equal(n.t, "the resent dead letters", r.Sent, sent)
	equal(n.t, "the waiting dead letters", n.DeadLetters.Of("g").Waiting().Count(), waiting)
	return err
}

func TestADeadLetterWaitsWhileItsGroupHasNoRetryQueue(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, g := popNode(t), command.DefaultGroup("g")
		n.putDeadLetter("T", "")
		g.RetryQueueNums = 0
		n.change(command.GroupPut{Group: g})
		says(t, n.resend(0, 1), "raftmq group set g --retry-queue-nums 1")
		g.RetryQueueNums = 1
		n.change(command.GroupPut{Group: g})
		is(t, n.resend(1, 0), nil)
		equal(t, "the retry", string(n.stored("%RETRY%g", 0, 0).Body), "dead")
	})
}

func TestAResendStopsAtADeadLetterWithoutALiteTopic(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		for _, props := range []string{inLiteTopic + "a", "", inLiteTopic + "b"} {
			n.putDeadLetter("P", props)
		}
		is(t, n.resend(1, 2), nil)
		says(t, n.resend(0, 2), "dead letter 1 of g cannot be resent, because it names no lite topic")
		_, err := n.DeadLetters.Settle(t.Context(), "g", command.Stretches{{From: 1, To: 2}}, true)
		is(t, err, nil)
		is(t, n.resend(1, 0), nil)
		for offset, name := range map[int64]string{3: "a", 4: "b"} {
			equal(t, "the lite topic", property(n.stored("P", 0, offset), record.PropertyLiteTopic), name)
		}
	})
}

func TestADeadLetterReturnsToItsLiteTopicAsANewMessage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		n.putDeadLetter("P", inLiteTopic+"a,TAGS=tag,KEYS=key,color=red")
		equal(t, "the origin of the dead letter", property(n.stored("%DLQ%g", 0, 0), record.PropertyRetryTopic), "P")
		is(t, n.resend(1, 0), nil)
		m := n.stored("P", 0, 1)
		for name, want := range map[string]string{"TAGS": "tag", "KEYS": "key", "color": "red"} {
			equal(t, "the property "+name, property(m, name), want)
		}
		for _, name := range record.JourneyProperties {
			if value, has := record.Property(m.Properties, name); has && name != record.PropertyLiteLink {
				t.Errorf("the resent message has the property %s=%s", name, value)
			}
		}
		equal(t, "the links", bytes.Count(m.Properties, []byte(record.PropertyLiteLink)), 1)
		equal(t, "the former deliveries", m.ReconsumeTimes, 0)
	})
}

func TestADeadLetterWaitsWhileItsParentIsNotWritable(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, parent := liteNode(t), messaging.NewTopic("P", 1)
		n.putDeadLetter("P", inLiteTopic+"a")
		parent.WriteQueueNums = 0
		n.change(command.TopicPut{Topic: parent})
		says(t, n.resend(0, 1), "there is no writable topic P of type LITE")
		parent.WriteQueueNums = 1
		n.change(command.TopicPut{Topic: parent})
		is(t, n.resend(1, 0), nil)
	})
}

func TestDeadLettersInAHoleCountAsDiscarded(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		for range 3 {
			n.putDeadLetter("T", "")
		}
		n.offload("%DLQ%g", 0, 3)
		n.loseTiered("%DLQ%g", 1, 2)
		want := command.Stretches{{From: 1, To: 2, Discarded: true}}
		if got := n.DeadLetters.Of("g").Settled; !slices.Equal(got, want) {
			t.Errorf("the settled dead letters are %+v, want %+v", got, want)
		}
	})
}

func TestOneCommandResendsTheChosenDeadLettersThatFitAndAtLeastOne(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		for range 7 {
			n.putDeadLetter("T", "")
		}
		dead := n.stored("%DLQ%g", 0, 0)
		chosen := command.Stretches{{To: 1}, {From: 2, To: 3}, {From: 4, To: 5}, {From: 6, To: 7}}
		stopsAt := func(commandBytes int, want int64) {
			t.Helper()
			n.restart(func(c *messaging.Config) { c.CommandBytes = commandBytes })
			next, err := n.DeadLetters.Settle(t.Context(), "g", chosen, false)
			is(t, err, nil)
			equal(t, "the first chosen dead letter that still waits", next, want)
		}
		stopsAt(2*dead.Size(), 4)
		stopsAt(1, 6)
		equal(t, "the retries", n.Span("%RETRY%g", 0).End, 3)
	})
}

func TestOneCommandResendsDeadLettersToOneQueue(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		n.change(command.TopicPut{Topic: messaging.NewTopic("P", 2)})
		n.putDeadLetter("P", inLiteTopic+"a") // It returns to queue 1.
		n.putDeadLetter("P", inLiteTopic+"b")
		n.putDeadLetter("T", "")
		for waiting := int64(2); waiting >= 0; waiting-- {
			is(t, n.resend(1, waiting), nil)
		}
		equal(t, "the lite topic in queue 1", property(n.stored("P", 1, 0), record.PropertyLiteTopic), "a")
		equal(t, "the lite topic in queue 0", property(n.stored("P", 0, 2), record.PropertyLiteTopic), "b")
		equal(t, "the topic of the retry", property(n.stored("%RETRY%g", 0, 0), record.PropertyRetryTopic), "T")
	})
}
