package messaging_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/scripts/testkit"
)

func TestStatisticsOfDeletedNamesAreForgotten(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		wantItems := func(want int, names ...string) {
			t.Helper()
			for _, name := range names {
				if got := n.Counts.Items.Named(name); len(got) != want {
					t.Errorf("%s has the items %v, want %d items", name, got, want)
				}
			}
		}
		ofPulls := []string{stats.GroupGetNums, stats.GroupGetSize, stats.GroupColdNums, stats.GroupColdSize,
			stats.QueueGetNums, stats.QueueGetSize, stats.GroupGetLatency, stats.GroupFallSize, stats.GroupFallTime}
		n.put("T", "", "a")
		n.stored("T", 0, 0)
		for _, group := range []string{"stays", "goes"} {
			n.read(0, 0, func(r *messaging.Read) { r.Group = []byte(group) }).ends(messaging.Found, 1, "a")
		}
		time.Sleep(61 * time.Second)
		wantItems(2, ofPulls...)

		n.change(command.GroupDelete{Group: "goes"})
		time.Sleep(time.Minute)
		wantItems(1, ofPulls...)
		wantItems(1, stats.TopicPutNums, stats.TopicPutSize)

		n.change(command.TopicDelete{Topic: "T"})
		time.Sleep(time.Minute)
		wantItems(0, ofPulls...)
		wantItems(0, stats.TopicPutNums, stats.TopicPutSize)
		wantItems(1, stats.BrokerPutNums)

		n.change(command.TopicPut{Topic: messaging.NewTopic("T", 4)})
		n.put("T", "", "b")
		n.stored("T", 0, 1)
		n.read(1, 0, func(r *messaging.Read) { r.Group = []byte("stays") }).ends(messaging.Found, 2, "b")
		wantItems(1, append(ofPulls, stats.TopicPutNums)...)
	})
}
