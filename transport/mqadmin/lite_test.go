package mqadmin_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

var bound = inflight.Subscription{Topic: "T", Group: "g"}

// liteNode has a bound consumer group. Queue 1 of its parent has messages of the lite topics a, b and c, and then a
// message without a name. The consumer group has passed a.
func liteNode(t *testing.T) (*brokertest.Node, *brokertest.Conn) {
	n := brokertest.NewNode(t)
	brokertest.Must(n.Messaging.Commit(t.Context(), command.Raise{Level: command.LevelLite}))
	topic := metadata.Topic{Topic: settings.NewTopic("T")}
	group := metadata.Group{GroupConfig: command.DefaultGroup("g")}
	topic.MessageType, group.LiteParent = settings.Lite, "T"
	changes, err := n.Tables.GroupChanges(group, 1)
	brokertest.Must(err)
	brokertest.Must(n.Messaging.Commit(t.Context(), append(changes, n.Tables.TopicChanges(topic, 1)...)...))
	c := n.Dial()
	for _, name := range []string{"a", "b", "c"} {
		wire.Want(t, c.Send("T", 1, "__LITE_TOPIC\x01"+name, []byte(name)), 0)
	}
	n.Fill(c, "T", 1, "")
	_, err = n.Messaging.Lite.Reset(t.Context(), bound, "a", lite.Start{From: lite.FromEnd}, false)
	brokertest.Must(err)
	return n, c
}

func subscribeToB(n *brokertest.Node) {
	change := lite.Change{Action: command.LiteAdd, Names: []string{"b"}}
	change.Subscription, change.Client = bound, "x"
	brokertest.Must(n.Messaging.Pop.SubscribeLite(n.T.Context(), change))
}

func TestAllReportsHaveTheLagOfABoundGroup(t *testing.T) {
	n, c := liteNode(t)
	var stats remoting.ConsumeStats
	resp := wire.Want(t, c.Call(remoting.RequestGetConsumeStats, nil, "consumerGroup", "g"), 0)
	brokertest.Must(stats.Decode(resp.Body))
	if len(stats.OffsetTable) != 1 || stats.OffsetTable[0].Lag != 2 {
		t.Errorf("mqadmin gets %+v", stats)
	}
	if got, err := n.Actions.Lag(t.Context(), api.LagRequest{Group: "g", Topic: "T"}); err != nil || got.Lag != 2 {
		t.Errorf("an autoscaler gets %+v: %v", got, err)
	}
	n.Clock.Add(int64(api.Behind))
	wantTroubles := func(when, want string) {
		t.Helper()
		s := n.Figures.SummariesOf([]string{"g"})[0]
		if s.Lag != 2 || s.Topics != 1 || fmt.Sprint(s.Troubles()) != want {
			t.Errorf("%s: the troubles are %v in %+v", when, s.Troubles(), s)
		}
	}
	wantTroubles("without a member", "[behind]")
	c.Beat("x", "g", "T")
	wantTroubles("with a member that subscribes to nothing", "[]")
	subscribeToB(n)
	wantTroubles("with a subscriber", "[behind]")
}

func TestStatesOfLiteMessages(t *testing.T) {
	n, c := liteNode(t)
	subscribeToB(n)
	req := pop.Request{Group: "g", Topic: "T", Client: "x", Max: 1, Invisible: time.Hour, Wait: 10 * time.Second}
	req.Deliveries = 3
	batch, err := n.Messaging.Pop.ReceiveLite(t.Context(), req, "")
	brokertest.Must(err)
	batch.Release()
	for offset, want := range []string{"consumed or skipped", "in flight", "waiting", "filtered"} {
		resp := c.Call(remoting.RequestGetConsumeStats, nil, "consumerGroup", "g", "topic", "T",
			remoting.StateQueueField, "1", remoting.StateOffsetField, fmt.Sprint(offset))
		if got := resp.GetString(remoting.StateField); got != want {
			t.Errorf("message %d is %q, want %q: %s", offset, got, want, resp.Remark)
		}
	}
}

func TestRefusalsForLiteTopicsNameACommand(t *testing.T) {
	n, c := liteNode(t)
	brokertest.CommitOffsets(n, "other", "T", 0)
	responses := []*remoting.Command{
		c.Call(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "T", "group", "g", "timestamp", "0",
			"isForce", "true"),
		c.Call(remoting.RequestCloneGroupOffset, nil, "srcGroup", "g", "destGroup", "other"),
		c.Call(remoting.RequestCloneGroupOffset, nil, "srcGroup", "other", "destGroup", "g"),
	}
	for code := int32(200074); code <= 200079; code++ {
		responses = append(responses, c.Call(code, nil))
	}
	for i, resp := range responses {
		if resp.Code == 0 || !strings.Contains(resp.Remark, " raftmq ") {
			t.Errorf("request %d gets the code %d: %s", i, resp.Code, resp.Remark)
		}
	}
}
