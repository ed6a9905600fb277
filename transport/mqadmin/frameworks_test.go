package mqadmin_test

import (
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

// RocketMQ Connect seeks to the offsets of GET_CONSUME_STATS, and its client refuses an offset outside the queue.
func TestConsumeStatsNameOffsetsWithinTheQueue(t *testing.T) {
	n := brokertest.NewNode(t)
	brokertest.Must(n.Tables.RaiseLevel(command.Raise{Level: command.LevelHolders}))
	n.PutTopic("T", 1)
	c := n.Dial()
	n.Fill(c, "T", 0, make([]string, 21)...)
	expired := command.Cut{Version: 1, Firsts: []int64{21}}
	brokertest.Must(n.Messaging.Commit(t.Context(), command.TopicsCut{Cuts: map[string]command.Cut{"T": expired}}))
	n.Fill(c, "T", 0, make([]string, 4)...)
	brokertest.CommitOffsets(n, "behind", "T", 7)
	brokertest.CommitOffsets(n, "within", "T", 23)
	brokertest.CommitOffsets(n, "beyond", "T", 77)
	for group, want := range map[string]int64{"new": 21, "behind": 21, "within": 23, "beyond": 25} {
		resp := wire.Want(t, c.Call(remoting.RequestGetConsumeStats, nil, "consumerGroup", group, "topic", "T"), 0)
		var stats remoting.ConsumeStats
		brokertest.Must(stats.Decode(resp.Body))
		if got := stats.OffsetTable[0].ConsumerOffset; got != want {
			t.Errorf("consumer group %s is at offset %d, want %d", group, got, want)
		}
	}
}

func TestRefusalOfAStaticTopicNamesTheRemedy(t *testing.T) {
	c := brokertest.NewNode(t).Dial()
	resp := c.Call(513, nil, "topic", "job-shuffleTopic")
	if resp.Code != remoting.ResponseRequestCodeNotSupported ||
		!strings.Contains(resp.Remark, "raftmq topic create job-shuffleTopic") {
		t.Errorf("the response is %d %s", resp.Code, resp.Remark)
	}
}
