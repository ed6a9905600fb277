package grpc

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestAnswersRepeatLittleOfARequest(t *testing.T) {
	c := atFollower(t)
	topic := &pb.Resource{Name: "T", ResourceNamespace: "shop"}
	padded := proto.CloneOf(topic)
	padded.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 99, protowire.BytesType),
		make([]byte, 1000)))
	route, err := c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: padded})
	c.expect(pb.Code_OK)(route, err)
	equal(t, route.MessageQueues[0].Topic, topic)
	topic.ResourceNamespace = strings.Repeat("n", maxNamespace+1)
	c.expect(pb.Code_ILLEGAL_TOPIC)(c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: topic}))

	long := strings.Repeat("€", maxEchoed)
	if r, err := c.ack(long); err != nil || len(r.Entries[0].ReceiptHandle) > maxEchoed {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := c.changeInvisible(long, 0); err != nil || len(r.ReceiptHandle) > maxEchoed {
		t.Errorf("%v, %v", r, err)
	}
	if _, err := c.ack(strings.Repeat("x", maxOtherBytes)); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a large acknowledgement: %v", err)
	}
}

func TestUnreadAnswersAreBounded(t *testing.T) {
	n := newLeader(t)
	n.change(t, command.TopicPut{Topic: messaging.NewTopic("wide", maxRouteQueues)})
	c := n.connect(t, n, grpcgo.WithStaticStreamWindowSize(64<<10)) // a window that grows would take whole answers
	request := &pb.QueryRouteRequest{Topic: named("wide"), Endpoints: &pb.Endpoints{
		Addresses: slices.Repeat([]*pb.Address{{Host: strings.Repeat("h", maxHost)}}, maxAddresses),
	}}
	c.expect(pb.Code_OK)(c.QueryRoute(c.ctx, request))
	connection := n.openConnections()[0]
	ask := func(ctx context.Context) {
		stream, err := c.conn.NewStream(ctx, &grpcgo.StreamDesc{}, "/apache.rocketmq.v2.MessagingService/QueryRoute")
		if err == nil && stream.SendMsg(request) == nil {
			_, _ = stream.Header() // it fails once the connection is closed
		}
	}
	ctx, cancel := context.WithCancel(c.ctx)
	ask(ctx)
	cancel()
	testkit.Eventually(t, "answers that were read or cancelled no longer count", func() bool {
		return connection.unread.bytes.Load() == 0
	})
	for range maxUnread/(maxRouteQueues*maxAddresses*maxHost) + 2 {
		ask(c.ctx)
	}
	testkit.Eventually(t, "the connection is closed", func() bool {
		return !slices.Contains(n.openConnections(), connection)
	})
}

// lateStream is a stream that is cancelled while an answer is written. The library then drops the answer's buffer
// without giving it back, or gives it back later.
type lateStream struct {
	grpcgo.ServerStream
	ctx     context.Context
	cancel  func()
	encoded mem.BufferSlice
}

func (s *lateStream) Context() context.Context { return s.ctx }

func (s *lateStream) SendMsg(m any) (err error) {
	s.encoded, err = newAnswerCodec().Marshal(m)
	s.cancel()
	return err
}

func TestAnswerOfACancelledCallDoesNotCount(t *testing.T) {
	stream := &lateStream{}
	stream.ctx, stream.cancel = context.WithCancel(t.Context())
	c := &call{stream: stream, connection: &connection{}}
	if err := c.answer(&pb.Message{Body: make([]byte, 1<<20)}); err != nil {
		t.Fatal(err)
	}
	if n := c.connection.unread.bytes.Load(); n != 0 {
		t.Errorf("%d bytes count as unread", n)
	}
	stream.encoded.Free()
	if n := c.connection.unread.bytes.Load(); n != 0 {
		t.Errorf("%d bytes count as unread after the library has given the buffer back", n)
	}
}

func TestFieldsAreCountedBeforeDecoding(t *testing.T) {
	testkit.TooSlowForRace(t)
	full := newMessage("body", func(m *pb.Message, _ *pb.SystemProperties) {
		m.UserProperties = map[string]string{}
		for i := range 128 {
			m.UserProperties[strconv.Itoa(i)] = "value"
		}
	})
	keys := newMessage("body", func(_ *pb.Message, s *pb.SystemProperties) { s.Keys = make([]string, maxFields) })
	encode := func(messages ...*pb.Message) []byte {
		return appendPayload(nil, &pb.SendMessageRequest{Messages: messages})
	}
	for name, c := range map[string]struct {
		encoded []byte
		want    codes.Code
	}{
		"largest send":   {bytes.Repeat(encode(full), maxSendMessages), codes.OK},
		"empty messages": {bytes.Repeat(encode(&pb.Message{}), maxStructures+1), codes.ResourceExhausted},
		"empty keys":     {encode(keys), codes.ResourceExhausted},
		"cut":            {encode(full)[:20], codes.Internal},
	} {
		if err := decodeRequest(c.encoded, &pb.SendMessageRequest{}); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	packed := appendPayload(nil, &pb.ReceiveMessageRequest{
		MessageQueue: &pb.MessageQueue{AcceptMessageTypes: make([]pb.MessageType, maxFields)},
	})
	if err := decodeRequest(packed, &pb.ReceiveMessageRequest{}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("packed numbers: %v", err)
	}
}

func TestFiltersOfAConnectionAreBounded(t *testing.T) {
	c := atFollower(t)
	subscribe := func(kind pb.FilterType, expression string) error {
		settings := consumerSettings("T", 0)
		entry := settings.GetSubscription().Subscriptions[0]
		entry.Expression = &pb.FilterExpression{Type: kind, Expression: expression}
		_, _, err := c.settings(settings)
		return err
	}
	if err := subscribe(pb.FilterType_TAG, "kept"); err != nil {
		t.Fatal(err)
	}
	s := c.node.sessions()[0]
	for _, wrong := range []string{"name =", "a = 1" + strings.Repeat(" ", maxExpression)} {
		if err := subscribe(pb.FilterType_SQL, wrong); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", shown(wrong), err)
		}
		c.expect(pb.Code_ILLEGAL_FILTER_EXPRESSION)(c.tryReceive(func(r *pb.ReceiveMessageRequest) {
			r.FilterExpression = &pb.FilterExpression{Type: pb.FilterType_SQL, Expression: wrong}
		}))
		if known, _ := s.asConsumer(); known.Filters["T"].Expression != "kept" {
			t.Errorf("after a refusal the session has %s", shown(known.Filters["T"].Expression))
		}
	}
	long := strings.Repeat("t", maxExpression-filterOverhead-len("T"))
	var last context.Context
	for i := 1; i <= maxFilterBytes/maxExpression; i++ { // the first client leaves no room for the last one
		last, c.ctx = c.ctx, grpcmetadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", nextID())
		err := subscribe(pb.FilterType_TAG, long)
		if (status.Code(err) == codes.ResourceExhausted) != (i == maxFilterBytes/maxExpression) {
			t.Fatalf("client %d: %v", i, err)
		}
	}
	c.expect(pb.Code_OK)(c.NotifyClientTermination(last, &pb.NotifyClientTerminationRequest{}))
	if err := subscribe(pb.FilterType_TAG, long); err != nil {
		t.Errorf("after a client has left: %v", err)
	}
}
