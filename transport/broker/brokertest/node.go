// Package brokertest starts a leader's client port over a real store, with a broker and the administration, and
// connects test clients to it. Raft is that of package messagingtest.
package brokertest

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/leader"
	"raftmq/transport/mqadmin"
	"raftmq/transport/operator/resources"
	"raftmq/transport/remoting"
)

// The names of the node's cluster and broker group, and how long a request may take.
const (
	Cluster  = "PeerCluster"
	Broker   = "peer-a"
	Patience = time.Minute
)

// Node is a leader's client port. It has a broker too, for heartbeats, sends and pulls.
type Node struct {
	T         testing.TB
	Raft      *messagingtest.Raft
	Store     *store.Store
	Tables    *metadata.Tables
	Clock     *atomic.Int64 // added to the time
	Addr      string
	Actions   *resources.Actions
	Figures   *consumergroups.Groups
	Messaging *messaging.Service
	Clients   *clients.Registry
}

// Config has what a test may change.
type Config struct {
	mqadmin.Config
	StoreConfig store.Config
	Others      func() []string
	Ask         func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
	// RegisteredName is as in messaging.Config.
	RegisteredName func() string
}

// NewNode starts a node that stops with the test.
func NewNode(t testing.TB, change ...func(*Config)) *Node {
	t.Helper()
	c := Config{Others: func() []string { return nil }}
	for _, f := range change {
		f(&c)
	}
	raft := messagingtest.Open(t, messagingtest.Settings(), c.StoreConfig)
	listener := testkit.Listen(t)
	n := &Node{t, raft, raft.Store, raft.Tables, &raft.Clock, listener.Addr().String(), nil, nil, nil, nil}
	svc := raft.Service(func(m *messaging.Config) {
		m.StoreHost = netip.MustParseAddrPort(n.Addr)
		m.RegisteredName = c.RegisteredName
	})
	raft.Lead(1)
	c.Messaging, c.Tables, c.Store, c.Clients = svc, n.Tables, n.Store, clients.NewRegistry(raft.Now)
	c.LeaderAddr = func() (string, string) { return messagingtest.Self, n.Addr }
	c.Leader = leader.New(leader.Config{Raft: raft, Leader: c.LeaderAddr, Stopping: svc.Stopping})
	c.Calls = clientcall.New(clientcall.Config{
		Clients: c.Clients,
		Tables:  n.Tables,
		Leader:  c.Leader,
		Nodes:   c.Others,
		Ask:     c.Ask,
		Now:     svc.Now,
		Logger:  svc.Logger,
	})
	b := broker.New(broker.Config{
		Messaging:     svc,
		Tables:        n.Tables,
		Clients:       c.Clients,
		Leader:        c.Leader,
		Calls:         c.Calls,
		StandbyInUse:  func() bool { return false },
		LeaderAddress: func() string { return "" },
	})
	c.Writes = b.Writes
	server := transport.NewServer(transport.Config{})
	b.Register(server)
	c.Groups = consumergroups.New(consumergroups.Config{
		Messaging: c.Messaging,
		Tables:    c.Tables,
		Store:     c.Store,
		Clients:   c.Clients,
		Calls:     c.Calls,
		Leader:    c.Leader,
	})
	c.Leader.Spawn(func() { c.Groups.RemindOfResets(c.Leader.Context()) })
	n.Actions = resources.New(resources.Config{
		Messaging: c.Messaging,
		Tables:    c.Tables,
		Groups:    c.Groups,
		Clients:   c.Clients,
		Calls:     c.Calls,
		Access:    c.Access,
	})
	n.Figures, n.Messaging, n.Clients = c.Groups, svc, c.Clients
	mqadmin.New(c.Config).Register(server)
	server.Serve(listener)
	t.Cleanup(func() {
		svc.Close()
		c.Leader.Stop()
		b.Close()
		c.Leader.Wait()
		Must(server.Shutdown(context.Background()))
		if s := server.Stats(); s.DoubleAnswers > 0 || s.Panics > 0 || s.FailedAnswers > 0 {
			t.Errorf("server stats %+v", s)
		}
	})
	return n
}

// Dial connects a client.
func (n *Node) Dial() *Conn {
	n.T.Helper()
	c, err := wire.Dial(n.T.Context(), n.Addr)
	Must(err)
	n.T.Cleanup(func() {
		_ = c.Close()
		c.Wait()
	})
	return &Conn{Client: c, T: n.T}
}

// Conn is a client connection.
type Conn struct {
	*client.Client
	T        testing.TB
	Mu       sync.Mutex
	Requests []*remoting.Command // of the server
}

// Call is CallAs for the current version.
func (c *Conn) Call(code int32, body []byte, fields ...string) *remoting.Command {
	c.T.Helper()
	return c.CallAs(remoting.ClientVersion, code, body, fields...)
}

// CallAs sends a request of a client of some version. fields are names and values in turn.
func (c *Conn) CallAs(version, code int32, body []byte, fields ...string) *remoting.Command {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	cmd := wire.Request(code, body, fields...)
	cmd.Version = version
	resp, err := c.Invoke(ctx, cmd)
	if err != nil {
		c.T.Fatalf("request %d: %v", code, err)
	}
	return resp
}

// Must panics on an error.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// PutTopic creates a topic at once.
func (n *Node) PutTopic(name string, queues int32) {
	Must(n.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(name, queues)}))
}

// Send sends one message.
func (c *Conn) Send(topic string, queue int, props string, body []byte, more ...string) *remoting.Command {
	c.T.Helper()
	return c.Call(remoting.RequestSendMessage, body, wire.SendFields(topic, queue, props, more...)...)
}

// WaitReadable waits until a queue's messages can be pulled.
func (n *Node) WaitReadable(topic string, queue int32, next int64) {
	n.T.Helper()
	testkit.Eventually(n.T, fmt.Sprintf("%s/%d readable to %d", topic, queue, next), func() bool {
		return n.Store.ReadableOffset(topic, queue) >= next
	})
}

// Pull pulls from a queue.
func (c *Conn) Pull(
	group, topic string, queue int, offset int64, sysFlag int32, suspend time.Duration, more ...string,
) *remoting.Command {
	c.T.Helper()
	return c.Call(remoting.RequestPullMessage, nil,
		wire.PullFields(group, topic, queue, offset, sysFlag, suspend, more...)...)
}

// Fill stores messages with the tags given, one each, and waits until they can be pulled.
func (n *Node) Fill(c *Conn, topic string, queue int, tags ...string) {
	n.T.Helper()
	for i, tag := range tags {
		props := ""
		if tag != "" {
			props = "TAGS\x01" + tag
		}
		wire.Want(n.T, c.Send(topic, queue, props, fmt.Appendf(nil, "m%d", i)), 0)
	}
	n.WaitReadable(topic, int32(queue), n.Store.MaxOffset(topic, int32(queue)))
}

// Stored returns the record at an offset of a queue.
func (n *Node) Stored(topic string, queue int32, offset int64) (m record.Message) {
	n.T.Helper()
	n.WaitReadable(topic, queue, offset+1)
	var res store.GetResult
	n.Store.Get(&store.GetRequest{Topic: []byte(topic), QueueID: queue, Offset: offset, MaxMsgs: 1}, &res)
	if res.Status != store.Found {
		n.T.Fatalf("%s/%d at %d: %v", topic, queue, offset, res.Status)
	}
	rec := append([]byte{}, res.Buffers[0]...)
	res.Release()
	if _, err := record.Decode(rec, &m); err != nil {
		n.T.Fatal(err)
	}
	return m
}

// Beat sends the heartbeat of a consumer.
func (c *Conn) Beat(id, group, topic string) *remoting.Command {
	c.T.Helper()
	return wire.Want(c.T, c.Call(remoting.RequestHeartBeat, wire.HeartbeatBody(id, group, topic)), 0)
}

// Consumer is a client whose group consumes topic, and that answers the server's requests.
func (n *Node) Consumer(id, group, topic string, answer func(cmd *remoting.Command) *remoting.Command) *Conn {
	n.T.Helper()
	c := n.Dial()
	c.OnRequest(func(cmd *remoting.Command) *remoting.Command {
		c.Mu.Lock()
		c.Requests = append(c.Requests, cmd.Clone())
		c.Mu.Unlock()
		if answer == nil {
			return nil
		}
		return answer(cmd)
	})
	c.Beat(id, group, topic)
	return c
}

// Request returns the first request of a code that the server sent.
func (c *Conn) Request(code int32) *remoting.Command {
	c.T.Helper()
	var found *remoting.Command
	testkit.Eventually(c.T, remoting.RequestCodeName(code)+" came", func() bool {
		c.Mu.Lock()
		defer c.Mu.Unlock()
		for _, r := range c.Requests {
			if r.Code == code {
				found = r
			}
		}
		return found != nil
	})
	return found
}

// CommitOffsets sets a consumer group's offsets in the first queues of a topic.
func CommitOffsets(n *Node, group, topic string, offsets ...int64) {
	var c command.OffsetsCommit
	for q, o := range offsets {
		c.Offsets = append(c.Offsets, command.ConsumerOffset{Topic: topic, Group: group, QueueID: int32(q), Offset: o})
	}
	Must(n.Tables.CommitOffsets(c))
}
