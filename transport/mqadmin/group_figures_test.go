package mqadmin_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// TestModeOfAPushConsumer: it pops only if the mode says so and it has done so.
func TestModeOfAPushConsumer(t *testing.T) {
	testkit.Slow(t, "it waits for seconds")
	n := newNode(t)
	must(n.svc.Commit(t.Context(), command.Raise{Level: command.Newest}))
	n.putTopic("T", 1)
	c := n.consumer("id", "g", "T", nil)
	n.fill(c, "T", 0, "a")
	shows := func(want string) {
		t.Helper()
		eventually(t, want, func() bool {
			groups := n.figures.Summaries()
			return len(groups) == 1 && fmt.Sprint(groups[0].Consuming) == want
		})
	}
	shows("{remoting push}")
	want(t, c.call(remoting.RequestSetMessageRequestMode, []byte(`{"consumerGroup":"g","topic":"T","mode":"POP"}`)), 0)
	shows("{remoting push}")
	pop := remoting.PopHeader{ConsumerGroup: "g", Topic: "T", QueueID: -1, MaxMsgNums: 1, FromFirst: true}
	pop.InvisibleTime = time.Hour.Milliseconds()
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	pop.Encode(cmd)
	_, err := c.Invoke(t.Context(), cmd)
	must(err)
	shows("{remoting pop}")
}

// TestLagInTimeOfARetry: lists and descriptions count from the first store time, and RocketMQ's tools get its answer.
func TestLagInTimeOfARetry(t *testing.T) {
	n := newNode(t)
	n.putTopic("%RETRY%g", 1)
	c, hour := n.consumer("id", "g", "T", nil), time.Hour.Milliseconds()
	first := fmt.Sprint(record.PropertyStoredFirst, "\x01", n.svc.Now().UnixMilli()-hour)
	want(t, c.send("%RETRY%g", 0, "RETRY_TOPIC\x01T\x02"+first, []byte("x")), 0)
	eventually(t, "the list shows an hour", func() bool {
		groups := n.figures.Summaries()
		return len(groups) == 1 && groups[0].LagMillis >= hour
	})
	commitOffsets(n, "g", "%RETRY%g", 0)
	for field, old := range map[string]bool{remoting.LagField: true, "other": false} {
		var spans remoting.TimeSpans
		resp := c.call(remoting.RequestQueryConsumeTimeSpan, nil, "group", "g", "topic", "%RETRY%g", field, "true")
		must(json.Unmarshal(resp.Body, &spans))
		if got := spans.Queues[0].DelayTime; got >= hour != old || got > 2*hour {
			t.Errorf("with the field %s, the delay is %d ms", field, got)
		}
	}
}
