package broker

import (
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

func TestGroupSettingsWithoutAnEffectAreRefused(t *testing.T) {
	n := newNode(t)
	c := n.dial()
	put := func(setting string) *remoting.Command {
		return c.call(remoting.RequestUpdateAndCreateSubscriptionGroup, []byte(`{"groupName":"g",`+setting+`}`))
	}
	const linear = `"groupRetryPolicy":{"type":"LINEAR"}`
	for setting, reason := range map[string]string{
		`"attributes":{"+priority.factor":"101"}`: "from 0 to 100",
		`"attributes":{"+colour":"red"}`:          "unsupported key",

		linear: "CUSTOMIZED and EXPONENTIAL",
	} {
		if r := want(t, put(setting), remoting.ResponseSystemError); !strings.Contains(r.Remark, reason) {
			t.Errorf("%s: %s", setting, r.Remark)
		}
	}
	if _, created := n.tables.Group("g"); created {
		t.Error("a refused request has created the group")
	}
	want(t, put(`"attributes":{"+priority.factor":"50"}`), remoting.ResponseSystemError)
	must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelPriority}))
	want(t, put(`"attributes":{"+priority.factor":"50"}`), 0)
	stored := command.KVPut{Namespace: metadata.GroupSettingsNamespace, Key: "g", Value: "{" + linear + "}"}
	must(n.svc.Commit(t.Context(), stored))
	want(t, put(linear), 0) // what an earlier release has stored does not stop other changes
}

func TestLiteTopicsAndTheIndexOfTagsAreRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, withIndex)
		n.putTopic("T", 1)
		c := n.dial()
		want(t, c.send("T", 0, "UNIQ_KEY\x01U\x02TAGS\x01tag", []byte("x")), 0)
		for code, fields := range map[int32][]string{
			remoting.RequestPullMessage:             pullFields("g", "T", 0, 0, flagCarried, 0, "liteTopic", "a"),
			remoting.RequestSearchOffsetByTimestamp: {"topic", "T", "queueId", "0", "timestamp", "1", "liteTopic", "a"},
			remoting.RequestQueryMessage:            append(queryFields("T", "tag", 1, false), "indexType", "T"),
		} {
			want(t, c.call(code, nil, fields...), remoting.ResponseInvalidParameter)
		}
		want(t, c.call(remoting.RequestQueryMessage, nil, append(queryFields("T", "U", 1, false), "indexType", "U")...),
			0)
	})
}

func TestProgressInAListOfTopics(t *testing.T) {
	n := newNode(t)
	for _, topic := range []string{"A", "B", "C"} {
		n.putTopic(topic, 1)
		commitOffsets(n, "g", topic, 0)
	}
	r := want(t, n.dial().call(remoting.RequestGetConsumeStats, nil, "consumerGroup", "g", "topicList", "A;C;"), 0)
	if body := string(r.Body); strings.Count(body, `"topic":`) != 2 || strings.Contains(body, `"topic":"B"`) {
		t.Errorf("%s", body)
	}
}
