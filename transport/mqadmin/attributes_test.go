package mqadmin_test

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

func TestTopicAttributes(t *testing.T) {
	n := brokertest.NewNode(t)
	c := n.Dial()
	put := func(topic, attributes string) *remoting.Command {
		return c.Call(remoting.RequestUpdateAndCreateTopic, nil, "topic", topic, "defaultTopic", "TBW102",
			"readQueueNums", "4",
			"writeQueueNums", "4", "perm", "6", "topicFilterType", "SINGLE_TAG", "order", "false", "attributes",
			attributes)
	}
	check := func(topic string, want map[string]string) {
		t.Helper()
		var one remoting.TopicConfig
		var all remoting.TopicConfigSerializeWrapper
		if err := one.Decode(c.Call(remoting.RequestGetTopicConfig, nil, "topic", topic).Body); err != nil {
			t.Fatal(err)
		}
		if err := all.Decode(c.Call(remoting.RequestGetAllTopicConfig, nil).Body); err != nil {
			t.Fatal(err)
		}
		if got := all.TopicConfigTable[topic].Attributes; !maps.Equal(one.Attributes, want) || !maps.Equal(got, want) {
			t.Errorf("%s: %v and %v, want %v", topic, one.Attributes, got, want)
		}
	}
	for _, tc := range []struct {
		attributes, refused string
		want                map[string]string
	}{
		{"+message.type=FIFO", "", map[string]string{"message.type": "FIFO"}},
		{"", "", map[string]string{"message.type": "FIFO"}}, // what is not named stays
		{"+message.type=DELAY", "", map[string]string{"message.type": "DELAY"}},
		{"-message.type", "", nil},
		{"-message.type", "nonexistent key: message.type", nil},
		{"+message.type=TRANSACTION", "", map[string]string{"message.type": "TRANSACTION"}},
		{"+message.type=fifo", "allowed are", map[string]string{"message.type": "TRANSACTION"}},
		{"message.type=FIFO", "wrong format key", map[string]string{"message.type": "TRANSACTION"}},
		{"+colour=red", "unsupported key: colour", map[string]string{"message.type": "TRANSACTION"}},
		{"+message.type=FIFO,+message.type=DELAY", "duplication", map[string]string{"message.type": "TRANSACTION"}},
		{"+message.type=FIFO,-message.type", "duplication", map[string]string{"message.type": "TRANSACTION"}},
		{"+message.type=MIXED", "allowed are", map[string]string{"message.type": "TRANSACTION"}},
		{"+reserve.time=-2", "allowed: a number of hours", map[string]string{"message.type": "TRANSACTION"}},
		{"+queue.type=BatchCQ", "allowed are", map[string]string{"message.type": "TRANSACTION"}},
		{"+cleanup.policy=COMPACTION", "--retention 3650d", map[string]string{"message.type": "TRANSACTION"}},
		{"+queue.type=SimpleCQ", "unchangeable", map[string]string{"message.type": "TRANSACTION"}},
	} {
		resp := put("A", tc.attributes)
		if (resp.Code == 0) != (tc.refused == "") || !strings.Contains(resp.Remark, tc.refused) {
			t.Errorf("%q: %d %q", tc.attributes, resp.Code, resp.Remark)
		}
		check("A", tc.want)
	}
	wire.Want(t, put("B", "+queue.type=SimpleCQ,+message.type=NORMAL"), 0)
	check("B", map[string]string{"queue.type": "SimpleCQ", "message.type": "NORMAL"})

	// A topic that is made again does not have those of the deleted one.
	wire.Want(t, c.Call(remoting.RequestDeleteTopicInBroker, nil, "topic", "A"), 0)
	if left, ok := n.Tables.KV(metadata.AttributesNamespace, "A"); ok {
		t.Errorf("left behind: %q", left)
	}
	wire.Want(t, put("A", ""), 0)
	check("A", nil)

	b := messaging.NewTopic("B", 1)
	b.Order = true // only an entry in metadata.OrderNamespace makes a topic ordered
	list, err := json.Marshal(map[string]any{"topicConfigList": []remoting.TopicConfig{
		{TopicConfig: messaging.NewTopic("A", 1), Attributes: map[string]string{"+message.type": "FIFO"}},
		{TopicConfig: b},
	}})
	if err != nil {
		t.Fatal(err)
	}
	wire.Want(t, c.Call(remoting.RequestUpdateAndCreateTopicList, list), 0)
	check("A", map[string]string{"message.type": "FIFO"})
	check("B", map[string]string{"queue.type": "SimpleCQ", "message.type": "NORMAL"})
	if stored, _ := n.Tables.Topic("B"); stored != messaging.NewTopic("B", 1) {
		t.Errorf("stored: %+v", stored)
	}
}

// Tools read a group, change a value and write all of it: what 5.x added must come back.
func TestGroupSettings(t *testing.T) {
	n := brokertest.NewNode(t)
	c := n.Dial()
	const policy = `{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":5000}}`
	put := func(settings string) {
		t.Helper()
		body := `{"groupName":"g","retryMaxTimes":7` + settings + `}`
		wire.Want(t, c.Call(remoting.RequestUpdateAndCreateSubscriptionGroup, []byte(body)), 0)
	}
	check := func(orderly, minutes, retry string) {
		t.Helper()
		var all remoting.SubscriptionGroupTable
		if err := all.Decode(c.Call(remoting.RequestGetAllSubscriptionGroupConfig, nil).Body); err != nil {
			t.Fatal(err)
		}
		var one remoting.SubscriptionGroupConfig
		if err := one.Decode(c.Call(remoting.RequestGetSubscriptionGroupConfig, nil, "group", "g").Body); err != nil {
			t.Fatal(err)
		}
		for _, g := range []remoting.SubscriptionGroupConfig{one, all.SubscriptionGroupTable["g"]} {
			a, _ := json.Marshal(g.ConsumeMessageOrderly)
			b, _ := json.Marshal(g.ConsumeTimeoutMinute)
			if string(a) != orderly || string(b) != minutes || string(g.GroupRetryPolicy) != retry ||
				g.RetryMaxTimes != 7 {
				t.Errorf("%s %s %s, want %s %s %s", a, b, g.GroupRetryPolicy, orderly, minutes, retry)
			}
		}
	}
	put(`,"consumeMessageOrderly":true,"consumeTimeoutMinute":20,"groupRetryPolicy":` + policy)
	check("true", "20", policy)
	put(`,"consumeTimeoutMinute":15`)
	check("null", "15", "")
	wire.Want(t, c.Call(remoting.RequestDeleteSubscriptionGroup, nil, "groupName", "g"), 0)
	put("")
	check("null", "null", "")
}
