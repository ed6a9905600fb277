package grpc

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/clientcall"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	partialAdd     = pb.LiteSubscriptionAction_PARTIAL_ADD
	partialRemove  = pb.LiteSubscriptionAction_PARTIAL_REMOVE
	completeAdd    = pb.LiteSubscriptionAction_COMPLETE_ADD
	completeRemove = pb.LiteSubscriptionAction_COMPLETE_REMOVE
)

// evictionBus is an Evictions that reaches the nodes which have registered with it.
type evictionBus struct{ nodes []func([]clientcall.Eviction) }

func (b *evictionBus) OnEvictions(tell func([]clientcall.Eviction)) { b.nodes = append(b.nodes, tell) }

func (b *evictionBus) Evict(notices []clientcall.Eviction) {
	for _, tell := range b.nodes {
		tell(notices)
	}
}

// serveLite makes T a parent topic, and binds the consumer group G to it with further settings in JSON.
func (n *node) serveLite(t testing.TB, settings string) {
	n.change(t, command.Raise{Level: command.LevelLite})
	n.topic(t, "T", "LITE")
	n.change(t, command.GroupPut{Group: command.DefaultGroup("G")})
	n.change(t, groupSettings("G", `{`+strings.TrimSuffix(`"liteParent":"T",`+settings, ",")+`}`))
}

// liteEverywhere is everywhere after serveLite.
func liteEverywhere(t *testing.T, settings string, test func(t *testing.T, c *client)) {
	everywhere(t, func(t *testing.T, c *client) {
		if c.node != c.leader {
			c.leader.cfg.Evictions.OnEvictions(c.node.tellEvicted)
		}
		c.leader.serveLite(t, settings)
		test(t, c)
	})
}

// liteAtLeader is liteEverywhere with only the client of the leader.
func liteAtLeader(t *testing.T, settings string, test func(t *testing.T, c *client)) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newLeader(t)
		n.serveLite(t, settings)
		test(t, n.connect(t, n))
	})
}

// liteMessages returns a message for each name.
func liteMessages(names ...string) (messages []*pb.Message) {
	for _, name := range names {
		m := newMessage("body")
		m.SystemProperties.LiteTopic = &name
		messages = append(messages, m)
	}
	return messages
}

func syncOf(action pb.LiteSubscriptionAction, names ...string) *pb.SyncLiteSubscriptionRequest {
	return &pb.SyncLiteSubscriptionRequest{Action: action, Topic: named("T"), Group: named("G"), LiteTopicSet: names}
}

func (c *client) sync(action pb.LiteSubscriptionAction, names ...string) {
	c.t.Helper()
	c.expect(pb.Code_OK)(c.SyncLiteSubscription(c.ctx, syncOf(action, names...)))
}

func settingsOfType(kind pb.ClientType, group, topic string) *pb.Settings {
	subscription := &pb.Subscription{Group: named(group), Subscriptions: []*pb.SubscriptionEntry{{Topic: named(topic)}}}
	return &pb.Settings{ClientType: &kind, PubSub: &pb.Settings_Subscription{Subscription: subscription}}
}

// startAs sends the settings of a consumer of T in G.
func (c *client) startAs(kind pb.ClientType) pb.MessagingService_TelemetryClient {
	c.t.Helper()
	stream, first, err := c.settings(settingsOfType(kind, "G", "T"))
	c.expect(pb.Code_OK)(first, err)
	return stream
}

// receiveLite waits for messages, which want lists by name and offset, as in "a0 a1 b0".
func (c *client) receiveLite(want string, change ...func(*pb.ReceiveMessageRequest)) []*pb.Message {
	c.t.Helper()
	messages := c.receive(len(strings.Fields(want)), change...)
	slices.SortStableFunc(messages, func(x, y *pb.Message) int { return strings.Compare(orderKey(x), orderKey(y)) })
	var got []string
	for _, m := range messages {
		got = append(got, fmt.Sprint(m.SystemProperties.GetLiteTopic(), m.SystemProperties.GetQueueOffset()))
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("received %v, want %s", got, want)
	}
	return messages
}

// consumeLite is receiveLite that acknowledges the messages.
func (c *client) consumeLite(want string, change ...func(*pb.ReceiveMessageRequest)) {
	c.t.Helper()
	for _, m := range c.receiveLite(want, change...) {
		c.expect(pb.Code_OK)(c.ack(handleOf(m)))
	}
}

func (c *client) receivesNothing() {
	c.t.Helper()
	c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive())
}
