package grpc

import (
	"bytes"
	"compress/zlib"
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

func TestHandles(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.send(newMessage("acknowledged"), newMessage("again"))
		got := c.receive(2)
		acked, again := handleOf(got[0]), handleOf(got[1])
		for range 2 {
			c.expect(pb.Code_OK)(c.ack(acked))
		}
		for handle, d := range map[string]time.Duration{acked: 0, "garbage": 0, again: 13 * time.Hour} {
			r, err := c.changeInvisible(handle, d)
			if err != nil || r.Status.Code/100 != 400 || r.ReceiptHandle != handle {
				t.Errorf("%v, %v", r, err)
			}
		}
		c.expect(pb.Code_OK)(c.changeInvisible(again, 0))
		second := c.receive(1)[0]
		if string(second.Body) != "again" || second.Topic.Name != "T" ||
			second.SystemProperties.GetDeliveryAttempt() != 2 {
			t.Errorf("%v", second)
		}
		r, err := c.ack("", handleOf(second))
		if c.expect(pb.Code_MULTIPLE_RESULTS)(r, err); r.Entries[0].Status.Code != pb.Code_INVALID_RECEIPT_HANDLE ||
			r.Entries[1].Status.Code != pb.Code_OK || r.Entries[1].MessageId != "1" {
			t.Errorf("%v", r)
		}
		c.expect(pb.Code_BAD_REQUEST)(c.ack())
		c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
	})
}

func TestAChangeWhoseAnswerIsLostKeepsItsHandle(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.send(newMessage("slow"))
		old := handleOf(c.receive(1)[0])
		c.leader.raft.Doubt.Store(new(raftnode.ErrLeadershipLost))
		changed, err := c.changeInvisible(old, 2*time.Hour)
		c.expect(pb.Code_OK)(changed, err)
		c.expect(pb.Code_INVALID_RECEIPT_HANDLE)(c.changeInvisible(old, 0))
		c.leader.raft.Clock.Add(int64(90 * time.Minute))
		c.expect(pb.Code_OK)(c.ack(changed.ReceiptHandle))
		if left := c.leader.raft.Tables.Pop.Entries(); left != 0 {
			t.Errorf("%d messages are in flight", left)
		}
	})
}

func TestASuspendedMessageKeepsItsAttempt(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.leader.change(t, command.Raise{Level: command.LevelAccounted})
		c.send(newMessage("later"))
		for range 3 {
			m := c.receive(1)[0]
			if attempt := m.SystemProperties.GetDeliveryAttempt(); attempt != 1 {
				t.Fatalf("attempt %d", attempt)
			}
			c.expect(pb.Code_OK)(c.ChangeInvisibleDuration(c.ctx, &pb.ChangeInvisibleDurationRequest{
				Group:         named("G"),
				Topic:         named("T"),
				ReceiptHandle: handleOf(m),
				Suspend:       proto.Bool(true),
			}))
		}
	})
}

func TestDeadLetterNamesItsOrigin(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		id := c.send(newMessage("hopeless"))[0].MessageId
		request := &pb.ForwardMessageToDeadLetterQueueRequest{
			Group:         named("G"),
			Topic:         named("T"),
			ReceiptHandle: handleOf(c.receive(1)[0]),
		}
		for range 2 {
			c.expect(pb.Code_OK)(c.ForwardMessageToDeadLetterQueue(c.ctx, request))
		}
		dead := c.receive(1, func(r *pb.ReceiveMessageRequest) {
			r.Group, r.MessageQueue.Topic = named("reader"), named("%DLQ%G")
		})[0]
		equal(t, dead.SystemProperties.DeadLetterQueue, &pb.DeadLetterQueue{Topic: "T", MessageId: id})
	})
}

func TestFilters(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		for _, tag := range []string{"Aa", "BB", "c"} { // the first two have the same hash code
			c.send(newMessage(tag, func(m *pb.Message, s *pb.SystemProperties) {
				s.Tag, m.UserProperties = proto.String(tag), map[string]string{"name": tag}
			}))
		}
		with := func(kind pb.FilterType, expression string) func(*pb.ReceiveMessageRequest) {
			group := named(nextID())
			return func(r *pb.ReceiveMessageRequest) {
				r.Group, r.FilterExpression = group, &pb.FilterExpression{Type: kind, Expression: expression}
			}
		}
		for want, filter := range map[string]func(*pb.ReceiveMessageRequest){
			"BB": with(pb.FilterType_TAG, " BB || d"),
			"c":  with(pb.FilterType_SQL, "name = 'c'"),
		} {
			if m := c.receive(1, filter)[0]; string(m.Body) != want {
				t.Errorf("%v, want %s", m, want)
			}
			c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive(filter))
		}
		c.expect(pb.Code_ILLEGAL_FILTER_EXPRESSION)(c.tryReceive(with(pb.FilterType_TAG, "||")))
		c.expect(pb.Code_ILLEGAL_FILTER_EXPRESSION)(c.tryReceive(with(pb.FilterType_SQL, "name =")))
	})
}

func TestReceiveRefusals(t *testing.T) {
	c := atFollower(t)
	stopped := command.DefaultGroup("stopped")
	stopped.ConsumeEnable = false
	c.leader.change(t, command.GroupPut{Group: stopped})
	for code, change := range map[pb.Code]func(r *pb.ReceiveMessageRequest){
		pb.Code_ILLEGAL_CONSUMER_GROUP: func(r *pb.ReceiveMessageRequest) { r.Group = named(defaultGroup) },
		pb.Code_FORBIDDEN:              func(r *pb.ReceiveMessageRequest) { r.Group = named("stopped") },
		pb.Code_ILLEGAL_TOPIC:          func(r *pb.ReceiveMessageRequest) { r.MessageQueue = nil },
		pb.Code_TOPIC_NOT_FOUND:        func(r *pb.ReceiveMessageRequest) { r.MessageQueue.Topic = named("missing") },
		pb.Code_BAD_REQUEST:            func(r *pb.ReceiveMessageRequest) { r.BatchSize = 0 },
		pb.Code_ILLEGAL_INVISIBLE_TIME: func(r *pb.ReceiveMessageRequest) { r.InvisibleDuration.Seconds = 9 },
	} {
		c.expect(code)(c.tryReceive(change))
	}
}

func TestWaitOf(t *testing.T) {
	const s, none = time.Second, -1
	for _, c := range []struct{ polling, left, want time.Duration }{
		{5 * s, 8 * s, 5 * s},        // Java, Python, Node.js
		{none, 8 * s, 5 * s},         // Go's simple consumer
		{40 * s, 40 * s, 39*s + s/2}, // Rust
		{none, 2 * s, s},
		{none, none, defaultWait},
		{0, 3 * s, minWait},
		{time.Hour, none, maxWait},
		{5 * s, s / 10, 0},
	} {
		polling := durationpb.New(c.polling)
		if c.polling == none {
			polling = nil
		}
		if got, err := waitOf(polling, c.left); got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

func TestBodiesOfRemotingProducers(t *testing.T) {
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	_, _ = w.Write([]byte("plain"))
	_ = w.Close()
	for _, body := range [][]byte{packed.Bytes(), []byte("plain")} { // some producers only say that they compress
		m, _ := fromRecord(&record.Message{
			SysFlag:       record.SysFlagCompressed,
			Body:          body,
			Properties:    []byte("a\xff\x01b\xfe\x02WAIT\x01true"),
			BornTimestamp: 1 << 62,
			StoreHost:     netip.MustParseAddrPort("10.0.0.1:9876"),
		}, named("T"))
		_, err := proto.Marshal(m)
		if s := m.SystemProperties; err != nil || string(m.Body) != "plain" || s.BodyEncoding != pb.Encoding_IDENTITY ||
			len(m.UserProperties) != 1 || s.MessageId == "" || !s.BornTimestamp.IsValid() {
			t.Errorf("%v, %v", m, err)
		}
	}
}

func (c *client) waitingAtLeader(n int) {
	testkit.Eventually(c.t, "the leader has the waiting receives", func() bool {
		return c.leader.messaging.Pop.WaitingReceives("G", "T", -1) == n
	})
}

func TestWaitingReceiveSurvivesAnElection(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		got := make(chan *received)
		go func() {
			r, _ := c.tryReceive(patiently)
			got <- r
		}()
		c.waitingAtLeader(1)
		c.leader.raft.Follow(2, "")
		c.waitingAtLeader(0)
		c.leader.raft.Lead(3)
		c.send(newMessage("after"))
		c.expect(pb.Code_OK)(<-got, nil)
	})
}

func TestReceiveEndsAtTheLeaderWhenItsClientIsGone(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		gone := *c
		var cancel context.CancelFunc
		gone.ctx, cancel = context.WithCancel(c.ctx)
		go func() { _, _ = gone.tryReceive(patiently) }()
		c.waitingAtLeader(1)
		cancel()
		c.waitingAtLeader(0)
		c.send(newMessage("for the next one"))
		if m := c.receive(1)[0]; m.SystemProperties.GetDeliveryAttempt() != 1 {
			t.Errorf("%v", m)
		}
	})
}

func TestMessagesOfAPushConsumerAreRenewed(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.send(newMessage("slow"), newMessage("abandoned"))
		got := c.receive(2, func(r *pb.ReceiveMessageRequest) { r.AutoRenew, r.InvisibleDuration = true, nil })
		for i := 1; i <= 3; i++ {
			c.leader.raft.Clock.Add(int64(lease / 2))
			c.node.renew(t.Context(), c.node.own(), time.Now().Add(time.Duration(i)*renewAfter))
		}
		c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
		c.expect(pb.Code_OK)(c.ack(handleOf(got[0])))
		c.expect(pb.Code_OK)(c.NotifyClientTermination(c.ctx, &pb.NotifyClientTerminationRequest{}))
		c.leader.raft.Clock.Add(int64(lastAcks))
		if m := c.receive(1)[0]; string(m.Body) != "abandoned" {
			t.Errorf("%v", m)
		}
	})
}

func consumerSettings(topic string, language pb.Language) *pb.Settings {
	return &pb.Settings{
		ClientType: pb.ClientType_PUSH_CONSUMER.Enum(),
		UserAgent:  &pb.UA{Language: language},
		PubSub: &pb.Settings_Subscription{Subscription: &pb.Subscription{
			Group:         named("of-" + topic),
			Subscriptions: []*pb.SubscriptionEntry{{Topic: named(topic)}},
		}},
	}
}

func TestConsumerSettings(t *testing.T) {
	c := atFollower(t)
	c.leader.topic(t, "ordered", "FIFO")
	for topic, language := range map[string]pb.Language{"T": pb.Language_PYTHON, "ordered": pb.Language_NODE_JS} {
		_, answer, err := c.settings(consumerSettings(topic, language))
		c.expect(pb.Code_OK)(answer, err)
		s, policy := answer.GetSettings().GetSubscription(), answer.GetSettings().BackoffPolicy
		if s.GetFifo() != (topic == "ordered") || s.GetReceiveBatchSize() != 32 || s.LongPollingTimeout.Seconds == 0 ||
			policy.MaxAttempts != 17 || (policy.GetExponentialBackoff() != nil) != (language == pb.Language_NODE_JS) {
			t.Errorf("%s: %v", topic, answer)
		}
	}
	idle := consumerSettings("none", 0)
	idle.GetSubscription().Subscriptions = nil
	if _, answer, err := c.settings(idle); err != nil || answer.GetSettings().BackoffPolicy.MaxAttempts != 17 {
		t.Errorf("a consumer without a subscription: %v, %v", answer, err)
	}
	for _, wrong := range []*pb.Settings{{}, consumerSettings("a b", 0)} {
		stream, first, err := c.settings(wrong)
		if first.GetStatus().GetCode() == pb.Code_UNRECOGNIZED_CLIENT_TYPE {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: %v", wrong, err)
		}
	}
}

func TestConsumersGetTheRetryPolicyOfTheirGroup(t *testing.T) {
	c := atFollower(t)
	const s = time.Second
	list := func(delays ...time.Duration) *pb.RetryPolicy {
		return (&groupInfo{Deliveries: 17, Retry: command.RetryPolicy{Delays: delays}}).retryPolicy(0)
	}
	const steps = `{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[20000,30000,80000,80000]}}`
	const growing = `{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":2000,"max":10000,"multiplier":3}}`
	for _, test := range []struct {
		policy   string
		language pb.Language
		want     *pb.RetryPolicy
	}{
		{steps, pb.Language_GOLANG, list(20*s, 30*s, 80*s, 80*s)},
		{steps, pb.Language_NODE_JS, exponential(17, 20*s, 80*s, 2)},
		{growing, pb.Language_JAVA, exponential(17, 2*s, 10*s, 3)},
		{growing, pb.Language_PYTHON, list(2*s, 6*s, 10*s)},
		{`{"type":7}`, pb.Language_JAVA, list(command.DefaultRetryPolicy().Delays...)},
	} {
		c.leader.change(t, groupSettings("of-T", `{"groupRetryPolicy":`+test.policy+`}`))
		_, answer, err := c.settings(consumerSettings("T", test.language))
		c.expect(pb.Code_OK)(answer, err)
		equal(t, answer.GetSettings().BackoffPolicy, test.want)
	}
	if next := list(20 * s).GetCustomizedBackoff().GetNext(); len(next) != 1 || next[0].Seconds != 20 {
		t.Errorf("a list of one delay became %v", next)
	}
}

func TestInvisibleTimeIsRefusedInTheWordsOfRocketMQ(t *testing.T) {
	c := atFollower(t)
	for d, words := range map[time.Duration]string{9 * time.Second: "too small", 13 * time.Hour: "too large"} {
		r, err := c.tryReceive(func(r *pb.ReceiveMessageRequest) { r.InvisibleDuration = durationpb.New(d) })
		if err != nil || !strings.Contains(r.status.Message, "the invisibleTime is "+words) {
			t.Errorf("%s: %v, %v", d, r.status, err)
		}
	}
}

func TestAClosedTopicHasARoute(t *testing.T) {
	c := atFollower(t)
	closed := messaging.NewTopic("T", 4)
	closed.Perm = 0
	c.leader.change(t, command.TopicPut{Topic: closed})
	route, err := c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named("T")})
	if c.expect(pb.Code_OK)(route, err); len(route.MessageQueues) != 4 ||
		route.MessageQueues[0].Permission != pb.Permission_NONE {
		t.Errorf("%v", route)
	}
	_, answer, err := c.settings(consumerSettings("T", 0))
	c.expect(pb.Code_OK)(answer, err)
	c.expect(pb.Code_FORBIDDEN)(c.trySend(newMessage("refused")))
	c.expect(pb.Code_FORBIDDEN)(c.tryReceive())
}

func TestLeaderKnowsTheConsumersOfAllNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		members := func(n int) {
			t.Helper()
			testkit.Eventually(t, "the leader knows the members", func() bool {
				return len(c.leader.cfg.Clients.Members("G")) == n
			})
		}
		c.expect(pb.Code_OK)(c.Heartbeat(c.ctx, &pb.HeartbeatRequest{Group: named("G")}))
		// The nodes are connected now.
		c.expect(pb.Code_OK)(c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named("T")}))
		for _, one := range []*client{c, c.leader.connect(t, c.leader)} {
			c.expect(pb.Code_MESSAGE_NOT_FOUND)(one.tryReceive())
		}
		members(2)
		c.leader.raft.Follow(2, "")
		members(0)
		c.leader.raft.Lead(3)
		c.node.raft.Follow(3, "other")
		members(2)
		_ = c.conn.Close()
		members(1)
	})
}

func TestDrainSendsClientsAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		stream, _, _ := c.settings(consumerSettings("T", 0))
		got := make(chan *received)
		go func() {
			r, _ := c.tryReceive(patiently)
			got <- r
		}()
		c.waitingAtLeader(1)
		began := time.Now()
		c.node.draining.Store(true)
		if r := <-got; time.Since(began) < lastAnswers { // after that time the node closes the connection in any case
			c.expect(pb.Code_MESSAGE_NOT_FOUND)(r, nil)
		}
		if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("the stream: %v", err)
		}
		if _, err := c.node.connect(t, nil).trySend(newMessage("refused")); status.Code(err) != codes.Unavailable {
			t.Errorf("a new connection: %v", err)
		}
		c.node.draining.Store(false)
		c.node.connect(t, nil).send(newMessage("the drain was cancelled"))
	})
}
