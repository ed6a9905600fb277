package grpc

import (
	"slices"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"
)

// These are the receives of lite push consumers.
func asGo(r *pb.ReceiveMessageRequest)   { r.AttemptId = new(nextID()) }
func asJava(r *pb.ReceiveMessageRequest) { r.AttemptId, r.AutoRenew = new(nextID()), true }

func TestAConcurrentListenerGetsOneMessageOfEachName(t *testing.T) {
	for _, test := range []struct {
		settings, want string
		sdk            func(*pb.ReceiveMessageRequest)
	}{
		{"", "a0 b0", asJava},
		{`"consumeMessageOrderly":false`, "a0 b0", asJava},
		{`"consumeMessageOrderly":true`, "a0 b0", asGo},
	} {
		liteAtLeader(t, test.settings, func(t *testing.T, c *client) {
			c.send(liteMessages("a", "a", "b")...)
			c.receivesNothing()
			c.sync(partialAdd, "a", "b")
			c.receiveLite(test.want, test.sdk)
			c.receivesNothing()
		})
	}
}

func TestASuspendedLiteMessageKeepsItsAttemptAndADeadLetterDoesNotReturn(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.sync(partialAdd, "a")
		c.send(liteMessages("a", "a")...)
		c.expect(pb.Code_OK)(c.ChangeInvisibleDuration(c.ctx, &pb.ChangeInvisibleDurationRequest{
			Group:         named("G"),
			Topic:         named("T"),
			ReceiptHandle: handleOf(c.receiveLite("a0", asJava)[0]),
			Suspend:       new(true),
		}))
		again := c.receiveLite("a0", asJava)[0]
		if attempt := again.SystemProperties.GetDeliveryAttempt(); attempt != 1 {
			t.Errorf("the attempt is %d", attempt)
		}
		c.expect(pb.Code_OK)(c.ForwardMessageToDeadLetterQueue(c.ctx, &pb.ForwardMessageToDeadLetterQueueRequest{
			Group:         named("G"),
			Topic:         named("T"),
			ReceiptHandle: handleOf(again),
		}))
		c.consumeLite("a1")
		c.receivesNothing()
		c.receiveLite("a0", func(r *pb.ReceiveMessageRequest) {
			r.Group, r.MessageQueue.Topic = named("reader"), named("%DLQ%G")
		})
	})
}

func TestTheMessagesOfALitePushConsumerAreRenewed(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.sync(partialAdd, "a")
		for _, sdk := range []func(*pb.ReceiveMessageRequest){asJava, asGo} {
			c.send(liteMessages("a")...)
			held := c.receive(1, sdk)[0]
			c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive(patiently))
			c.expect(pb.Code_OK)(c.ack(handleOf(held)))
		}
	})
}

func TestATakeWithAnUnknownOutcomeIsRepeatedForASimpleConsumer(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.send(liteMessages("a")...)
		c.receivesNothing()
		c.sync(partialAdd, "a")
		c.leader.raft.Doubt.Store(new(raftnode.ErrLeadershipLost))
		c.consumeLite("a0")
	})
}

func TestANewLeaderGivesBackOnlyABatchThatSeemsLost(t *testing.T) {
	for name, test := range map[string]struct {
		stays, acknowledges, comesAgain bool
		age                             time.Duration
	}{
		"lost":                {comesAgain: true},
		"at the last moment":  {comesAgain: true, age: movedWithin - time.Second},
		"at the same node":    {stays: true},
		"partly acknowledged": {acknowledges: true},
		"taken long before":   {age: movedWithin},
	} {
		t.Run(name, func(t *testing.T) {
			liteAtLeader(t, "", func(t *testing.T, c *client) {
				c.sync(partialAdd, "earlier")
				c.send(liteMessages("earlier", "a", "b")...)
				c.receiveLite("earlier0", asGo)
				c.sync(partialAdd, "a", "b")
				time.Sleep(time.Second)
				last := c.receiveLite("a0 b0", asGo)
				time.Sleep(time.Second + test.age)
				c.leader.raft.Follow(2, "")
				c.leader.raft.Lead(2)
				if !test.stays {
					follower := newNode(t, c.leader.addr)
					follower.raft.Follow(2, "other")
					c = c.movedTo(follower)
				}
				c.startAs(pb.ClientType_LITE_PUSH_CONSUMER)
				c.receivesNothing()
				if test.acknowledges {
					c.expect(pb.Code_OK)(c.ack(handleOf(last[0])))
				}
				began := time.Now()
				if test.comesAgain {
					c.consumeLite("a0 b0", asGo)
				}
				if pause := time.Since(began); pause > 2*time.Second {
					t.Errorf("the batch has come after %v", pause)
				}
				c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive(func(r *pb.ReceiveMessageRequest) {
					r.LongPollingTimeout = durationpb.New(5 * time.Second)
				}))
			})
		})
	}
}

func TestASequentialListenerGetsOneNameInABatch(t *testing.T) {
	liteEverywhere(t, `"consumeMessageOrderly":true`, func(t *testing.T, c *client) {
		c.send(liteMessages("a", "b", "a", "b")...)
		c.receivesNothing()
		c.sync(partialAdd, "a", "b")
		c.receiveLite("a0 a1", asJava)
		c.receiveLite("b0 b1", asJava)
	})
}

func TestAListenerStaysConcurrentWhenItsGroupBecomesOrderly(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		_, first, err := c.settings(settingsOfType(pb.ClientType_LITE_PUSH_CONSUMER, "G", "T"))
		if err != nil || first.GetSettings().GetSubscription().GetFifo() {
			t.Fatalf("%v, %v; want settings without FIFO", first, err)
		}
		c.leader.change(t, groupSettings("G", `{"liteParent":"T","consumeMessageOrderly":true}`))
		c.send(liteMessages("a", "a")...)
		c.sync(partialAdd, "a")
		c.receiveLite("a0", asJava)
	})
}

func TestAnAcknowledgementTellsWhichHandlesAreStale(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		if c.node != c.leader { // A follower that knows this level forwards the binary form.
			raise := command.Raise{Level: levelBinaryAck}
			entry, _ := command.AppendJSON(command.AppendEntryHead(nil), raise.Kind(), raise)
			c.node.raft.Apply(entry)
		}
		c.sync(partialAdd, "a", "b")
		c.send(liteMessages("a", "b")...)
		held := c.receiveLite("a0 b0")
		c.expect(pb.Code_OK)(c.changeInvisible(handleOf(held[0]), time.Second))
		c.receiveLite("a0")
		response, err := c.ack(handleOf(held[0]), handleOf(held[1]))
		var codes []pb.Code
		for _, entry := range response.GetEntries() {
			codes = append(codes, entry.Status.Code)
		}
		if !slices.Equal(codes, []pb.Code{pb.Code_INVALID_RECEIPT_HANDLE, pb.Code_OK}) {
			t.Errorf("the codes are %v: %v", codes, err)
		}
	})
}

func TestASuspendedMessageIsNotTakenForALostBatch(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		c.sync(partialAdd, "a", "b")
		c.send(liteMessages("a")...)
		suspended := c.receiveLite("a0", asGo)[0]
		time.Sleep(time.Second)
		c.send(liteMessages("b")...)
		c.receiveLite("b0", asGo)
		time.Sleep(time.Second)
		c.expect(pb.Code_OK)(c.ChangeInvisibleDuration(c.ctx, &pb.ChangeInvisibleDurationRequest{
			Group:             named("G"),
			Topic:             named("T"),
			ReceiptHandle:     handleOf(suspended),
			InvisibleDuration: durationpb.New(time.Hour),
			Suspend:           new(true),
		}))
		time.Sleep(time.Second)
		c.leader.raft.Follow(2, "")
		c.leader.raft.Lead(2)
		follower := newNode(t, c.leader.addr)
		follower.raft.Follow(2, "other")
		c = c.movedTo(follower)
		c.startAs(pb.ClientType_LITE_PUSH_CONSUMER)
		began := time.Now()
		c.consumeLite("b0", asGo)
		if pause := time.Since(began); pause > 2*time.Second {
			t.Errorf("the lost batch has come after %v", pause)
		}
		c.receivesNothing()
	})
}
