package retention

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

// storeIn stores a message in any queue.
func (n *node) storeIn(topic string, id int32, properties []byte) {
	n.t.Helper()
	host, done := netip.MustParseAddrPort("10.0.0.7:4000"), make(chan error, 1)
	m := record.Message{Topic: []byte(topic), QueueID: id, Properties: properties, BornHost: host, StoreHost: host}
	n.svc.StoreMessage(&m, func(_ command.Result, err error) { done <- err })
	must(n.t, <-done)
	n.AwaitDispatch()
}

func TestDeadLettersDelayedMessagesAndOpenTransactionsCountAsUnread(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		n.change(command.TopicPut{Topic: messaging.NewTopic("%DLQ%g", 1)})
		for topic, count := range map[string]int{"%DLQ%g": 4, record.ScheduleTopic: 3, record.HalfTopic: 1} {
			for range count {
				n.storeIn(topic, 0, nil)
			}
		}
		_, end := n.Store.LogRange()
		want := []command.Loss{
			{Group: "g", Topic: "%DLQ%g", ByAge: 4},
			{Topic: record.ScheduleTopic, ByAge: 3},
			{Group: "g", Topic: "T", ByAge: 2},
			{Topic: record.HalfTopic, ByAge: 1},
		}
		if got, err := topics.Counter.Unread(0, end, end); err != nil || !slices.Equal(got, want) {
			t.Errorf("the losses are %+v, %v, want %+v", got, err, want)
		}
	})
}

func TestATrimCountsOnlyTheRetriesThatNoCutHasCounted(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		must(t, topics.Expire(t.Context()))
		n.change(command.TopicPut{Topic: messaging.NewTopic(oldRetry.In, 1)})
		n.storeIn(oldRetry.In, 0, nil)
		n.storeIn(oldRetry.In, 0, nil)
		young := oldRetry
		young.Millis = n.Now().UnixMilli()
		topics.Counter.Retries = findRetries(oldRetry, young)
		_, end := n.Store.LogRange()
		want := []command.Loss{{Group: "g", Topic: oldRetry.In, ByAge: 1}}
		if got, err := topics.Counter.Unread(0, end, end); err != nil || !slices.Equal(got, want) {
			t.Errorf("the losses are %+v, %v, want %+v", got, err, want)
		}
	})
}

func TestAnAcceptedLossCountsAllQueuesAndPutsTheLargestLossFirst(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		n.change(command.TopicPut{Topic: messaging.NewTopic("U", 2)})
		n.change(command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: "U", Group: "g"}}})
		n.storeIn("U", 0, nil)
		n.storeIn("U", 1, nil)
		var got []command.Loss
		topics.Commit = func(_ context.Context, changes ...command.Change) error {
			got = changes[0].(command.TierDrop).Losses
			return nil
		}
		first := command.Stretches{{From: 0, To: 1}}
		must(t, topics.GiveUp(t.Context(), command.TierDrop{Holes: map[string]command.TopicHoles{
			"T": {Queues: map[int32]command.Stretches{0: first}},
			"U": {Queues: map[int32]command.Stretches{0: first, 1: first}},
		}}))
		want := []command.Loss{{Group: "g", Topic: "U", ByDisk: 2}, {Group: "g", Topic: "T", ByDisk: 1}}
		if !slices.Equal(got, want) {
			t.Errorf("the losses are %+v, want %+v", got, want)
		}
		must(t, topics.GiveUp(t.Context(), command.TierDrop{Segments: []int64{0}}))
		if len(got) > 0 {
			t.Errorf("a row without needed messages costs %+v", got)
		}
	})
}
