package mqadmin_test

import (
	"context"
	"errors"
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

const (
	testCluster = "PeerCluster"
	testBroker  = "peer-a"
	waitLong    = time.Minute
)

var (
	eventually = testkit.Eventually
	errTest    = errors.New("test error")
)

// node is a leader's client port. It has a broker too, for heartbeats, sends and pulls.
type node struct {
	t       testing.TB
	raft    *messagingtest.Raft
	store   *store.Store
	tables  *metadata.Tables
	clock   *atomic.Int64 // added to the time
	addr    string
	actions *resources.Actions
	figures *consumergroups.Groups
	svc     *messaging.Service
	groups  *clients.Registry
}

// config has what a test may change.
type config struct {
	mqadmin.Config
	store  store.Config
	others func() []string
	Ask    func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
}

func newNode(t testing.TB, change ...func(*config)) *node {
	t.Helper()
	c := config{others: func() []string { return nil }}
	for _, f := range change {
		f(&c)
	}
	raft := messagingtest.Open(t, messagingtest.Settings(), c.store)
	listener := testkit.Listen(t)
	n := &node{t, raft, raft.Store, raft.Tables, &raft.Clock, listener.Addr().String(), nil, nil, nil, nil}
	svc := raft.Service(func(c *messaging.Config) { c.StoreHost = netip.MustParseAddrPort(n.addr) })
	raft.Lead(1)
	c.Messaging, c.Tables, c.Store, c.Clients = svc, n.tables, n.store, clients.NewRegistry(raft.Now)
	c.LeaderAddr = func() (string, string) { return messagingtest.Self, n.addr }
	c.Leader = leader.New(leader.Config{Raft: raft, Leader: c.LeaderAddr, Stopping: svc.Stopping})
	c.Calls = clientcall.New(clientcall.Config{
		Clients: c.Clients,
		Tables:  n.tables,
		Leader:  c.Leader,
		Nodes:   c.others,
		Ask:     c.Ask,
		Now:     svc.Now,
		Logger:  svc.Logger,
	})
	b := broker.New(broker.Config{
		Messaging:    svc,
		Tables:       n.tables,
		Clients:      c.Clients,
		Leader:       c.Leader,
		Calls:        c.Calls,
		StandbyInUse: func() bool { return false },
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
	n.actions = resources.New(resources.Config{
		Messaging: c.Messaging,
		Tables:    c.Tables,
		Groups:    c.Groups,
		Clients:   c.Clients,
		Calls:     c.Calls,
		Access:    c.Access,
	})
	n.figures, n.svc, n.groups = c.Groups, svc, c.Clients
	mqadmin.New(c.Config).Register(server)
	server.Serve(listener)
	t.Cleanup(func() {
		svc.Close()
		c.Leader.Stop()
		b.Close()
		c.Leader.Wait()
		must(server.Shutdown(context.Background()))
		if s := server.Stats(); s.DoubleAnswers > 0 || s.Panics > 0 || s.FailedAnswers > 0 {
			t.Errorf("server stats %+v", s)
		}
	})
	return n
}

func (n *node) dial() *conn {
	n.t.Helper()
	c, err := wire.Dial(n.t.Context(), n.addr)
	must(err)
	n.t.Cleanup(func() {
		_ = c.Close()
		c.Wait()
	})
	return &conn{Client: c, t: n.t}
}

// conn is a client connection.
type conn struct {
	*client.Client
	t        testing.TB
	mu       sync.Mutex
	requests []*remoting.Command // of the server
}

func (c *conn) call(code int32, body []byte, fields ...string) *remoting.Command {
	c.t.Helper()
	return c.callAs(remoting.ClientVersion, code, body, fields...)
}

// callAs sends a request of a client of some version. fields are names and values in turn.
func (c *conn) callAs(version, code int32, body []byte, fields ...string) *remoting.Command {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLong)
	defer cancel()
	cmd := request(code, body, fields...)
	cmd.Version = version
	resp, err := c.Invoke(ctx, cmd)
	if err != nil {
		c.t.Fatalf("request %d: %v", code, err)
	}
	return resp
}

var (
	request       = wire.Request
	want          = wire.Want
	sendFields    = wire.SendFields
	pullFields    = wire.PullFields
	queryFields   = wire.QueryFields
	heartbeatBody = wire.HeartbeatBody
	records       = wire.Records
	extNames      = wire.ExtNames
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// putTopic creates a topic at once.
func (n *node) putTopic(name string, queues int32) {
	must(n.tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(name, queues)}))
}

func (c *conn) send(topic string, queue int, props string, body []byte, more ...string) *remoting.Command {
	c.t.Helper()
	return c.call(remoting.RequestSendMessage, body, sendFields(topic, queue, props, more...)...)
}

// waitReadable waits until a queue's messages can be pulled.
func (n *node) waitReadable(topic string, queue int32, next int64) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("%s/%d readable to %d", topic, queue, next), func() bool {
		return n.store.ReadableOffset(topic, queue) >= next
	})
}

func (c *conn) pull(
	group, topic string, queue int, offset int64, sysFlag int32, suspend time.Duration, more ...string,
) *remoting.Command {
	c.t.Helper()
	return c.call(remoting.RequestPullMessage, nil,
		pullFields(group, topic, queue, offset, sysFlag, suspend, more...)...)
}

// fill stores messages with the tags given, one each, and waits until they can be pulled.
func (n *node) fill(c *conn, topic string, queue int, tags ...string) {
	n.t.Helper()
	for i, tag := range tags {
		props := ""
		if tag != "" {
			props = "TAGS\x01" + tag
		}
		want(n.t, c.send(topic, queue, props, fmt.Appendf(nil, "m%d", i)), 0)
	}
	n.waitReadable(topic, int32(queue), n.store.MaxOffset(topic, int32(queue)))
}

// stored returns the record at an offset of a queue.
func (n *node) stored(topic string, queue int32, offset int64) (m record.Message) {
	n.t.Helper()
	n.waitReadable(topic, queue, offset+1)
	var res store.GetResult
	n.store.Get(&store.GetRequest{Topic: []byte(topic), QueueID: queue, Offset: offset, MaxMsgs: 1}, &res)
	if res.Status != store.Found {
		n.t.Fatalf("%s/%d at %d: %v", topic, queue, offset, res.Status)
	}
	rec := append([]byte{}, res.Buffers[0]...)
	res.Release()
	if _, err := record.Decode(rec, &m); err != nil {
		n.t.Fatal(err)
	}
	return m
}

func (c *conn) beat(id, group, topic string) *remoting.Command {
	c.t.Helper()
	return want(c.t, c.call(remoting.RequestHeartBeat, heartbeatBody(id, group, topic)), 0)
}

// consumer is a client whose group consumes topic, and that answers the server's requests.
func (n *node) consumer(id, group, topic string, answer func(cmd *remoting.Command) *remoting.Command) *conn {
	n.t.Helper()
	c := n.dial()
	c.OnRequest(func(cmd *remoting.Command) *remoting.Command {
		c.mu.Lock()
		c.requests = append(c.requests, cmd.Clone())
		c.mu.Unlock()
		if answer == nil {
			return nil
		}
		return answer(cmd)
	})
	c.beat(id, group, topic)
	return c
}

// request returns the first request of a code that the server sent.
func (c *conn) request(code int32) *remoting.Command {
	c.t.Helper()
	var found *remoting.Command
	eventually(c.t, remoting.RequestCodeName(code)+" came", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, r := range c.requests {
			if r.Code == code {
				found = r
			}
		}
		return found != nil
	})
	return found
}

func commitOffsets(n *node, group, topic string, offsets ...int64) {
	var c command.OffsetsCommit
	for q, o := range offsets {
		c.Offsets = append(c.Offsets, command.ConsumerOffset{Topic: topic, Group: group, QueueID: int32(q), Offset: o})
	}
	must(n.tables.CommitOffsets(c))
}
