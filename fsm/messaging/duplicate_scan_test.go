package messaging_test

import (
	"fmt"
	"slices"
	"testing"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// byGateway makes a send the repeat of a gateway.
func byGateway(u *messaging.Unanswered, m *messaging.Send) *messaging.Send {
	m.Options.Repeat, m.Options.Unanswered = messaging.RepeatToQueue, u
	return m
}

func TestEqualRepeatsOfAGatewayNeverShareACopy(t *testing.T) {
	for _, props := range []string{"a=1", "a=1,UNIQ_KEY=k"} {
		t.Run(props, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newDedupNode(t, true)
				n.put("U", props, "body")
				first, second := n.put("U", props, "body"), n.put("U", props, "body")
				u := n.UnansweredFrom(first.PhyOffset)
				for _, copied := range []*messaging.Send{first, second, nil, nil} {
					n.sendsAs(byGateway(&u, message("U", props, "body")), copied)
					n.awaitIndex()
				}
				n.counted("U", 2, 0)
			})
		})
	}
}

func TestTheRepeatOfAGatewayTakesOnlyAnEqualCopy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		first := n.put("U", "a=1", "body")
		u := n.UnansweredFrom(0)
		n.sendsAs(byGateway(&u, message("U", "a=1", "other")), nil)
		n.sendsAs(byGateway(&u, message("U", "a=2", "body")), nil)
		n.sendsAs(byGateway(&u, message("U", "a=1", "body")), first)
	})
}

func TestTheRepeatsOfAGatewayTakeCopiesInTheirOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		n.put("U", "", "a")
		b, a := n.put("U", "", "b"), n.put("U", "", "a")
		u := n.UnansweredFrom(0)
		n.sendsAs(byGateway(&u, message("U", "", "b")), b)
		n.sendsAs(byGateway(&u, message("U", "", "a")), a)
	})
}

func TestRepeatedBatchesShareNoRecord(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		batchToU := func(entries ...string) *messaging.Send {
			m := batch("", entries...)
			m.Message.Topic = []byte("U")
			return m
		}
		first := batchToU("a", "b")
		n.sendsAs(first, nil)
		last := n.stored("U", first.QueueID, 1).PhyOffset
		whole, part, behind := n.UnansweredFrom(0), n.UnansweredFrom(0), n.UnansweredFrom(last)

		n.sendsAs(byGateway(&whole, batchToU("a", "b")), first)
		n.sendsAs(byGateway(&whole, batchToU("b")), nil)

		alone := byGateway(&part, batchToU("b"))
		is(t, n.send(alone), nil)
		equal(t, "the copy of the last message", alone.PhyOffset, last)
		n.sendsAs(byGateway(&part, batchToU("a", "b")), nil)

		n.sendsAs(byGateway(&behind, batchToU("a", "b")), nil)
	})
}

func TestInALongQueueOnlyTheKeyIndexRulesOutACopy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		var sameKey []*messaging.Send
		for i := range 8 {
			sameKey = append(sameKey, n.put("U", "UNIQ_KEY=k", fmt.Sprint(i)))
		}
		for _, topic := range []string{"T", "U"} {
			long := message(topic, "", "")
			long.Options.Batch = true
			long.Message.Body = batchOf(slices.Repeat([]string{"x"}, messaging.MaxScanned+1)...)
			n.sendsAs(long, nil)
		}
		u := n.UnansweredFrom(0)
		n.sendsAs(byGateway(&u, message("U", "UNIQ_KEY=k", "0")), sameKey[0])
		n.sendsAs(byGateway(&u, message("U", "UNIQ_KEY=new", "body")), nil)
		n.counted("U", 1, 0)
		n.sendsAs(byGateway(&u, message("U", "", "without a key")), nil)
		n.counted("U", 1, 1)

		n.sendsAs(byGateway(&u, message("T", "", "without a key")), nil)
		n.counted("T", 0, int64(messaging.MaxScanned)+2) // The batch has no key either.

		n.raft.Follow(2, "n2")
		is(t, n.send(byGateway(&u, message("U", "", "without a key"))), messaging.ErrNotLeader)
		n.counted("U", 1, 1)
	})
}
