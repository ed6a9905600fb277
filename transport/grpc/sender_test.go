package grpc

import (
	"slices"
	"sync"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/clientcall"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func (c *client) id() string {
	headers, _ := grpcmetadata.FromOutgoingContext(c.ctx)
	return headers.Get("x-mq-client-id")[0]
}

func (c *client) end(sent *pb.SendResultEntry, how pb.TransactionResolution) (*pb.EndTransactionResponse, error) {
	return c.EndTransaction(c.ctx, &pb.EndTransactionRequest{
		Topic:         named("T"),
		MessageId:     sent.MessageId,
		TransactionId: sent.TransactionId,
		Resolution:    how,
	})
}

func TestHalfMessageNamesItsSender(t *testing.T) {
	everywhere(t, func(t *testing.T, c *client) {
		mark := func() (mark string) {
			request := &pb.SendMessageRequest{Messages: []*pb.Message{newMessage("x", half)}}
			setSender(request, "somebody else")
			r, err := c.SendMessage(c.ctx, request)
			c.expect(pb.Code_OK)(r, err)
			c.expect(pb.Code_OK)(c.end(r.Entries[0], pb.TransactionResolution_COMMIT))
			if m := c.receive(1)[0]; len(m.UserProperties) > 0 {
				t.Errorf("the consumer gets %v", m.UserProperties)
			}
			_, phyOffset, _ := parseTransactionID(r.Entries[0].TransactionId)
			_ = c.leader.messaging.ReadMessage(phyOffset, func(_ record.View, m *record.Message) error {
				value, _ := record.Property(m.Properties, record.PropertySender)
				mark = string(value)
				return nil
			})
			return mark
		}
		if got := mark(); got != "" {
			t.Errorf("a cluster of feature level 5 stores %q", got)
		}
		c.leader.change(t, command.Raise{Level: command.LevelSenders})
		if got := mark(); got != record.SenderMark(c.id()) {
			t.Errorf("the sender is %q", got)
		}
	})
}

func TestRollbackOfAStrangerAndContradictionsAreRefused(t *testing.T) {
	var mu sync.Mutex
	var stranger string
	leader := newLeader(t, func(cfg *Config, _ *transport.Config) {
		cfg.Checks = checks(func(by clientcall.Producer) (bool, error) {
			mu.Lock()
			defer mu.Unlock()
			if by.ID == stranger {
				return true, clientcall.ErrNotSender
			}
			return false, nil
		})
	})
	leader.change(t, command.Raise{Level: command.LevelOutcomes})
	follower := newNode(t, leader.addr)
	follower.raft.Follow(1, "other")
	sender, other := leader.connect(t, leader), follower.connect(t, leader)
	mu.Lock()
	stranger = other.id()
	mu.Unlock()
	const commit, rollback = pb.TransactionResolution_COMMIT, pb.TransactionResolution_ROLLBACK
	yes, no := sender.send(newMessage("yes", half))[0], sender.send(newMessage("no", half))[0]
	other.expect(pb.Code_BAD_REQUEST)(other.end(yes, rollback))
	sender.expect(pb.Code_OK)(sender.end(yes, commit))
	sender.expect(pb.Code_BAD_REQUEST)(sender.end(yes, rollback))
	sender.expect(pb.Code_OK)(sender.end(no, rollback))
	other.expect(pb.Code_BAD_REQUEST)(other.end(no, commit))
	sender.receive(1)
}

// Go's client does not say whether an end answers a check.
func TestCommitAfterTheRollbackOfACheck(t *testing.T) {
	leader := newLeader(t, func(cfg *Config, _ *transport.Config) {
		cfg.Checks = checks(func(clientcall.Producer) (bool, error) { return true, nil })
	})
	leader.change(t, command.Raise{Level: command.LevelOutcomes})
	c := leader.connect(t, leader)
	slow := c.send(newMessage("slow", half))[0]
	c.expect(pb.Code_OK)(c.end(slow, pb.TransactionResolution_ROLLBACK))
	c.expect(pb.Code_OK)(c.end(slow, pb.TransactionResolution_COMMIT))
	c.receive(1)
}

// A message id has only the MAC address, the process id, the second and a counter.
func TestEqualMessagesOfTwoClientsAreNoRetry(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		c.leader.change(t, command.Raise{Level: command.LevelSenders})
		c.leader.change(t, command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: "dedup.window=1m"})
		m, other := newMessage("equal"), c.node.connect(t, c.leader)
		for _, sender := range []*client{c, other, c, other} {
			sender.send(m)
		}
		c.receive(2)
		c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
	})
}

// The link to the leader is closed while the send is proposed, and the leader stays.
func TestRepeatAfterALostLinkIsStoredOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := atFollower(t)
		c.send(newMessage("the link is open"))
		c.receive(1)
		c.leader.raft.Paused.Store(true)
		before, answered := c.node.cfg.Remote.Forwarded(), make(chan pb.Code, 1)
		go func() {
			r, _ := c.trySend(newMessage("once", func(_ *pb.Message, s *pb.SystemProperties) {
				s.BornTimestamp = timestamppb.Now()
			}))
			answered <- r.GetStatus().GetCode()
		}()
		testkit.Eventually(t, "the send is proposed", func() bool { return c.leader.raft.Waiting() == 1 })
		c.leader.port.CloseConns()
		testkit.Eventually(t, "the send is repeated", func() bool { return c.node.cfg.Remote.Forwarded() > before+1 })
		c.leader.raft.Paused.Store(false)
		if code := <-answered; code != pb.Code_OK {
			t.Fatal(code)
		}
		c.receive(1)
		c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
	})
}

// Equal sends of one term are two messages. The second also stands for a repeat that another leader has stored. The
// third is its first try, which comes late to a node that leads again.
func TestFirstTryOfAnEarlierTermIsStoredOnce(t *testing.T) {
	check := func(t *testing.T, c *client, leader *node) {
		oneQueue := func(_ *pb.Message, s *pb.SystemProperties) {
			s.BornTimestamp, s.MessageGroup = timestamppb.Now(), proto.String("one queue")
		}
		c.send(newMessage("the link is open", oneQueue))
		m := newMessage("equal", oneQueue)
		for _, want := range []int64{1, 2} {
			if got := c.send(m)[0].Offset; got != want {
				t.Errorf("stored at offset %d, want %d", got, want)
			}
		}
		leader.raft.Follow(2, "other")
		leader.raft.Lead(3)
		if late := c.send(m)[0].Offset; late != 2 {
			t.Errorf("the late first try has offset %d, and its repeat 2", late)
		}
	}
	t.Run("from a follower", func(t *testing.T) {
		testkit.Bubble(t, func(t *testing.T) {
			c := atFollower(t)
			check(t, c, c.leader)
		})
	})
	t.Run("from another broker group", func(t *testing.T) {
		testkit.Bubble(t, func(t *testing.T) {
			cl := joined(t, two, "a")
			check(t, cl.connect("b"), cl.groups["a"].node)
		})
	})
}

func FuzzSenderOf(f *testing.F) {
	f.Add([]byte("\xc2\xb2\x04\x02id"))
	f.Add([]byte("\xc2\xb2\x04\x09id"))
	f.Fuzz(func(t *testing.T, unknown []byte) {
		var request pb.EndTransactionRequest
		request.ProtoReflect().SetUnknown(slices.Clone(unknown))
		id := senderOf(&request)
		if setSender(&request, id); senderOf(&request) != id {
			t.Errorf("%q has changed", id)
		}
	})
}

func TestSenderFieldFormat(t *testing.T) {
	var request pb.EndTransactionRequest
	if setSender(&request, "id"); string(request.ProtoReflect().GetUnknown()) != "\xc2\xb2\x04\x02id" {
		t.Errorf("%q", request.ProtoReflect().GetUnknown())
	}
}
