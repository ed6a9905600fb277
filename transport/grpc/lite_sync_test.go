package grpc

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"
	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcmetadata "google.golang.org/grpc/metadata"
)

func TestLiteRefusals(t *testing.T) {
	liteEverywhere(t, `"liteClientQuota":1`, func(t *testing.T, c *client) {
		c.leader.topic(t, "plain", "")
		elsewhere, many := syncOf(partialAdd, "a"), syncOf(completeAdd)
		elsewhere.Topic = named("plain")
		for i := range 302 {
			many.LiteTopicSet = append(many.LiteTopicSet, fmt.Sprint(i))
		}
		for code, request := range map[pb.Code]*pb.SyncLiteSubscriptionRequest{
			pb.Code_ILLEGAL_TOPIC:                    elsewhere,
			pb.Code_ILLEGAL_LITE_TOPIC:               syncOf(partialAdd, "a b"),
			pb.Code_LITE_SUBSCRIPTION_QUOTA_EXCEEDED: many,
			pb.Code_BAD_REQUEST:                      syncOf(9),
		} {
			c.expect(code)(c.SyncLiteSubscription(c.ctx, request))
		}
		misplaced := liteMessages("a", "")
		misplaced[0].Topic = named("plain")
		for _, m := range misplaced {
			c.expect(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE)(c.trySend(m))
		}
		for settings, code := range map[*pb.Settings]pb.Code{
			settingsOfType(pb.ClientType_PUSH_CONSUMER, "G", "T"):            pb.Code_ILLEGAL_CONSUMER_GROUP,
			settingsOfType(pb.ClientType_LITE_PUSH_CONSUMER, "unknown", "T"): pb.Code_ILLEGAL_CONSUMER_GROUP,
			settingsOfType(pb.ClientType_LITE_PUSH_CONSUMER, "G", "plain"):   pb.Code_ILLEGAL_TOPIC,
		} {
			_, first, err := c.settings(settings)
			c.expect(code)(first, err)
		}
		if _, created := c.leader.raft.Tables.Group("unknown"); created {
			t.Error("a refused consumer has created its consumer group")
		}
	})
}

func TestALiteConsumerNeverGetsTheWholeParent(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.expect(pb.Code_OK)(c.Heartbeat(c.ctx, &pb.HeartbeatRequest{ClientType: pb.ClientType_LITE_PUSH_CONSUMER}))
		c.send(liteMessages("a")...)
		c.leader.change(t, groupSettings("G", "{}"))
		c.expect(pb.Code_ILLEGAL_CONSUMER_GROUP)(c.tryReceive())
	})
}

func TestOffsetOptions(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.send(liteMessages("a", "a", "a")...)
		for want, option := range map[string]*pb.OffsetOption{
			"a0 a1 a2": {OffsetType: &pb.OffsetOption_Timestamp{Timestamp: 1}},
			"a1 a2":    {OffsetType: &pb.OffsetOption_Offset{Offset: 1}},
			"a2":       {OffsetType: &pb.OffsetOption_TailN{TailN: 1}},
			"":         {OffsetType: &pb.OffsetOption_Policy_{Policy: pb.OffsetOption_LAST}},
		} {
			request := syncOf(partialAdd, "a")
			end := &pb.OffsetOption{OffsetType: &pb.OffsetOption_Policy_{Policy: pb.OffsetOption_MAX}}
			for _, request.OffsetOption = range []*pb.OffsetOption{end, option} {
				c.expect(pb.Code_OK)(c.SyncLiteSubscription(c.ctx, request))
			}
			c.consumeLite(want)
			c.receivesNothing()
		}
	})
}

func expectEviction(t *testing.T, stream pb.MessagingService_TelemetryClient, name string) {
	t.Helper()
	notice, err := stream.Recv()
	if notice.GetNotifyUnsubscribeLiteCommand().GetLiteTopic() != name {
		t.Fatalf("%v, %v; want the eviction from %s", notice, err, name)
	}
}

func TestAnEvictedConsumerIsToldAndGetsNothingMore(t *testing.T) {
	liteEverywhere(t, `"liteExclusive":true`, func(t *testing.T, c *client) {
		stream, next := c.startAs(pb.ClientType_LITE_PUSH_CONSUMER), c.leader.connect(t, c.leader)
		c.sync(partialAdd, "a")
		c.receivesNothing()
		c.send(liteMessages("a")...)
		next.sync(partialAdd, "a")
		expectEviction(t, stream, "a")
		c.sync(completeAdd, "a")
		expectEviction(t, stream, "a")
		c.receivesNothing()
		next.consumeLite("a0")
	})
}

// movedTo closes the client's connection, and returns the same client at a node.
func (c *client) movedTo(n *node) *client {
	_ = c.conn.Close()
	synctest.Wait()
	moved := n.connect(c.t, c.leader)
	moved.ctx = c.ctx
	return moved
}

func TestASetEndsWithItsClientAndNotWithAConnection(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.sync(partialAdd, "a")
		c = c.movedTo(c.leader)
		c.send(liteMessages("a")...)
		c.consumeLite("a0")
		c.expect(pb.Code_OK)(c.NotifyClientTermination(c.ctx, &pb.NotifyClientTerminationRequest{Group: named("G")}))
		if left := c.leader.raft.Tables.LiteSets.Count(); left != 0 {
			t.Errorf("%d subscriptions are left", left)
		}
	})
}

func TestEverySyncNeedsThePermissionsOfTheParentAndTheGroup(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newSecured(t)
		s.leader.serveLite(t, "")
		s.user("both", "Topic:T", "Group:G").sync(completeAdd)
		for _, c := range []*client{s.user("topic", "Topic:T"), s.user("group", "Group:G")} {
			c.expect(pb.Code_UNAUTHORIZED)(c.SyncLiteSubscription(c.ctx, syncOf(completeAdd)))
		}
	})
}

func TestAClientKeepsItsExclusiveNamesWhenAccessControlIsTurnedOnOrOff(t *testing.T) {
	liteAtLeader(t, `"liteExclusive":true`, func(t *testing.T, c *client) {
		for _, user := range []string{"", "app", "stranger", ""} {
			key := clientKey{user, "same"}
			change := &liteSync{Group: "G", Topic: "T", Client: key, Action: command.LiteReplace, Names: []string{"a"}}
			_, err := changeLiteSet.runHere(t.Context(), c.leader.Server, noClient, change)
			has := c.leader.raft.Tables.LiteSets.Has(key.liteMember("G", "T"), []byte("a"))
			if err != nil || has != (user != "stranger") {
				t.Errorf("user %q has the name: %t, %v", user, has, err)
			}
		}
	})
}

func TestTooManyLiteTopicsHaveRocketMQsCode(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		if got := statusOf(c.leader.messaging.LiteError(lite.ErrTooManyNames)); got.Code != 42901 {
			t.Error(got)
		}
	})
}

func TestPythonSubscribesToANameByItsCharacters(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		c.ctx = grpcmetadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "py", "x-mq-language", "PYTHON")
		c.send(liteMessages("a", "aba")...)
		c.sync(partialAdd, "a", "b", "a")
		c.consumeLite("aba0")
	})
}

func TestACompleteSetDoesNotUndoChangesThatAreUnderWay(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		order, committed, sent := newSyncOrder(), make(chan struct{}), make(chan []string)
		start := func(action command.LiteAction, result error, names ...string) {
			go func() {
				_ = order.run(t.Context(), liteSync{Action: action, Names: names}, func(change *liteSync) error {
					<-committed
					if action == command.LiteReplace {
						sent <- change.Names
					}
					return result
				})
			}()
			synctest.Wait()
		}
		start(command.LiteAdd, nil, "added")
		start(command.LiteAdd, errUnconfirmed, "failed")
		start(command.LiteRemove, nil, "removed")
		start(command.LiteReplace, nil, "kept", "removed")
		close(committed)
		if names := <-sent; !slices.Equal(names, []string{"kept", "added"}) {
			t.Errorf("the complete set is %v", names)
		}
	})
}

func TestLiteTopicsInSeveralBrokerGroups(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		all := joined(t, []string{"x", "y"})
		x, y := all.groups["x"], all.groups["y"]
		x.serveLite(t, `"liteExclusive":true`)
		y.serveLite(t, `"liteExclusive":true`)
		y.cfg.Evictions.OnEvictions(x.tellEvicted)
		all.copyListings()
		c, next := all.connect("x"), all.connect("x")
		stream := c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.sync(partialAdd, "a", "e") // The names a and b lie in x, and e lies in y.
		next.receivesNothing()
		for _, want := range []string{"a0", "e0", "e1", "a1"} {
			time.AfterFunc(time.Second, func() { _, _ = next.trySend(liteMessages(want[:1])...) })
			c.consumeLite(want)
		}
		if x.stored() != 2 || y.stored() != 2 {
			t.Errorf("the shares have %d and %d messages", x.stored(), y.stored())
		}
		for _, name := range []string{"e", "a"} { // A second notice for e would come before the notice for a.
			next.sync(partialAdd, name)
			expectEviction(t, stream, name)
		}

		y.kill()
		c.sync(partialAdd, "b")
		c.send(liteMessages("b")...)
		c.consumeLite("b0")
		for _, request := range []*pb.SyncLiteSubscriptionRequest{syncOf(partialAdd, "e"), syncOf(partialRemove, "b")} {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			c.expect(pb.Code_HA_NOT_AVAILABLE)(c.SyncLiteSubscription(ctx, request))
			cancel()
		}
	})
}

func TestOnlyNodeJSRegainsALostNameWithItsCompleteSet(t *testing.T) {
	for _, sdk := range []string{"PYTHON", "HTTP"} {
		liteEverywhere(t, `"liteExclusive":true`, func(t *testing.T, c *client) {
			c.ctx = grpcmetadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "first", "x-mq-language", sdk)
			next := c.leader.connect(t, c.leader)
			c.sync(partialAdd, "a")
			next.sync(partialAdd, "a")
			next.sync(partialRemove, "a")
			c.send(liteMessages("a")...)
			c.sync(completeAdd, "a")
			if sdk == "PYTHON" {
				c.receivesNothing()
				c.sync(partialAdd, "a")
				c.sync(completeAdd, "a")
			}
			c.consumeLite("a0")
		})
	}
}

func TestACompleteSetIncludesNoChangeOfAnotherConsumerGroup(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		order, committed := newSyncOrder(), make(chan error)
		for group, name := range map[string]string{"G": "added", "H": "foreign"} {
			add := liteSync{Group: group, Action: command.LiteAdd, Names: []string{name}}
			go func() { _ = order.run(t.Context(), add, func(*liteSync) error { return <-committed }) }()
		}
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(committed) })
		var sent []string
		err := order.run(t.Context(), liteSync{Group: "G", Action: command.LiteReplace}, func(change *liteSync) error {
			sent = change.Names
			return nil
		})
		if err != nil || !slices.Equal(sent, []string{"added"}) {
			t.Errorf("the complete set is %v: %v", sent, err)
		}
	})
}

func TestAnOffsetCountsOnlyInTheShareThatHasTheNameNow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		all := joined(t, []string{"x", "y"})
		x, y := all.groups["x"], all.groups["y"]
		x.serveLite(t, "")
		y.serveLite(t, "")
		all.copyListings()
		c := all.connect("x")
		for range 3 { // The name lies in x, and y has earlier messages of it.
			props := record.AppendProperty(nil, record.PropertyLiteTopic, "a")
			y.storeMessage(t, record.Message{Body: []byte("earlier"), Properties: props})
			c.send(liteMessages("a")...)
		}
		for _, step := range []struct {
			option *pb.OffsetOption
			lags   []int64
		}{
			{&pb.OffsetOption{OffsetType: &pb.OffsetOption_Offset{Offset: 2}}, []int64{1, 3}},
			{&pb.OffsetOption{OffsetType: &pb.OffsetOption_Policy_{Policy: pb.OffsetOption_MAX}}, []int64{0, 0}},
			{&pb.OffsetOption{OffsetType: &pb.OffsetOption_TailN{TailN: 2}}, []int64{2, 0}},
			{&pb.OffsetOption{OffsetType: &pb.OffsetOption_Policy_{Policy: pb.OffsetOption_MIN}}, []int64{3, 3}},
		} {
			request := syncOf(partialAdd, "a")
			request.OffsetOption = step.option
			c.expect(pb.Code_OK)(c.SyncLiteSubscription(c.ctx, request))
			for i, share := range []*lite.Service{x.messaging.Lite, y.messaging.Lite} {
				b, err := share.Backlog(t.Context(), inflight.Subscription{Topic: "T", Group: "G"})
				if err != nil || b.Subscribed.Messages != step.lags[i] {
					t.Errorf("after %v, share %d has %+v, want the lag %d: %v", step.option, i, b, step.lags[i], err)
				}
			}
		}
	})
}
