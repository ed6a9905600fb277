package grpc

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/hashicorp/go-hclog"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// node is a Server on a port, over a store and a state machine of its own.
type node struct {
	*Server
	raft     *messagingtest.Raft
	addr     string
	port     *transport.Server
	draining atomic.Bool
}

// newNode returns a node that forwards calls to an address while it does not lead.
func newNode(t testing.TB, leaderAddr string, change ...func(*Config, *transport.Config)) *node {
	t.Helper()
	return newNodeOf(t, messagingtest.Settings().BrokerName, leaderAddr, change...)
}

// newNodeOf is newNode in a broker group.
func newNodeOf(t testing.TB, brokerGroup, leaderAddr string, change ...func(*Config, *transport.Config)) *node {
	t.Helper()
	settings := messagingtest.Settings()
	settings.BrokerName = brokerGroup
	n := &node{raft: messagingtest.Open(t, settings, store.Config{})}
	router := leader.New(leader.Config{Raft: n.raft})
	remote := leader.NewRemote(router, leader.LinkConfig{
		Self:   messagingtest.Self,
		Leader: func() (string, string) { return n.raft.State().LeaderID, leaderAddr },
		Spawn:  router.Spawn,
		Dial:   wire.Dial,
	})
	cfg := Config{
		Messaging: n.raft.Service(func(cfg *messaging.Config) { cfg.BrokerName = brokerGroup }),
		Raft:      n.raft,
		Tables:    n.raft.Tables,
		RecordAt:  n.raft.Store.RecordAt,
		Remote:    remote,
		Home:      brokerGroup,
		Clients:   clients.NewRegistry(nil),
		Draining:  n.draining.Load,
		OnUse:     func() {},
		Language:  remoting.LanguageOf,
		Logger:    hclog.New(&hclog.LoggerOptions{Output: testkit.Output(t)}),

		Checks:        checks(func(clientcall.Producer) (bool, error) { return false, nil }),
		Evictions:     &evictionBus{},
		ReceiveMemory: 1 << 30,
	}
	var portConfig transport.Config
	for _, f := range change {
		f(&cfg, &portConfig)
	}
	n.Server = New(cfg)
	portConfig.HTTP2 = n.Serve
	n.raft.Watch(func(s raftnode.State) {
		router.StateChanged()
		n.StateChanged(s)
	})
	port := transport.NewServer(portConfig)
	n.port = port
	n.Register(port)
	l := testkit.Listen(t)
	port.Serve(l)
	n.addr = l.Addr().String()
	t.Cleanup(func() {
		n.Close()
		router.Stop()
		port.CloseConns()
		_ = port.Shutdown(context.Background())
		router.Wait()
		_ = remote.Close()
	})
	return n
}

var withDialer = grpcgo.WithContextDialer(func(_ context.Context, addr string) (net.Conn, error) {
	return testkit.Dial(addr)
})

// newLeader returns a leader with the topic T.
func newLeader(t testing.TB, change ...func(*Config, *transport.Config)) *node {
	n := newNode(t, "", change...)
	n.raft.Lead(1)
	n.change(t, command.Raise{Level: level})
	n.topic(t, "T", "")
	return n
}

func (n *node) change(t testing.TB, c command.Change) {
	t.Helper()
	if err := n.messaging.Commit(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

func (n *node) topic(t testing.TB, name, messageType string) {
	n.change(t, command.TopicPut{Topic: messaging.NewTopic(name, 4)})
	if messageType != "" {
		n.change(t,
			command.KVPut{Namespace: metadata.AttributesNamespace, Key: name, Value: "message.type=" + messageType})
	}
}

// groupSettings returns what stores the settings of a group that RocketMQ 5 has added.
func groupSettings(group, settings string) command.KVPut {
	return command.KVPut{Namespace: metadata.GroupSettingsNamespace, Key: group, Value: settings}
}

// client is a client that sends no settings unless a test does.
type client struct {
	pb.MessagingServiceClient
	t      testing.TB
	ctx    context.Context
	conn   *grpcgo.ClientConn
	node   *node // that it is connected to
	leader *node
}

func (n *node) connect(t testing.TB, leader *node, options ...grpcgo.DialOption) *client {
	options = append(options, grpcgo.WithTransportCredentials(insecure.NewCredentials()),
		withDialer, grpcgo.WithDefaultCallOptions(grpcgo.MaxCallRecvMsgSize(64<<20)))
	conn, err := grpcgo.NewClient("passthrough:///"+n.addr, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ctx := grpcmetadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", nextID(), "x-mq-language", "GO")
	return &client{pb.NewMessagingServiceClient(conn), t, ctx, conn, n, leader}
}

// atFollower returns a client of a node that has no data, and so must forward everything.
func atFollower(t testing.TB) *client {
	leader := newLeader(t)
	follower := newNode(t, leader.addr)
	follower.raft.Follow(1, "other")
	return follower.connect(t, leader)
}

// everywhere runs a test with a client of the leader, and with one of a follower.
func everywhere(t *testing.T, test func(t *testing.T, c *client)) {
	t.Run("leader", func(t *testing.T) {
		testkit.Bubble(t, func(t *testing.T) {
			n := newLeader(t)
			test(t, n.connect(t, n))
		})
	})
	t.Run("follower", func(t *testing.T) {
		testkit.Bubble(t, func(t *testing.T) { test(t, atFollower(t)) })
	})
}

var lastID atomic.Int64

func nextID() string { return "ID" + strconv.FormatInt(lastID.Add(1), 10) }

func named(name string) *pb.Resource { return &pb.Resource{Name: name} }

// newMessage returns a message for T, after change has had it.
func newMessage(body string, change ...func(m *pb.Message, s *pb.SystemProperties)) *pb.Message {
	m := &pb.Message{Topic: named("T"), Body: []byte(body), SystemProperties: &pb.SystemProperties{MessageId: nextID()}}
	for _, f := range change {
		f(m, m.SystemProperties)
	}
	return m
}

type response interface{ GetStatus() *pb.Status }

// expect returns a function that checks the results of a call.
func (c *client) expect(code pb.Code) func(response, error) {
	return func(r response, err error) {
		c.t.Helper()
		if err != nil || r.GetStatus().GetCode() != code {
			c.t.Fatalf("%v, %v; want %s", r.GetStatus(), err, code)
		}
	}
}

func (c *client) trySend(messages ...*pb.Message) (*pb.SendMessageResponse, error) {
	return c.SendMessage(c.ctx, &pb.SendMessageRequest{Messages: messages})
}

// send returns when the messages can be received. The response to a send comes before that.
func (c *client) send(messages ...*pb.Message) []*pb.SendResultEntry {
	c.t.Helper()
	r, err := c.trySend(messages...)
	c.expect(pb.Code_OK)(r, err)
	if c.leader != nil {
		c.leader.raft.AwaitDispatch()
	}
	return r.Entries
}

// received is the answer to a receive.
type received struct {
	status   *pb.Status
	messages []*pb.Message
}

func (r *received) GetStatus() *pb.Status { return r.status }

// tryReceive receives from T for the group G, and waits only briefly, unless change says otherwise.
func (c *client) tryReceive(change ...func(*pb.ReceiveMessageRequest)) (*received, error) {
	request := &pb.ReceiveMessageRequest{
		Group:              named("G"),
		MessageQueue:       &pb.MessageQueue{Topic: named("T")},
		BatchSize:          100,
		InvisibleDuration:  durationpb.New(time.Hour),
		LongPollingTimeout: durationpb.New(0),
	}
	for _, f := range change {
		f(request)
	}
	r := &received{}
	stream, err := c.ReceiveMessage(c.ctx, request)
	for err == nil {
		var part *pb.ReceiveMessageResponse
		if part, err = stream.Recv(); part.GetStatus() != nil {
			r.status = part.GetStatus()
		} else if part.GetMessage() != nil {
			r.messages = append(r.messages, part.GetMessage())
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return r, err
}

func patiently(r *pb.ReceiveMessageRequest) { r.LongPollingTimeout = durationpb.New(time.Minute) }

// receive waits for n messages.
func (c *client) receive(n int, change ...func(*pb.ReceiveMessageRequest)) (messages []*pb.Message) {
	c.t.Helper()
	for len(messages) < n {
		r, err := c.tryReceive(append(change, patiently)...)
		c.expect(pb.Code_OK)(r, err)
		messages = append(messages, r.messages...)
	}
	if len(messages) > n {
		c.t.Fatalf("%d messages came, want %d", len(messages), n)
	}
	return messages
}

func handleOf(m *pb.Message) string { return m.SystemProperties.GetReceiptHandle() }

func (c *client) ack(handles ...string) (*pb.AckMessageResponse, error) {
	request := &pb.AckMessageRequest{Group: named("G"), Topic: named("T")}
	for i, handle := range handles {
		entry := &pb.AckMessageEntry{MessageId: strconv.Itoa(i), ReceiptHandle: handle}
		request.Entries = append(request.Entries, entry)
	}
	return c.AckMessage(c.ctx, request)
}

func (c *client) changeInvisible(handle string, d time.Duration) (*pb.ChangeInvisibleDurationResponse, error) {
	return c.ChangeInvisibleDuration(c.ctx, &pb.ChangeInvisibleDurationRequest{
		Group:             named("G"),
		Topic:             named("T"),
		ReceiptHandle:     handle,
		InvisibleDuration: durationpb.New(d),
	})
}

// settings opens a telemetry stream, and returns it with the server's first command.
func (c *client) settings(s *pb.Settings) (pb.MessagingService_TelemetryClient, *pb.TelemetryCommand, error) {
	stream, err := c.Telemetry(c.ctx)
	if err != nil {
		return nil, nil, err
	}
	_ = stream.Send(&pb.TelemetryCommand{Command: &pb.TelemetryCommand_Settings{Settings: s}}) // Recv has the error
	command, err := stream.Recv()
	return stream, command, err
}

func equal(t testing.TB, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// checks is a Checks that decides about a rollback by its producer.
type checks func(by clientcall.Producer) (checked bool, err error)

func (checks) CheckAnswered(int64, clientcall.Producer) {}

func (c checks) RollsBack(_ *record.Message, by clientcall.Producer) (bool, error) { return c(by) }
