package grpc

import (
	"errors"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

func TestALiteConsumerGetsOnlyItsNames(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.send(liteMessages("a", "e", "b", "a", "c")...) // The names a and e share a queue of the parent.
		c.receivesNothing()
		c.sync(partialAdd, "a", "b")
		c.consumeLite("a0 a1 b0")
		c.sync(partialRemove, "a")
		c.send(liteMessages("a", "b")...)
		c.consumeLite("b1")
		c.sync(completeAdd, "a", "c")
		c.consumeLite("a2 c0")
		c.sync(completeRemove, "a")
		c.send(liteMessages("a", "b", "c")...)
		c.receivesNothing()
	})
}

func TestLiteConsumersSeeNoInternalProperty(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		sent := liteMessages("a")[0]
		sent.UserProperties = map[string]string{propertyMultiDispatch: "%LMQ%$T$a"}
		c.send(sent)
		c.sync(partialAdd, "a")
		for _, group := range []string{"G", "of-the-parent"} {
			m := c.receiveLite("a0", func(r *pb.ReceiveMessageRequest) { r.Group = named(group) })[0]
			if len(m.UserProperties) > 0 || m.SystemProperties.MessageType != pb.MessageType_LITE {
				t.Errorf("%s has got %v", group, m)
			}
		}
	})
}

// The former leader's index had read more of the log than this leader's index.
func TestALiteSendWaitsForTheIndex(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		c.send(liteMessages("a")...)
		time.Sleep(time.Second) // The index starts with the first lite message.
		held, resume := c.leader.raft.HoldDispatch()
		defer resume()
		for range 2 {
			c.expect(pb.Code_OK)(c.trySend(liteMessages("a")...))
			<-held
		}
		_, end := c.leader.raft.Store.LogRange()
		c.leader.change(t, command.LiteSave{Horizon: end})
		if c.leader.messaging.Lite.IsReady() {
			t.Error("the index is not behind")
		}
		time.AfterFunc(time.Second, resume)
		c.send(liteMessages("a")...)
		c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.sync(partialAdd, "a")
		c.consumeLite("a0 a1 a2 a3")
	})
}

func TestTheSettingsOfALiteConsumerHaveItsLimits(t *testing.T) {
	liteEverywhere(t, `"liteClientQuota":7`, func(t *testing.T, c *client) {
		settings := settingsOfType(pb.ClientType_LITE_PUSH_CONSUMER, "G", "T")
		_, first, err := c.settings(settings)
		got := first.GetSettings().GetSubscription()
		if got.GetLiteSubscriptionQuota() != 7 || got.GetMaxLiteTopicSize() != 64 {
			t.Errorf("%v, %v", first, err)
		}
		err = new(groupInfo).addLiteSettings(settings)
		if err == nil || statusOf(err).Code != pb.Code_ILLEGAL_CONSUMER_GROUP {
			t.Errorf("with the answer of a leader whose release has no lite topics: %v", err)
		}
	})
}

// The next leader may have bound the consumer group already.
func TestADeposedLeaderDoesNotCallAConsumerGroupUnbound(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		c.leader.raft.Stale.Store(true)
		_, err := c.leader.checkBinding(t.Context(), &consumer{Group: "new", Type: pb.ClientType_LITE_PUSH_CONSUMER})
		if !errors.Is(err, messaging.ErrNotLeader) {
			t.Errorf("got %v, want %v", err, messaging.ErrNotLeader)
		}
	})
}
