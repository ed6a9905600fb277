package resources_test

import (
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

func inFlight(n *brokertest.Node, group string) []api.InFlightMessage {
	n.T.Helper()
	page, err := n.Actions.ListInFlight(n.T.Context(), api.InFlightRequest{Group: group, Limit: 10})
	brokertest.Must(err)
	return page.Messages
}

func TestAPopNamesItsClient(t *testing.T) {
	n := brokertest.NewNode(t)
	brokertest.Must(n.Tables.RaiseLevel(command.Raise{Level: command.LevelHolders}))
	n.PutTopic("T", 1)
	c := n.Consumer("member", "g", "T", nil)
	n.Fill(c, "T", 0, "a", "b")
	h := remoting.PopHeader{ConsumerGroup: "g", Topic: "T", MaxMsgNums: 1, FromFirst: true, InvisibleTime: 3_600_000}
	pop := &remoting.Command{Code: remoting.RequestPopMessage}
	h.Encode(pop)
	pop.Set(remoting.PopClientField, "at a follower") // only a node's word counts
	for _, cmd := range []*remoting.Command{pop.Clone(), leader.Forward(pop)} {
		var fields []string
		for _, f := range cmd.Ext {
			fields = append(fields, string(f.Key), string(f.Value))
		}
		wire.Want(t, c.Call(cmd.Code, nil, fields...), 0)
	}
	list := inFlight(n, "g")
	if len(list) != 2 || list[0].Client != "member" || list[1].Client != "at a follower" {
		t.Fatalf("%+v", list)
	}
	for _, id := range []string{"x", "0", strings.Repeat("F", 32), strings.Repeat("0", 32), list[0].ID[:31] + "1"} {
		done, err := n.Actions.DeadLetterMessage(t.Context(), api.InterventionRequest{Group: "g", ID: id})
		if err != nil || done != (api.Intervened{}) {
			t.Errorf("id %s: %+v, %v", id, done, err)
		}
	}
}

func TestAnOrderlyPullerIsMovedPastItsDeadLetter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := brokertest.NewNode(t)
		brokertest.Must(n.Tables.RaiseLevel(command.Raise{Level: command.LevelHolders}))
		n.PutTopic("T", 2)
		c := n.Consumer("member", "g", "T", func(*remoting.Command) *remoting.Command { return &remoting.Command{} })
		n.Fill(c, "T", 0, "done", "poison", "later", "last")
		n.Fill(c, "T", 1, "not locked")
		brokertest.CommitOffsets(n, "g", "T", 1, 0)
		queue := remoting.MessageQueue{Topic: "T", BrokerName: brokertest.Broker}
		lock := remoting.LockBatchRequest{ConsumerGroup: "g", ClientID: "member", MQSet: []remoting.MessageQueue{queue}}
		wire.Want(t, c.Call(remoting.RequestLockBatchMQ, lock.Encode()), 0)
		list := inFlight(n, "g")
		if len(list) != 1 {
			t.Fatalf("%+v", list)
		}
		m := list[0]
		if m.Offset != 1 || m.Client != "member" || m.Behind != 2 || !m.Pulled {
			t.Fatalf("%+v", m)
		}
		req := api.InterventionRequest{Group: "g", ID: m.ID}
		if _, err := n.Actions.ReleaseMessages(t.Context(), req); err == nil ||
			!strings.Contains(err.Error(), "in order") {
			t.Errorf("a release: %v", err)
		}
		for range 2 { // The operator repeats a command that was interrupted before it stored the offset.
			brokertest.CommitOffsets(n, "g", "T", 1, 0)
			if done, err := n.Actions.DeadLetterMessage(t.Context(), req); err != nil ||
				done != (api.Intervened{DeadLetters: 1}) {
				t.Fatal(done, err)
			}
		}
		var told remoting.OffsetTable
		brokertest.Must(told.Decode(c.Request(remoting.RequestResetConsumerClientOffset).Body))
		if len(told.OffsetTable) != 1 || told.OffsetTable[0].Queue != queue || told.OffsetTable[0].Offset != 2 {
			t.Errorf("the consumer was told %+v", told)
		}
		n.WaitReadable("%DLQ%g", 0, 1)
		tag, _ := record.Property(n.Stored("%DLQ%g", 0, 0).Properties, record.PropertyTags)
		if string(tag) != "poison" || n.Store.MaxOffset("%DLQ%g", 0) != 1 || inFlight(n, "g")[0].Offset != 2 {
			t.Errorf("the dead letter is %s, and unfinished is %+v", tag, inFlight(n, "g"))
		}
	})
}
