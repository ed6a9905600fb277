package guard

import (
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

func only(resource string, actions ...string) command.Permission {
	p := allow(resource, actions...)
	p.Exclusive = true
	return p
}

func byDefault(p command.Permission) command.Permission {
	p.Default = true
	return p
}

func (k *kit) asks(name string, code int32, fields ...string) (allowed bool) {
	return k.check(name, request(code, fields...)) == ""
}

type verdicts []struct {
	what      string
	got, want bool
}

func (v verdicts) check(t *testing.T) {
	t.Helper()
	for _, test := range v {
		if test.got != test.want {
			t.Errorf("%s: allowed is %t", test.what, test.got)
		}
	}
}

// TestNarrowerPermissions: a topic under a prefix can be made read-only or write-only, by an allowance or a denial.
func TestNarrowerPermissions(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Topic:eu-*", "Pub", "Sub", "Get"), allow("Group:g", "Sub"), only("Topic:eu-rates", "Sub"),
		deny("Topic:eu-old*", "Pub"), deny("Topic:eu-drop", "Sub"), allow("Topic:eu-more", "Create"))
	k.user("old", "", byDefault(allow("Topic:*", "Pub", "Sub")), allow("Topic:rates", "Sub"), deny("Topic:x", "Pub"),
		allow("Group:g", "Sub"))
	const route, byKey = remoting.RequestGetRouteInfoByTopic, remoting.RequestQueryMessage
	verdicts{
		{"a send past an exclusive permission", k.send("app", "eu-rates"), false},
		{"a pull with it", k.pull("app", "eu-rates", "g"), true},
		{"a send past a denial", k.send("app", "eu-old-1"), false},
		{"a pull beside it", k.pull("app", "eu-old-1", "g"), true},
		{"the route of a read-only topic", k.asks("app", route, "topic", "eu-old-1"), true},
		{"the route of a write-only topic", k.asks("app", route, "topic", "eu-drop"), true},
		{"a search in it", k.asks("app", byKey, "topic", "eu-drop"), false},
		{"permissions of RocketMQ 5 add up", k.send("app", "eu-more"), true},
		{"a default for a name that has a permission", k.send("old", "rates"), false},
		{"a default beside a denial", k.pull("old", "x", "g"), true},
	}.check(t)
}

// TestInternalTopics: a permission for all topics opens none that holds the messages of denied ones.
func TestInternalTopics(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("most", "", allow("Topic:*", "Pub", "Sub"), deny("Topic:hr-*", "All"))
	k.user("letter", "", allow("Topic:S*", "Sub"), allow("Topic:R*", "Sub"), allow("Topic:T*", "Sub"))
	k.user("all", "", allow("*", "All"))
	k.user("named", "", allow("Topic:RMQ_SYS_*", "Sub"), allow("Topic:"+record.ScheduleTopic, "Sub"),
		allow("Topic:"+record.CheckMaxTopic, "Sub"), allow("Topic:%DLQ%*", "Sub"),
		allow("Topic:"+record.TimerTopic, "Sub"))
	for _, name := range []string{record.ScheduleTopic, record.TimerTopic, record.HalfTopic, record.OpHalfTopic,
		record.CheckMaxTopic, record.TraceTopic, "%DLQ%hr-g"} {
		for who, want := range map[string]bool{"most": false, "letter": false, "all": true, "named": true} {
			verdicts{
				{who + " pulls " + name, k.pull(who, name, toolsGroup), want},
				{who + " searches " + name, k.asks(who, remoting.RequestQueryMessage, "topic", name), want},
			}.check(t)
		}
	}
	verdicts{{"a send to the dead letters of another group", k.send("most", "%DLQ%hr-g"), false}}.check(t)
}

// TestCopies: who may read a copy of a message in a retry, dead letter or waiting topic.
func TestCopies(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("wide", "", allow("Group:*", "Sub"), allow("Topic:mine", "Sub"))
	k.user("member", "", allow("Group:g", "Sub"), deny("Topic:hr-*", "Sub"), byDefault(deny("Topic:*", "All")))
	k.user("operator", "", allow("Topic:"+record.ScheduleTopic, "Sub"), deny("Topic:hr-*", "All"))
	for _, test := range []struct {
		who, topic, real, first string
		want                    bool
	}{
		{"wide", "%RETRY%g", "", "mine", true},
		{"wide", "%RETRY%g", "", "hr-pay", false},
		{"wide", "%DLQ%g", "%RETRY%g", "hr-pay", false},
		{"wide", record.ScheduleTopic, "mine", "hr-pay", true}, // its sender has set the property
		{"wide", record.ScheduleTopic, "%RETRY%g", "hr-pay", false},
		{"wide", record.HalfTopic, "other", "", false},
		{"wide", record.TimerTopic, "mine", "", true},
		{"wide", record.TimerTopic, "other", "", false},
		{"member", "%RETRY%g", "", "other", true},
		{"member", "%RETRY%g", "", "hr-pay", false},
		{"member", "%RETRY%h", "", "other", false},
		{"operator", record.ScheduleTopic, "other", "", true},
		{"operator", record.ScheduleTopic, "hr-pay", "", false},
		{"operator", record.ScheduleTopic, "%RETRY%g", "hr-pay", false},
	} {
		cmd := request(remoting.RequestViewMessageByID, auth.UserField, "10.1.2.3 "+test.who)
		m := auth.Message{Topic: []byte(test.topic), Real: []byte(test.real), First: []byte(test.first)}
		err := k.May(cmd, auth.Read, m)
		if (err == nil) != test.want {
			t.Errorf("%+v: %v", test, err)
		} else if err != nil && strings.Contains(err.Error(), "hr-") {
			t.Errorf("%+v: the refusal names another team's topic: %v", test, err)
		}
	}
}

// TestWithoutPermissions: the tools' group and the trace topic are open for their purpose only.
func TestWithoutPermissions(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("none", "")
	k.user("sender", "", allow("Topic:T", "Pub", "Sub"))
	k.user("quiet", "", deny("Topic:"+record.TraceTopic, "Pub"), allow("Topic:T", "Sub"), deny("Group:*", "All"))
	verdicts{
		{"a reply on the trace topic",
			k.asks("none", remoting.RequestSendReplyMessage, "topic", record.TraceTopic), false},
		{"a reply on its own topic", k.asks("sender", remoting.RequestSendReplyMessageV2, "b", "T"), false},
		{"a send to the tools' retry topic", k.send("none", "%RETRY%"+toolsGroup), false},
		{"a send to their dead letters", k.send("none", "%DLQ%"+toolsGroup), false},
		{"a pull of it", k.pull("none", "%RETRY%"+toolsGroup, toolsGroup), false},
		{"a send-back to it", k.asks("sender", remoting.RequestConsumerSendMsgBack, "group", toolsGroup), false},
		{"a message into a tool", k.asks("sender", remoting.RequestConsumeMessageDirectly, "consumerGroup", toolsGroup),
			false},
		{"a tool's pull", k.pull("sender", "T", toolsGroup), true},
		{"a tool's pull that is denied", k.pull("quiet", "T", toolsGroup), false},
		{"traces that are denied", k.send("quiet", record.TraceTopic), false},
	}.check(t)
}

// TestOwnThings: whoever uses a topic or group may see how it stands, and nothing of the others.
func TestOwnThings(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("source", "", allow("Topic:T", "Pub"))
	k.user("sink", "", allow("Topic:T", "Sub"), allow("Group:G", "Sub"))
	for _, code := range []int32{remoting.RequestGetMaxOffset, remoting.RequestGetMinOffset,
		remoting.RequestGetTopicStatsInfo, remoting.RequestGetTopicConfig, remoting.RequestSearchOffsetByTimestamp} {
		for _, who := range []string{"source", "sink"} {
			verdicts{
				{who + " " + remoting.RequestCodeName(code), k.asks(who, code, "topic", "T"), true},
				{who + " of another " + remoting.RequestCodeName(code), k.asks(who, code, "topic", "U"), false},
			}.check(t)
		}
	}
	stats := func(name, key string) bool {
		return k.asks("sink", remoting.RequestViewBrokerStatsData, "statsName", name, "statsKey", key)
	}
	list := request(api.ListGroups.Code, auth.UserField, "10.1.2.3 sink")
	verdicts{
		{"its group's progress", k.asks("sink", remoting.RequestGetConsumeStats, "consumerGroup", "G"), true},
		{"another's", k.asks("sink", remoting.RequestGetConsumeStats, "consumerGroup", "H", "topic", "T"), false},
		{"its topic's rate", stats("TOPIC_PUT_NUMS", "T"), true},
		{"its group's rate", stats("GROUP_GET_NUMS", "T@G"), true},
		{"another group's rate", stats("GROUP_GET_NUMS", "T@H"), false},
		{"the broker's rate", stats("BROKER_PUT_NUMS", "T"), false},
		{"its group in a list", k.ListsGroup(list, "G"), true},
		{"another in a list", k.ListsGroup(list, "H"), false},
	}.check(t)
}
