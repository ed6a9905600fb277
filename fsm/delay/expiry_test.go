package delay

import (
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

func TestARetryOfAnExpiredMessageIsNotDelivered(t *testing.T) {
	levels := []time.Duration{time.Millisecond}
	m, stored := newMachine(t, levels), time.Now().Add(-time.Hour).UnixMilli()
	for _, c := range []command.Change{
		command.Settings{ClusterName: "C", BrokerName: "B"},
		command.Raise{Level: command.Newest},
		command.TopicPut{Topic: command.TopicConfig{TopicName: "expired", ReadQueueNums: 1, WriteQueueNums: 1}},
		command.TopicsCut{Cuts: map[string]command.Cut{"expired": {Version: 1, Millis: stored + 1}}},
	} {
		encoded, err := command.AppendJSON(nil, c.Kind(), c)
		if err == nil {
			err = m.apply(func(dst []byte) []byte { return append(dst, encoded...) }).(command.Results)[0].Err
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, origin := range []string{"expired", "kept"} {
		m.apply(func(dst []byte) []byte {
			dst, start := command.BeginAppend(dst)
			dst = record.Append(dst, &record.Message{
				Topic:          scheduleTopic,
				StoreTimestamp: stored,
				Body:           []byte(origin),
				Properties:     []byte("REAL_TOPIC\x01%RETRY%g\x02REAL_QID\x010\x02RETRY_TOPIC\x01" + origin),
			})
			return command.EndAppend(dst, start, 1)
		})
	}
	_, stop := m.lead(levels)
	defer stop()
	eventually(t, "a retry is delivered", func() bool { return m.stored("%RETRY%g") > 0 })
	if got := m.messages("%RETRY%g", 0); len(got) != 1 || string(got[0].Body) != "kept" {
		t.Errorf("the delivered retries are %+v", got)
	}
}
