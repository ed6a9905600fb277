package consumergroups_test

import (
	"bytes"
	"fmt"
	"testing"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

func member(kind, model string, topics ...string) remoting.ConsumerData {
	c := remoting.ConsumerData{GroupName: "g", ConsumeType: kind, MessageModel: model}
	for _, topic := range topics {
		c.SubscriptionDataSet = append(c.SubscriptionDataSet, remoting.SubscriptionData{Topic: topic, SubString: "*"})
	}
	return c
}

func join(n *brokertest.Node, id string, c remoting.ConsumerData) *brokertest.Conn {
	conn := n.Dial()
	heartbeat := remoting.HeartbeatData{ClientID: id, ConsumerDataSet: []remoting.ConsumerData{c}}
	wire.Want(n.T, conn.Call(remoting.RequestHeartBeat, heartbeat.Encode()), 0)
	return conn
}

func TestATopicCountsAlthoughHeartbeatsLackIt(t *testing.T) {
	const pull, push, shared = remoting.ConsumeActively, remoting.ConsumePassively, remoting.Clustering
	type members = []remoting.ConsumerData
	for name, test := range map[string]struct {
		members members
		lag     int64
	}{
		"assigns its queues":      {members{member(pull, shared)}, 15},
		"also pulls another":      {members{member(pull, shared, "Other")}, 15},
		"beside a push consumer":  {members{member(pull, shared), member(push, shared, "Other")}, 15},
		"beside a broadcaster":    {members{member(pull, shared), member(push, remoting.Broadcasting, "Other")}, 15},
		"has not subscribed yet":  {members{member(push, shared, "%RETRY%g")}, 15},
		"has stated other topics": {members{member(push, shared, "Other")}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := brokertest.NewNode(t)
			n.PutTopic("T", 1)
			brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
			tool := n.Dial()
			n.Fill(tool, "T", 0, make([]string, 20)...)
			brokertest.CommitOffsets(n, "g", "T", 5)
			for i, m := range test.members {
				join(n, fmt.Sprint("c@", i), m)
			}
			if lag := n.Figures.SummariesOf([]string{"g"})[0].Lag; lag != test.lag {
				t.Errorf("the lag is %d", lag)
			}
			stats := tool.Call(remoting.RequestGetConsumeStats, nil, "consumerGroup", "g").Body
			if bytes.Contains(stats, []byte(`"consumerOffset":5`)) != (test.lag > 0) {
				t.Errorf("request 208 gets %s", stats)
			}
			if counts := n.Clients.Reads("g", "T"); counts != (test.lag > 0) {
				t.Errorf("losses and metrics count the topic: %v", counts)
			}
			scaled, err := n.Actions.Lag(t.Context(), api.LagRequest{Group: "g", Topic: "T"})
			if err != nil || scaled.Lag != 15 {
				t.Errorf("an autoscaler gets %+v: %v", scaled, err)
			}
			share, err := n.Actions.Share(t.Context(), api.ShareRequest{Topic: "T"})
			if err != nil || share.Unread["g"] != test.lag {
				t.Errorf("a move waits for %v: %v", share.Unread, err)
			}
		})
	}
}

func TestAnotherMembersFilterSkipsNothing(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	brokertest.Must(n.Tables.RaiseLevel(command.Raise{Level: command.LevelHolders}))
	n.Fill(n.Dial(), "T", 0, "A", "B")
	withTag := func(tag string, version int64) remoting.ConsumerData {
		c := member(remoting.ConsumePassively, remoting.Clustering, "T")
		s := &c.SubscriptionDataSet[0]
		s.SubString, s.TagsSet, s.CodeSet, s.SubVersion = tag, []string{tag}, []int32{int32(tag[0])}, version
		return c
	}
	join(n, "visitor", withTag("B", 9))
	pull := wire.Request(remoting.RequestPullMessage, nil, wire.PullFields("g", "T", 0, 0, 0, 0, "subVersion", "5")...)
	pull.Language = remoting.LanguageJava
	if got, err := n.Dial().Invoke(t.Context(), pull); err != nil || !bytes.Contains(got.Body, []byte("TAGS\x01A")) {
		t.Errorf("a pull before its heartbeat lacks the message with tag A: %v", err)
	}

	queue := remoting.MessageQueue{Topic: "T", BrokerName: brokertest.Broker}
	lock := remoting.LockBatchRequest{ConsumerGroup: "g", ClientID: "owner", MQSet: []remoting.MessageQueue{queue}}
	wire.Want(t, join(n, "owner", withTag("A", 5)).Call(remoting.RequestLockBatchMQ, lock.Encode()), 0)
	page, err := n.Actions.ListInFlight(t.Context(), api.InFlightRequest{Group: "g", Limit: 1})
	if err != nil || len(page.Messages) != 1 || page.Messages[0].Offset != 0 {
		t.Errorf("the owner is said to stand at %+v: %v", page.Messages, err)
	}
}
