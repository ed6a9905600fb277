package usage

import (
	"testing"

	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

func (k *kit) TopicLag(_ queues.Filled, group, topic string) int64 {
	committed, _ := k.tables.ConsumerOffset(group, topic, 0)
	return k.Backlog(group, topic, 0, committed).Lag
}

func TestReadyMessagesAreThoseThatNoConsumerHas(t *testing.T) {
	k := newKit(t, 100)
	k.log.ends["T"] = []int64{50}
	if err := k.tables.Pop.Adopt(inflight.KeyOf("pops", "T", 0), []int64{10, 30}, 1); err != nil {
		t.Fatal(err)
	}
	k.commit(t, "pops", "T", 45)
	k.commit(t, "offline", "T", 20)
	k.commit(t, "done", "T", 50)
	k.expect(t, map[string]float64{
		"consumer_ready_messages T pops":                   5,
		"consumer_queueing_latency_milliseconds T pops":    955_000,
		"consumer_ready_messages T offline":                30,
		"consumer_queueing_latency_milliseconds T offline": 980_000,
		"consumer_ready_messages T done":                   0,
		"consumer_queueing_latency_milliseconds T done":    0,
	})
}

// The query for autoscalers takes all messages of a topic for the lag if a consumer group has no series.
func TestNoLimitKeepsATopicWithoutItsBacklogs(t *testing.T) {
	var got map[string]float64
	for limit := range 20 {
		k := newKit(t, limit)
		k.log.ends["T"] = []int64{50}
		k.commit(t, "a", "T", 50)
		k.commit(t, "z", "T", 45)
		k.groups["z"] = "Other"
		got = k.scrape(t)
		if got["raftmq_topic_messages T"] > 0 && got["raftmq_consumer_backlog_messages T z"] != 5 {
			t.Errorf("with the limit %d, the series are %v", limit, got)
		}
	}
	if got["raftmq_topic_messages T"] != 50 {
		t.Errorf("the series are %v", got)
	}
}
