package mqadmin_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TestResetOffset: the new offsets are stored, and the tool gets them.
func TestResetOffset(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 2)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	reset := func(fields ...string) *remoting.Command {
		return c.Call(remoting.RequestInvokeBrokerToResetOffset, nil,
			append([]string{"topic", "T", "group", "g", "timestamp", "0", "isForce", "true"}, fields...)...)
	}
	wire.Want(t, reset("topic", "None"), 1, "[reset-offset] reset offset failed, no topic in this broker. topic=None")
	wire.Want(t, reset(), 1, "THe consumer group <g> not exist")
	brokertest.CommitOffsets(n, "g", "T", 2, 0)
	wire.Want(t, reset(), 206, "Consumer not online, so can not reset offset, Group: g Topic: T Timestamp: 0")
	n.Consumer("a@1", "g", "T", nil)
	queue := func(q int32) remoting.MessageQueue {
		return remoting.MessageQueue{BrokerName: brokertest.Broker, QueueID: q, Topic: "T"}
	}
	for _, tc := range []struct {
		timestamp, force string
		first            int64
	}{{"0", "true", 0}, {"-1", "true", 3}, {"-1", "false", 2}, {"0", "false", 0}} {
		brokertest.CommitOffsets(n, "g", "T", 2, 0)
		var got remoting.OffsetTable
		resp := wire.Want(t, reset("timestamp", tc.timestamp, "isForce", tc.force), 0, "not set any response code")
		if err := got.Decode(resp.Body); err != nil || len(got.OffsetTable) != 2 ||
			got.OffsetTable[0] != (remoting.QueueOffset{
				Queue:  queue(0),
				Offset: tc.first,
			}) || got.OffsetTable[1] != (remoting.QueueOffset{Queue: queue(1)}) {
			t.Errorf("%+v: %s, %v", tc, resp.Body, err)
		}
		if o, _ := n.Tables.ConsumerOffset("g", "T", 0); o != tc.first {
			t.Errorf("%+v: stored %d", tc, o)
		}
	}
}

func TestResetOffsetSendsAListToCPP(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := brokertest.NewNode(t)
		n.PutTopic("T", 1)
		brokertest.CommitOffsets(n, "g", "T", 0)
		consumer := n.Consumer("a@1", "g", "T", nil)
		heartbeat := wire.Request(remoting.RequestHeartBeat, wire.HeartbeatBody("a@1", "g", "T"))
		heartbeat.Language = remoting.LanguageCPP
		_, err := consumer.Invoke(t.Context(), heartbeat)
		brokertest.Must(err)
		wire.Want(t, n.Dial().Call(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "T", "group", "g",
			"timestamp", "0", "isForce", "true"), 0)
		if reset := consumer.Request(remoting.RequestResetConsumerClientOffset); string(reset.Body) !=
			`{"offsetTable":[{"brokerName":"peer-a","offset":0,"queueId":0,"topic":"T"}]}` {
			t.Errorf("sent %s", reset.Body)
		}
	})
}

// Under a substitute name, the own broker name means the queues of a RocketMQ broker. Consumers would skip messages
// there if they got this cluster's offsets for them.
func TestResetOffsetUnderASubstituteName(t *testing.T) { testkit.Bubble(t, resetUnderASubstituteName) }

func resetUnderASubstituteName(t *testing.T) {
	const substitute = brokertest.Broker + "-substitute"
	n := brokertest.NewNode(t, func(c *brokertest.Config) { c.RegisteredName = func() string { return substitute } })
	n.PutTopic("T", 1)
	tool, consumer := n.Dial(), n.Consumer("a@1", "g", "T", nil)
	brokertest.CommitOffsets(n, "g", "T", 0)
	wire.Want(t, tool.Call(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "T", "group", "g", "timestamp", "0",
		"isForce", "true"), 0, "not set any response code")
	progress := tool.Call(remoting.RequestGetConsumeStats, nil, "consumerGroup", "g", "topic", "T")
	for _, body := range [][]byte{consumer.Request(remoting.RequestResetConsumerClientOffset).Body, progress.Body} {
		if !strings.Contains(string(body), `"brokerName":"`+substitute+`"`) {
			t.Errorf("the queues are named in %s", body)
		}
	}
}

// A group without consumers gets its offsets at once if the tool is of 5.x; also in queues that it has never consumed.
func TestResetOffsetOffline(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 3)
	c := n.Dial()
	for queue, tags := range [][]string{{"", ""}, {"", "", "", ""}, {""}} {
		n.Fill(c, "T", queue, tags...)
	}
	brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("new")}))
	brokertest.CommitOffsets(n, "partly", "T", 2)
	reset := func(version int32, group string, fields ...string) *remoting.Command {
		fields = append([]string{"topic", "T", "group", group, "timestamp", "-1", "isForce", "true"}, fields...)
		return c.CallAs(version, remoting.RequestInvokeBrokerToResetOffset, nil, fields...)
	}
	// Older tools look themselves then (GET_CONSUME_STATS) and commit.
	wire.Want(t, reset(remoting.Version4_9_4, "partly"), remoting.ResponseConsumerNotOnline)
	wire.Want(t, reset(remoting.Version4_9_4, "new"), 1, "THe consumer group <new> not exist")
	wire.Want(t, reset(remoting.Version5_3_3, "none"), 1, "THe consumer group <none> not exist")
	for _, tc := range []struct {
		group  string
		fields []string
		want   []int64 // of the queues afterwards
	}{
		{"partly", []string{"queueId", "-1", "offset", "-1"}, []int64{2, 4, 1}},
		{"partly", []string{"queueId", "1", "offset", "3", "timestamp", "0", "isForce", "false"}, []int64{2, 3, 1}},
		{"partly", []string{"queueId", "1", "offset", "4", "timestamp", "0", "isForce", "false"}, []int64{2, 4, 1}},
		{"partly", []string{"queueId", "0", "timestamp", "0"}, []int64{0, 4, 1}},
		{"new", []string{"queueId", "1"}, []int64{-1, 4, -1}},
		{"new", nil, []int64{2, 4, 1}},
		{"new", []string{"timestamp", "0"}, []int64{0, 0, 0}},
	} {
		wire.Want(t, reset(remoting.Version5_3_3, tc.group, tc.fields...), 0)
		for queue, offset := range tc.want {
			got, ok := n.Tables.ConsumerOffset(tc.group, "T", int32(queue))
			if ok != (offset >= 0) || ok && got != offset {
				t.Errorf("%s %v: queue %d is at %d (%v), want %d", tc.group, tc.fields, queue, got, ok, offset)
			}
		}
	}
	wire.Want(t, reset(remoting.Version5_3_3, "new", "queueId", "0", "offset", "3"), 1,
		"Target offset 3 not in consume queue range [0-2]")
	wire.Want(t, reset(remoting.Version5_3_3, "new", "queueId", "3"), 1, "topic T has 3 read queues, none with id 3")
}

func TestConsumerStatus(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := brokertest.NewNode(t)
		c := n.Dial()
		status := func(fields ...string) *remoting.Command {
			return c.Call(remoting.RequestInvokeBrokerToGetConsumerStatus, nil,
				append([]string{"topic", "T", "group", "g"}, fields...)...)
		}
		wire.Want(t, status(), 1, "No Any Consumer online in the consumer group: [g]")
		answer := func(offset string) func(cmd *remoting.Command) *remoting.Command {
			return func(cmd *remoting.Command) *remoting.Command {
				if cmd.Code != remoting.RequestGetConsumerStatusFromClient {
					return nil
				}
				return &remoting.Command{
					Body: []byte(`{"consumerTable":{},"messageQueueTable":{{"brokerName":"peer-a","queueId":0,"topic":"` +
						cmd.GetString("topic") + `"}:` + offset + `}}`),
				}
			}
		}
		n.Consumer("a@1", "g", "T", answer("7"))
		n.Consumer("b@2", "g", "T", answer("nonsense"))
		n.Consumer("c@3", "g", "T", func(cmd *remoting.Command) *remoting.Command { return &remoting.Command{Code: 1} })
		const a = `{"consumerTable":{"a@1":{{"brokerName":"peer-a","queueId":0,"topic":"T"}:7}},"messageQueueTable":{}}`
		if r := wire.Want(t, status(), 0); string(r.Body) != a {
			t.Errorf("%s", r.Body)
		}
		if r := wire.Want(t, status("clientAddr", "a@1"), 0); string(r.Body) != a {
			t.Errorf("%s", r.Body)
		}
		if r := wire.Want(t, status("clientAddr", "z@9"),
			0); string(r.Body) != `{"consumerTable":{},"messageQueueTable":{}}` {
			t.Errorf("%s", r.Body)
		}
	})
}

func TestCallConsumer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := brokertest.NewNode(t)
		n.PutTopic("T", 1)
		c := n.Dial()
		n.Fill(c, "T", 0, "tag")
		info := func(id string) *remoting.Command {
			return c.Call(remoting.RequestGetConsumerRunningInfo, nil, "consumerGroup", "g", "clientId", id,
				"jstackEnable",
				"true")
		}
		wire.Want(t, info("a@1"), 1, "The Consumer <g> <a@1> not online")
		n.Consumer("a@1", "g", "T", func(cmd *remoting.Command) *remoting.Command {
			return &remoting.Command{
				Remark: "mine",
				Body: append([]byte(`{{"odd":1}:`+cmd.GetString("jstackEnable")+`,"b":"`+cmd.GetString("brokerName")+
					`"}`), cmd.Body...),
			}
		})
		if r := wire.Want(t, info("a@1"), 0, "mine"); string(r.Body) != `{{"odd":1}:true,"b":""}` {
			t.Errorf("%s", r.Body)
		}
		stored := n.Stored("T", 0, 0)
		directly := func(id, msgID string) *remoting.Command {
			return c.Call(remoting.RequestConsumeMessageDirectly, nil, "consumerGroup", "g", "clientId", id, "msgId",
				msgID)
		}
		id := string(record.AppendMessageID(nil, stored.StoreHost, stored.PhyOffset))
		r := wire.Want(t, directly("a@1", id), 0)
		const head = `{{"odd":1}:,"b":"peer-a"}`
		if !strings.HasPrefix(string(r.Body), head) || record.View(r.Body[len(head):]).PhyOffset() != stored.PhyOffset {
			t.Errorf("%q", r.Body)
		}
		wire.Want(t, directly("z@9", id), 1, "The Consumer <g> <z@9> not online")
		wire.Want(t, directly("a@1", string(record.AppendMessageID(nil, stored.StoreHost, 1<<40))), 1,
			"can not find message by the offset, 1099511627776")
		if r := directly("a@1", "nonsense"); r.Code != 1 {
			t.Errorf("%+v", r)
		}
		gone := n.Consumer("gone@1", "g", "T", nil)
		go func() {
			gone.Request(remoting.RequestGetConsumerRunningInfo)
			_ = gone.Close()
		}()
		if r := info("gone@1"); r.Code != 1 ||
			!strings.HasPrefix(r.Remark, "invoke consumer <g> <gone@1> Exception: ") {
			t.Errorf("%+v", r)
		}
		old := wire.Request(remoting.RequestHeartBeat, wire.HeartbeatBody("old@3", "g", "T"))
		old.Version = 61
		ctx, cancel := context.WithTimeout(t.Context(), brokertest.Patience)
		defer cancel()
		if _, err := n.Dial().Invoke(ctx, old); err != nil {
			t.Fatal(err)
		}
		wire.Want(t, info("old@3"), 1,
			"The Consumer <old@3> Version <61> too low to finish, please upgrade it to V3_1_8_SNAPSHOT")
	})
}

// TestProducersElsewhere: producers are connected to one node only, and any node can list them.
func TestProducersElsewhere(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		one := brokertest.NewNode(t)
		var peer atomic.Pointer[client.Client]
		two := brokertest.NewNode(t, func(c *brokertest.Config) {
			c.Others = func() []string { return []string{"one", "down"} }
			c.Ask = func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
				if addr == "down" {
					return nil, errTest
				}
				return peer.Load().Invoke(ctx, cmd)
			}
		})
		peer.Store(one.Dial().Client)
		one.Dial().Beat("a@1", "g", "T")
		c := two.Dial()
		c.Beat("b@2", "h", "T")
		if r := wire.Want(t, c.Call(remoting.RequestGetProducerConnectionList, nil, "producerGroup", "pg-g"),
			0); !strings.Contains(string(r.Body), `"clientId":"a@1"`) {
			t.Errorf("%s", r.Body)
		}
		wire.Want(t, c.Call(remoting.RequestGetProducerConnectionList, nil, "producerGroup", "none"), 1,
			"the producer group[none] not exist")
		var all remoting.AllProducers
		if err := json.Unmarshal(wire.Want(t, c.Call(remoting.RequestGetAllProducerInfo, nil), 0).Body,
			&all); err != nil ||
			len(all.Data) != 2 {
			t.Fatalf("%+v %v", all, err)
		}
		if p := all.Data["pg-g"]; len(p) != 1 || p[0].ClientID != "a@1" || p[0].Language != "GO" ||
			p[0].Version != 401 ||
			!strings.HasPrefix(p[0].RemoteIP, "/127.0.0.1:") || p[0].LastUpdate == 0 {
			t.Errorf("%+v", p)
		}
		// A client that two nodes know is listed once, with its newest heartbeat.
		two.Clock.Add(int64(time.Second))
		c.Beat("a@1", "g", "T")
		before := all.Data["pg-g"][0].LastUpdate
		brokertest.Must(json.Unmarshal(wire.Want(t, c.Call(remoting.RequestGetAllProducerInfo, nil), 0).Body, &all))
		if p := all.Data["pg-g"]; len(p) != 1 || p[0].LastUpdate <= before {
			t.Errorf("merged %+v", p)
		}
	})
}

var errTest = errors.New("test error")
