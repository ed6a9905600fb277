// Package fakecluster is a stand-in for a cluster in the tests of the commands.
package fakecluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Cluster is a broker group in memory behind real sockets, enough of the protocol for the tools. Its nodes share
// one store; one of them leads.
type Cluster struct {
	Nodes  []*Node
	Routes atomic.Int64 // route requests that came
	// RewindAt, if it is above 0, is an offset. The next pull at that offset meets a reset of all offsets to 0.
	RewindAt atomic.Int64

	Mu      sync.Mutex
	leader  int              // index, -1 for none
	Others  []api.PeerStatus // peers without a Node
	Topics  map[string]TopicConfig
	Queues  map[string][][]byte // "topic/queue" → records
	offsets map[string]int64    // "group/topic/queue"
	Keys    map[string]int      // UNIQ_KEYs and how often they came
}

type TopicConfig struct {
	TopicName      string `json:"topicName"`
	ReadQueueNums  int    `json:"readQueueNums"`
	WriteQueueNums int    `json:"writeQueueNums"`
	Perm           int    `json:"perm"`
	Order          bool   `json:"order"`
}

// Topic returns a topic's settings.
func Topic(name string, readQueues, writeQueues, perm int, order bool) TopicConfig {
	return TopicConfig{name, readQueues, writeQueues, perm, order}
}

// Node is a node of a Cluster.
type Node struct {
	c      *Cluster
	id     int
	Addr   string
	Server *transport.Server
	Asked  atomic.Int64 // sends that came, whatever became of them
	Stored atomic.Int64 // messages taken

	Silent atomic.Bool                   // no send is answered
	Stall  atomic.Pointer[chan struct{}] // sends wait until it is closed

	Failing atomic.Pointer[client.ResponseError] // what sends get
	Refuse  atomic.Pointer[Refusal]
}

// Refusal is what sends get that contain a text.
type Refusal struct {
	Text   string
	Answer client.ResponseError
}

// Start starts n nodes; the first leads.
func Start(t *testing.T, n int) *Cluster {
	t.Helper()
	c := &Cluster{
		Topics:  map[string]TopicConfig{},
		Queues:  map[string][][]byte{},
		offsets: map[string]int64{},
		Keys:    map[string]int{},
	}
	c.Topics[record.AutoCreateTopic] = TopicConfig{record.AutoCreateTopic, 8, 8, 7, false}
	c.Topics["SELF_TEST_TOPIC"] = TopicConfig{"SELF_TEST_TOPIC", 1, 1, 6, false}
	for i := range n {
		l := testkit.Listen(t)
		node := &Node{c: c, id: i, Addr: l.Addr().String(), Server: transport.NewServer(transport.Config{})}
		node.register()
		node.Server.Serve(l)
		c.Nodes = append(c.Nodes, node)
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_ = node.Server.Shutdown(ctx)
		})
	}
	return c
}

// Addrs are all client addresses, as --name-servers wants them.
func (c *Cluster) Addrs() string {
	var list []string
	for _, n := range c.Nodes {
		list = append(list, n.Addr)
	}
	return strings.Join(list, ";")
}

func (c *Cluster) AddTopic(name string, queues int) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.Topics[name] = TopicConfig{name, queues, queues, 6, false}
}

func (c *Cluster) SetLeader(i int) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.leader = i
}

func (c *Cluster) Messages(topic string) (n int) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	for key, records := range c.Queues {
		if strings.HasPrefix(key, topic+"/") {
			n += len(records)
		}
	}
	return n
}

func QueueKey(topic string, queue int32) string { return topic + "/" + strconv.Itoa(int(queue)) }

func (n *Node) register() {
	s := n.Server
	s.HandleInline(remoting.RequestGetRouteInfoByTopic, n.route)
	s.HandleInline(api.GetStatus.Code, n.status)
	send := n.led(n.send)
	for _, code := range []int32{remoting.RequestSendMessageV2, remoting.RequestSendBatchMessage} {
		s.Handle(code, func(r transport.Responder, cmd *remoting.Command) {
			n.Asked.Add(1)
			send(r, cmd)
		})
	}
	s.Handle(remoting.RequestPullMessage, n.pull)
	for _, code := range []int32{api.TransferLeadership.Code, api.RemoveNode.Code,
		api.ReadmitNode.Code, api.Mark.Code, api.Upgrade.Code, api.EndRollback.Code} {
		s.HandleInline(code, n.led(func(r transport.Responder, _ *remoting.Command) {
			r.ReplyError(remoting.ResponseSystemError, "refused")
		}))
	}
	s.HandleInline(api.Leave.Code, func(transport.Responder, *remoting.Command) {}) // looks for a leader
	s.HandleInline(remoting.RequestUpdateAndCreateTopic, n.led(n.createTopic))
	s.HandleInline(remoting.RequestDeleteTopicInBroker, n.led(n.deleteTopic))
	s.HandleInline(remoting.RequestDeleteTopicInNameServer, func(r transport.Responder, _ *remoting.Command) {
		r.Reply(&remoting.Command{})
	})
	s.HandleInline(remoting.RequestGetAllTopicConfig, n.led(n.listTopics))
	s.HandleInline(remoting.RequestPutKVConfig, n.order)
	s.HandleInline(remoting.RequestDeleteKVConfig, n.order)
	s.HandleInline(remoting.RequestGetTopicStatsInfo, n.led(n.topicStats))
	s.HandleInline(remoting.RequestViewBrokerStatsData, n.led(func(r transport.Responder, _ *remoting.Command) {
		r.ReplyError(remoting.ResponseSystemError, "The stats not exist")
	}))
	for _, code := range []int32{remoting.RequestQueryConsumeQueue, remoting.RequestQueryTopicConsumeByWho} {
		s.HandleInline(code, n.led(func(r transport.Responder, _ *remoting.Command) {
			r.Reply(&remoting.Command{Body: []byte(`{}`)})
		}))
	}
	s.HandleInline(remoting.RequestGetMinOffset, n.led(func(r transport.Responder, _ *remoting.Command) {
		replyOffset(r, 0)
	}))
	s.HandleInline(remoting.RequestGetMaxOffset, n.led(n.maxOffset))
	s.HandleInline(remoting.RequestQueryConsumerOffset, n.led(n.queryOffset))
	s.HandleInline(remoting.RequestUpdateConsumerOffset, n.led(n.updateOffset))
}

// Reaches waits until a counter is n or more.
func Reaches(t *testing.T, counter *atomic.Int64, n int64) {
	for deadline := time.Now().Add(time.Minute); counter.Load() < n &&
		t.Context().Err() == nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Errorf("%d of %d after a minute", counter.Load(), n)
			return
		}
	}
}

// led refuses what a follower may not do.
func (n *Node) led(h transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		n.c.Mu.Lock()
		leads := n.c.leader == n.id
		n.c.Mu.Unlock()
		if !leads {
			r.ReplyError(remoting.ResponseServiceNotAvailable, "not the leader")
			return
		}
		h(r, cmd)
	}
}

func (n *Node) route(r transport.Responder, cmd *remoting.Command) {
	c := n.c
	c.Routes.Add(1)
	c.Mu.Lock()
	defer c.Mu.Unlock()
	topic, ok := c.Topics[cmd.GetString("topic")]
	if !ok {
		r.ReplyError(remoting.ResponseTopicNotExist,
			"No topic route info in name server for the topic: "+cmd.GetString("topic")+"\nSee the FAQ.")
		return
	}
	addrs := map[string]string{}
	for i, node := range c.Nodes {
		id := i + 1
		if i == c.leader {
			id = 0
		}
		addrs[strconv.Itoa(id)] = node.Addr
	}
	body, _ := json.Marshal(map[string]any{
		"brokerDatas": []any{map[string]any{"brokerName": "fake-a", "cluster": "Fake", "brokerAddrs": addrs}},
		"queueDatas": []any{map[string]any{
			"brokerName":     "fake-a",
			"perm":           topic.Perm,
			"readQueueNums":  topic.ReadQueueNums,
			"writeQueueNums": topic.WriteQueueNums,
			"topicSysFlag":   0,
		}},
	})
	r.Reply(&remoting.Command{Body: body})
}

func (n *Node) status(r transport.Responder, _ *remoting.Command) {
	c := n.c
	c.Mu.Lock()
	defer c.Mu.Unlock()
	s := api.NodeStatus{
		NodeID:        n.name(),
		Version:       "1",
		ClusterName:   "Fake",
		BrokerGroupID: "id",
		BrokerGroup:   "fake-a",
		Role:          "follower",
		Term:          3,
		AppliedIndex:  7,
		LogMax:        100,
		FlushedTo:     90,
		Queues:        4,
		UptimeSeconds: 61,
		Mode:          api.ModeDurable,
		Durability:    "none at all",
	}
	for i, node := range c.Nodes {
		s.Peers = append(s.Peers, api.PeerStatus{
			NodeID:     node.name(),
			BrokerID:   int64(i),
			ClientAddr: node.Addr,
			Gossip:     "alive",
			Suffrage:   "voter",
			Leader:     i == c.leader,
		})
	}
	s.Peers = append(s.Peers, c.Others...)
	if c.leader >= 0 {
		s.LeaderID = c.Nodes[c.leader].name()
	}
	if c.leader == n.id {
		s.Role, s.Ready = "leader", true
	}
	body, _ := json.Marshal(&s)
	r.Reply(&remoting.Command{Body: body})
}

func (n *Node) name() string { return fmt.Sprintf("n%d", n.id+1) }

func (n *Node) send(r transport.Responder, cmd *remoting.Command) {
	if n.Silent.Load() {
		return
	}
	if f := n.Failing.Load(); f != nil {
		r.ReplyError(f.Code, f.Remark)
		return
	}
	if f := n.Refuse.Load(); f != nil && strings.Contains(string(cmd.Body), f.Text) {
		r.ReplyError(f.Answer.Code, f.Answer.Remark)
		return
	}
	if gate := n.Stall.Load(); gate != nil {
		<-*gate
	}
	var h remoting.SendHeader
	if err := h.Decode(cmd); err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	entries := []record.BatchEntry{{Body: cmd.Body, Properties: h.Properties}}
	if h.Batch {
		entries = nil
		for body := cmd.Body; len(body) > 0; {
			e, rest, err := record.NextBatchEntry(body)
			if err != nil {
				r.ReplyError(remoting.ResponseSystemError, err.Error())
				return
			}
			entries, body = append(entries, e), rest
		}
	}
	n.store(r, &h, entries)
}

func (n *Node) store(r transport.Responder, h *remoting.SendHeader, entries []record.BatchEntry) {
	c := n.c
	c.Routes.Add(1)
	c.Mu.Lock()
	defer c.Mu.Unlock()
	topic, ok := c.Topics[string(h.Topic)]
	if !ok {
		topic = TopicConfig{string(h.Topic), 4, 4, 6, false}
		c.Topics[topic.TopicName] = topic
	}
	if h.QueueID < 0 || int(h.QueueID) >= topic.WriteQueueNums {
		r.ReplyError(remoting.ResponseSystemError, "request queueId is illegal")
		return
	}
	key := QueueKey(topic.TopicName, h.QueueID)
	first := len(c.Queues[key])
	host := netip.MustParseAddrPort(n.Addr)
	for _, e := range entries {
		m := record.Message{
			Topic:          h.Topic,
			QueueID:        h.QueueID,
			QueueOffset:    int64(len(c.Queues[key])),
			BornTimestamp:  h.BornTimestamp,
			BornHost:       host,
			StoreTimestamp: time.Now().UnixMilli(),
			StoreHost:      host,
			Body:           e.Body,
			Properties:     e.Properties,
		}
		c.Queues[key] = append(c.Queues[key], record.Append(nil, &m))
		if k, ok := record.Property(e.Properties, record.PropertyUniqKey); ok {
			c.Keys[string(k)]++
		}
	}
	n.Stored.Add(int64(len(entries)))
	r.ReplyRaw(func(dst []byte) []byte {
		return remoting.AppendSendResponse(dst, remoting.SendResponse{
			Serialize:   r.Serialize,
			Opaque:      r.Opaque,
			Version:     401,
			MsgID:       []byte("7F00000100002A9F0000000000000000"),
			QueueID:     h.QueueID,
			QueueOffset: int64(first),
		})
	})
}

func (n *Node) pull(r transport.Responder, cmd *remoting.Command) {
	var h remoting.PullHeader
	if err := h.Decode(cmd); err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	if h.QueueOffset > 0 && n.c.RewindAt.CompareAndSwap(h.QueueOffset, 0) {
		n.c.Mu.Lock()
		clear(n.c.offsets)
		n.c.Mu.Unlock()
		moved := &remoting.Command{Code: remoting.ResponsePullRetryImmediately}
		moved.Set("nextBeginOffset", "0")
		r.Reply(moved)
		return
	}
	deadline := time.Now().Add(time.Duration(min(h.SuspendTimeoutMillis, 200)) * time.Millisecond)
	for {
		n.c.Mu.Lock()
		records := n.c.Queues[QueueKey(string(h.Topic), h.QueueID)]
		n.c.Mu.Unlock()
		code, next := remoting.ResponsePullNotFound, h.QueueOffset
		var body []byte
		if h.QueueOffset < int64(len(records)) {
			code = remoting.ResponseSuccess
			for _, rec := range records[h.QueueOffset:min(h.QueueOffset+int64(h.MaxMsgNums), int64(len(records)))] {
				body = append(body, rec...)
				next++
			}
		}
		if code == remoting.ResponseSuccess || time.Now().After(deadline) {
			resp := &remoting.Command{Code: code, Body: body}
			resp.Set("nextBeginOffset", strconv.FormatInt(next, 10))
			resp.Set("minOffset", "0")
			resp.Set("maxOffset", strconv.Itoa(len(records)))
			resp.Set("suggestWhichBrokerId", "0")
			r.Reply(resp)
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (n *Node) createTopic(r transport.Responder, cmd *remoting.Command) {
	number := func(key string) int {
		v, _ := strconv.Atoi(cmd.GetString(key))
		return v
	}
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	name := cmd.GetString("topic")
	if strings.Contains(name, "!") {
		r.ReplyError(remoting.ResponseSystemError, "The specified topic contains illegal characters")
		return
	}
	n.c.Topics[name] = TopicConfig{name, number("readQueueNums"), number("writeQueueNums"), number("perm"),
		n.c.Topics[name].Order}
	r.Reply(&remoting.Command{})
}

// order changes whether a topic is ordered, which brokers learn from name servers.
func (n *Node) order(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	t := n.c.Topics[cmd.GetString("key")]
	t.Order = cmd.GetString("namespace") == "ORDER_TOPIC_CONFIG" && cmd.Code == remoting.RequestPutKVConfig &&
		cmd.GetString("value") == fmt.Sprintf("fake-a:%d", t.WriteQueueNums)
	n.c.Topics[t.TopicName] = t
	r.Reply(&remoting.Command{})
}

func (n *Node) topicStats(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	t, ok := n.c.Topics[cmd.GetString("topic")]
	if !ok {
		r.ReplyError(remoting.ResponseTopicNotExist, "topic["+cmd.GetString("topic")+"] not exist")
		return
	}
	var body remoting.TopicStatsTable
	for q := range int32(t.WriteQueueNums) {
		body.OffsetTable = append(body.OffsetTable, remoting.TopicStats{
			Queue:     remoting.MessageQueue{Topic: t.TopicName, BrokerName: "fake-a", QueueID: q},
			MaxOffset: int64(len(n.c.Queues[QueueKey(t.TopicName, q)])),
		})
	}
	r.Reply(&remoting.Command{Body: body.Encode()})
}

func (n *Node) deleteTopic(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	delete(n.c.Topics, cmd.GetString("topic"))
	r.Reply(&remoting.Command{})
}

func (n *Node) listTopics(r transport.Responder, _ *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	body, _ := json.Marshal(map[string]any{"topicConfigTable": n.c.Topics})
	r.Reply(&remoting.Command{Body: body})
}

func replyOffset(r transport.Responder, offset int64) {
	resp := &remoting.Command{}
	resp.Set("offset", strconv.FormatInt(offset, 10))
	r.Reply(resp)
}

func (n *Node) maxOffset(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	replyOffset(r, int64(len(n.c.Queues[cmd.GetString("topic")+"/"+cmd.GetString("queueId")])))
}

func offsetKey(cmd *remoting.Command) string {
	return cmd.GetString("consumerGroup") + "/" + cmd.GetString("topic") + "/" + cmd.GetString("queueId")
}

func (n *Node) queryOffset(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	offset, ok := n.c.offsets[offsetKey(cmd)]
	if !ok {
		r.ReplyError(remoting.ResponseQueryNotFound, "Not found, maybe this group consumer boot first")
		return
	}
	replyOffset(r, offset)
}

func (n *Node) updateOffset(r transport.Responder, cmd *remoting.Command) {
	n.c.Mu.Lock()
	defer n.c.Mu.Unlock()
	n.c.offsets[offsetKey(cmd)], _ = strconv.ParseInt(cmd.GetString("commitOffset"), 10, 64)
	r.Reply(&remoting.Command{})
}
