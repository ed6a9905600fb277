package consumergroups_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

// TestModeOfAPushConsumer: it pops only if the mode says so and it has done so.
func TestModeOfAPushConsumer(t *testing.T) {
	testkit.Slow(t, "it waits for seconds")
	n := brokertest.NewNode(t)
	brokertest.Must(n.Messaging.Commit(t.Context(), command.Raise{Level: command.Newest}))
	n.PutTopic("T", 1)
	c := n.Consumer("id", "g", "T", nil)
	n.Fill(c, "T", 0, "a")
	shows := func(want string) {
		t.Helper()
		testkit.Eventually(t, want, func() bool {
			groups := n.Figures.Summaries()
			return len(groups) == 1 && fmt.Sprint(groups[0].Consuming) == want
		})
	}
	shows("{remoting push}")
	wire.Want(t, c.Call(remoting.RequestSetMessageRequestMode,
		[]byte(`{"consumerGroup":"g","topic":"T","mode":"POP"}`)), 0)
	shows("{remoting push}")
	pop := remoting.PopHeader{ConsumerGroup: "g", Topic: "T", QueueID: -1, MaxMsgNums: 1, FromFirst: true}
	pop.InvisibleTime = time.Hour.Milliseconds()
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	pop.Encode(cmd)
	_, err := c.Invoke(t.Context(), cmd)
	brokertest.Must(err)
	shows("{remoting pop}")
}

// TestLagInTimeOfARetry: lists and descriptions count from the first store time, and RocketMQ's tools get its answer.
func TestLagInTimeOfARetry(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("%RETRY%g", 1)
	c, hour := n.Consumer("id", "g", "T", nil), time.Hour.Milliseconds()
	first := fmt.Sprint(record.PropertyStoredFirst, "\x01", n.Messaging.Now().UnixMilli()-hour)
	wire.Want(t, c.Send("%RETRY%g", 0, "RETRY_TOPIC\x01T\x02"+first, []byte("x")), 0)
	testkit.Eventually(t, "the list shows an hour", func() bool {
		groups := n.Figures.Summaries()
		return len(groups) == 1 && groups[0].LagMillis >= hour
	})
	brokertest.CommitOffsets(n, "g", "%RETRY%g", 0)
	for field, old := range map[string]bool{remoting.LagField: true, "other": false} {
		var spans remoting.TimeSpans
		resp := c.Call(remoting.RequestQueryConsumeTimeSpan, nil, "group", "g", "topic", "%RETRY%g", field, "true")
		brokertest.Must(json.Unmarshal(resp.Body, &spans))
		if got := spans.Queues[0].DelayTime; got >= hour != old || got > 2*hour {
			t.Errorf("with the field %s, the delay is %d ms", field, got)
		}
	}
}
