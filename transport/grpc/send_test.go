package grpc

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func gzipped(body []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(body)
	_ = w.Close()
	return b.Bytes()
}

func TestRouteNamesTheAddressesOfTheClient(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.leader.topic(t, "ordered", "FIFO")
		mapped := &pb.Endpoints{
			Scheme:    pb.AddressScheme_DOMAIN_NAME,
			Addresses: []*pb.Address{{Host: "mq.example", Port: 443}},
		}
		for topic, types := range map[string]int{"T": 4, "ordered": 1} {
			r, err := c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named(topic), Endpoints: mapped})
			if c.expect(pb.Code_OK)(r, err); len(r.MessageQueues) != 4 {
				t.Fatalf("%s: %v", topic, r)
			}
			for i, q := range r.MessageQueues {
				equal(t, q.Broker.Endpoints, mapped)
				if q.Id != int32(i) || q.Permission != pb.Permission_READ_WRITE || len(q.AcceptMessageTypes) != types {
					t.Errorf("%s: %v", topic, q)
				}
			}
		}
		for topic, code := range map[string]pb.Code{
			"missing":        pb.Code_TOPIC_NOT_FOUND,
			"a b":            pb.Code_ILLEGAL_TOPIC,
			record.HalfTopic: pb.Code_ILLEGAL_TOPIC,
		} {
			c.expect(code)(c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named(topic)}))
		}
		c.expect(pb.Code_CLIENT_ID_REQUIRED)(c.QueryRoute(t.Context(), &pb.QueryRouteRequest{Topic: named("T")}))
		if _, err := c.GetOffset(c.ctx, &pb.GetOffsetRequest{}); status.Code(err) != codes.Unimplemented {
			t.Errorf("GetOffset: %v", err)
		}
	})
}

func TestMessageArrivesAsItWasSent(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		sent := newMessage("", func(m *pb.Message, s *pb.SystemProperties) {
			m.Body, s.BodyEncoding = gzipped([]byte("hello")), pb.Encoding_GZIP
			m.UserProperties = map[string]string{"größe": "1 2", "b": "c"}
			s.Tag, s.Keys, s.MessageGroup = proto.String("tag"), []string{"k1", "k2"}, proto.String("group")
			s.BornHost, s.BornTimestamp, s.TraceContext = "host", timestamp(1234), proto.String("trace")
		})
		c.send(sent)
		got := c.receive(1)[0]
		want, s := sent.SystemProperties, got.SystemProperties
		sent.Body, want.BodyEncoding, want.MessageType = []byte("hello"), pb.Encoding_IDENTITY, pb.MessageType_FIFO
		want.BodyDigest = &pb.Digest{Type: pb.DigestType_MD5, Checksum: "5D41402ABC4B2A76B9719D911017C592"}
		want.QueueId, want.QueueOffset, want.DeliveryAttempt = queueOf("group", 4), proto.Int64(0), proto.Int32(1)
		want.InvisibleDuration = durationpb.New(time.Hour)
		want.StoreHost, want.StoreTimestamp, want.ReceiptHandle = s.StoreHost, s.StoreTimestamp, s.ReceiptHandle
		equal(t, got, sent)
	})
}

func TestEachMessageOfARequestHasItsOwnResult(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		sent := []*pb.Message{newMessage("a"), newMessage("b"), newMessage("c")}
		entries, got := c.send(sent...), c.receive(3)
		for i, m := range sent {
			if id := m.SystemProperties.MessageId; entries[i].MessageId != id || entries[i].Offset != int64(i) ||
				got[i].SystemProperties.MessageId != id {
				t.Errorf("%s: %v, %v", id, entries[i], got[i])
			}
		}
	})
}

func TestSendRefusals(t *testing.T) {
	c := atFollower(t)
	c.leader.topic(t, "ordered", "FIFO")
	closed := messaging.NewTopic("closed", 1)
	closed.Perm = metadata.PermRead
	c.leader.change(t, command.TopicPut{Topic: closed})
	most, large := c.leader.messaging.MaxMessageSize, strings.Repeat("x", maxPropertyBytes)
	many := map[string]string{}
	for i := range maxUserProperties + 1 {
		many[fmt.Sprint(i)] = "v"
	}
	type m = *pb.Message
	type s = *pb.SystemProperties
	for code, changes := range map[pb.Code][]func(m, s){
		pb.Code_OK:                           {func(_ m, s s) { s.Keys = []string{large} }},
		pb.Code_TOPIC_NOT_FOUND:              {func(m m, _ s) { m.Topic = named("missing") }},
		pb.Code_ILLEGAL_TOPIC:                {func(m m, _ s) { m.Topic = nil }},
		pb.Code_FORBIDDEN:                    {func(m m, _ s) { m.Topic = named("closed") }},
		pb.Code_MESSAGE_BODY_EMPTY:           {func(m m, _ s) { m.Body = nil }},
		pb.Code_MESSAGE_CORRUPTED:            {func(_ m, s s) { s.BodyEncoding = pb.Encoding_GZIP }},
		pb.Code_ILLEGAL_MESSAGE_KEY:          {func(_ m, s s) { s.Keys = []string{"a\x02TRAN_MSG\x01true"} }},
		pb.Code_ILLEGAL_MESSAGE_GROUP:        {func(_ m, s s) { s.MessageGroup = proto.String(large[:64]) }},
		pb.Code_ILLEGAL_MESSAGE_PROPERTY_KEY: {func(m m, _ s) { m.UserProperties = map[string]string{"DELAY": "1"} }},

		pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE: {func(m m, _ s) { m.Topic = named("ordered") }},
		pb.Code_ILLEGAL_LITE_TOPIC: {
			func(_ m, s s) { s.LiteTopic = proto.String("a b") },
			func(_ m, s s) { s.LiteTopic = proto.String(strings.Repeat("a", 65)) },
		},
		pb.Code_ILLEGAL_MESSAGE_ID: {
			func(m m, _ s) { m.SystemProperties = nil },
			func(_ m, s s) { s.MessageId = "a b" },
		},
		pb.Code_ILLEGAL_MESSAGE_TAG: {
			func(_ m, s s) { s.Tag = proto.String("a|b") },
			func(_ m, s s) { s.Tag = proto.String(" ") },
		},
		pb.Code_MESSAGE_BODY_TOO_LARGE: {
			func(m m, _ s) { m.Body = make([]byte, most+1) },
			func(m m, s s) { m.Body, s.BodyEncoding = gzipped(make([]byte, most+1)), pb.Encoding_GZIP },
		},
		pb.Code_MESSAGE_PROPERTIES_TOO_LARGE: {
			func(m m, _ s) { m.UserProperties = many },
			func(_ m, s s) { s.Tag, s.Keys = proto.String(large), []string{"k"} },
		},
		pb.Code_ILLEGAL_DELIVERY_TIME: {
			func(_ m, s s) { s.DeliveryTimestamp = timestamppb.New(time.Now().Add(25 * time.Hour)) },
			func(_ m, s s) { s.DeliveryTimestamp = &timestamppb.Timestamp{Seconds: 1 << 62} },
		},
	} {
		for i, change := range changes {
			if r, err := c.trySend(newMessage("body", change)); err != nil || r.Status.Code != code {
				t.Errorf("%s, case %d: %v, %v", code, i, r.GetStatus(), err)
			}
		}
	}
	c.expect(pb.Code_MESSAGE_CORRUPTED)(c.trySend())
	c.expect(pb.Code_MESSAGE_BODY_EMPTY)(c.trySend(newMessage("valid"), newMessage("")))
	c.receive(1)
}

func half(_ *pb.Message, s *pb.SystemProperties) { s.MessageType = pb.MessageType_TRANSACTION }

func TestTransaction(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.leader.topic(t, "other", "")
		rolledBack, committed := c.send(newMessage("no", half))[0], c.send(newMessage("yes", half))[0]
		end := func(code pb.Code, topic, message, transaction string, how pb.TransactionResolution) {
			t.Helper()
			c.expect(code)(c.EndTransaction(c.ctx, &pb.EndTransactionRequest{
				Topic:         named(topic),
				MessageId:     message,
				TransactionId: transaction,
				Resolution:    how,
			}))
		}
		const commit, invalid = pb.TransactionResolution_COMMIT, pb.Code_INVALID_TRANSACTION_ID
		end(invalid, "other", rolledBack.MessageId, rolledBack.TransactionId, commit)
		for _, id := range []string{"", "x", "0--1", "0-7", "0-99999999999", rolledBack.TransactionId} {
			end(invalid, "T", committed.MessageId, id, commit)
		}
		end(pb.Code_OK, "T", rolledBack.MessageId, rolledBack.TransactionId, 0)
		end(pb.Code_OK, "T", rolledBack.MessageId, rolledBack.TransactionId, pb.TransactionResolution_ROLLBACK)
		for range 2 {
			end(pb.Code_OK, "T", committed.MessageId, committed.TransactionId, commit)
		}
		m := c.receive(1)[0]
		if string(m.Body) != "yes" || m.SystemProperties.MessageType != pb.MessageType_TRANSACTION {
			t.Errorf("%v", m)
		}
		c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
	})
}

func TestProducerIsAskedOnlyWhileItHasAStream(t *testing.T) {
	c := atFollower(t)
	producers := func() int { return len(c.node.cfg.Clients.Producers("T")) }
	c.send(newMessage("half", half))
	if producers() != 0 {
		t.Fatal("a producer without a stream would be asked")
	}
	stream, answer, err := c.settings(&pb.Settings{PubSub: &pb.Settings_Publishing{Publishing: &pb.Publishing{}}})
	if c.expect(pb.Code_OK)(answer, err); answer.GetSettings().GetPublishing().MaxBodySize == 0 || producers() != 1 {
		t.Fatalf("%v, %d producers", answer, producers())
	}
	half := &record.Message{Topic: []byte("T"), QueueOffset: 3, PhyOffset: 70, Properties: []byte("UNIQ_KEY\x01id")}
	if err := c.node.cfg.Clients.Producers("T")[0].Conn.(*session).CheckTransaction(half); err != nil {
		t.Fatal(err)
	}
	command, err := stream.Recv()
	if check := command.GetRecoverOrphanedTransactionCommand(); err != nil || check.TransactionId != "3-70" ||
		check.Message.SystemProperties.MessageId != "id" {
		t.Fatalf("%v, %v", command, err)
	}
	_ = stream.CloseSend()
	testkit.Eventually(t, "the producer is gone", func() bool { return producers() == 0 })
}

func TestProducerThatHasTerminatedIsNotAsked(t *testing.T) {
	c := atFollower(t)
	producers := func() int { return len(c.node.cfg.Clients.Producers("T")) }
	c.send(newMessage("half", half))
	_, answer, err := c.settings(&pb.Settings{PubSub: &pb.Settings_Publishing{Publishing: &pb.Publishing{}}})
	c.expect(pb.Code_OK)(answer, err)
	if producers() != 1 {
		t.Fatalf("%d producers would be asked, want 1", producers())
	}
	c.expect(pb.Code_OK)(c.NotifyClientTermination(c.ctx, &pb.NotifyClientTerminationRequest{}))
	if producers() != 0 {
		t.Error("the producer would still be asked, because its stream is open")
	}
}

func TestRecall(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		entry := c.send(newMessage("later", func(_ *pb.Message, s *pb.SystemProperties) {
			s.DeliveryTimestamp = timestamppb.New(time.Now().Add(time.Hour))
		}))[0]
		c.expect(pb.Code_BAD_REQUEST)(c.RecallMessage(c.ctx, &pb.RecallMessageRequest{Topic: named("T")}))
		r, err := c.RecallMessage(c.ctx, &pb.RecallMessageRequest{Topic: named("T"), RecallHandle: entry.RecallHandle})
		if c.expect(pb.Code_OK)(r, err); r.MessageId != entry.MessageId {
			t.Errorf("%v", r)
		}
	})
}

func TestCallIsHeldThroughAnElection(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.leader.raft.Follow(2, "")
		time.AfterFunc(100*time.Millisecond, func() { c.leader.raft.Lead(3) })
		c.send(newMessage("held"))
	})
}

func TestCallWithoutALeaderGetsTheReason(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newNode(t, "").connect(t, nil)
		testkit.Eventually(t, "the answer comes before the deadline", func() bool {
			ctx, cancel := context.WithTimeout(c.ctx, 400*time.Millisecond)
			defer cancel()
			r, _ := c.QueryRoute(ctx, &pb.QueryRouteRequest{Topic: named("T")})
			return r.GetStatus().GetCode() == pb.Code_HA_NOT_AVAILABLE &&
				strings.Contains(r.Status.Message, "no leader")
		})
	})
}

func TestLowerFeatureLevelIsRefused(t *testing.T) {
	n := newNode(t, "")
	n.raft.Lead(1)
	n.topic(t, "T", "")
	c := n.connect(t, n)
	c.expect(pb.Code_UNSUPPORTED)(c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named("T")}))
	c.expect(pb.Code_UNSUPPORTED)(c.trySend(newMessage("early")))
}

func queueOf(group string, queues int32) int32 {
	return messaging.Placement{Queues: queues}.Queue(group, 0)
}

// TestTheNodeThatHasTheClientSetsAMissingBornTime: the leader's would differ in a repeat, which would be stored.
func TestTheNodeThatHasTheClientSetsAMissingBornTime(t *testing.T) {
	leader, born := newLeader(t), time.UnixMilli(1_500_000_000_000)
	follower := newNode(t, leader.addr, func(cfg *Config, _ *transport.Config) {
		cfg.Messaging = messagingtest.Open(t, messagingtest.Settings(), store.Config{}).Service(
			func(c *messaging.Config) { c.Now = func() time.Time { return born } })
	})
	follower.raft.Follow(1, "other")
	follower.connect(t, leader).send(newMessage("body"))
	if m := leader.connect(t, leader).receive(1)[0]; !m.SystemProperties.BornTimestamp.AsTime().Equal(born) {
		t.Errorf("the message was born at %v", m.SystemProperties.BornTimestamp.AsTime())
	}
}

func TestPriorityMessages(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		c.leader.topic(t, "T", metadata.Priority)
		ranked := func(priority int32) *pb.Message {
			return newMessage("job", func(_ *pb.Message, s *pb.SystemProperties) { s.Priority = &priority })
		}
		c.expect(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE)(c.trySend(newMessage("none")))
		c.expect(pb.Code_BAD_REQUEST)(c.trySend(ranked(-1)))
		c.send(ranked(0), ranked(99), ranked(1))
		var got []int32
		for _, m := range c.receive(3) {
			if m.SystemProperties.MessageType != pb.MessageType_PRIORITY || len(m.UserProperties) > 0 {
				t.Errorf("%v", m)
			}
			got = append(got, m.SystemProperties.GetPriority())
		}
		if fmt.Sprint(got) != "[99 1 0]" {
			t.Errorf("the priorities are %v", got)
		}
	})
}

func TestAPullConsumerIsToldWhyItCannotStart(t *testing.T) {
	stream, first, err := atFollower(t).settings(&pb.Settings{ClientType: pb.ClientType_PULL_CONSUMER.Enum()})
	if err != nil || !strings.Contains(first.GetStatus().GetMessage(), "are not supported") {
		t.Fatalf("%v, %v", first, err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("the stream ends with %v", err)
	}
}

// An SDK repeats a whole request if a part of it is refused.
func TestAQuotaTakesOrRefusesAWholeRequest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		body, topic := strings.Repeat("x", 1000), newMessage("").Topic.Name
		limit := func(q command.Quota) {
			c.leader.change(t, command.QuotasChange{Set: []command.Quota{q}})
		}
		limit(command.Quota{Name: topic, MaxStored: 1500})
		c.send(newMessage(body), newMessage(body), newMessage(body))
		c.expect(pb.Code_FORBIDDEN)(c.trySend(newMessage("x"), newMessage("x")))
		limit(command.Quota{Name: topic, MaxSendRate: 1})
		c.send(newMessage(body), newMessage(body))
		c.expect(pb.Code_TOO_MANY_REQUESTS)(c.trySend(newMessage("x"), newMessage("x")))
	})
}
