package grpc

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// balanced is one client behind a balancer that opens a connection for each call. Its time passes only by pass.
type balanced struct {
	*client // of the leader, with another id
	id      *client
	nodes   []*node // two followers and the leader
}

func newBalanced(t *testing.T) *balanced {
	leader := newLeader(t)
	b := &balanced{client: leader.connect(t, leader), id: leader.connect(t, leader)}
	b.nodes = []*node{newNode(t, leader.addr), newNode(t, leader.addr), leader}
	for _, n := range b.nodes {
		n.renews = true // so that the node does not start its loop
		if n != leader {
			n.raft.Follow(1, "other")
		}
	}
	return b
}

// at makes calls over a new connection to a node, and waits until the node has seen its end.
func (b *balanced) at(node int, calls func(c *client)) {
	n := b.nodes[node]
	before := n.openConnections()
	c := n.connect(b.t, b.leader)
	c.ctx = b.id.ctx
	calls(c)
	opened := slices.DeleteFunc(n.openConnections(), func(c *connection) bool { return slices.Contains(before, c) })
	_ = c.conn.Close()
	testkit.Eventually(b.t, "the connection has ended", func() bool {
		return !slices.Contains(n.openConnections(), opened[0])
	})
}

// pass lets time pass on all nodes, by moving back what they remember.
func (b *balanced) pass(d time.Duration) {
	b.leader.raft.Clock.Add(int64(d))
	for _, n := range b.nodes {
		for _, s := range n.sessions() {
			s.mu.Lock()
			times := []*time.Time{&s.heardAt, &s.seen}
			for name, e := range s.exchanged {
				s.exchanged[name] = exchange{e.reported.Add(-d), e.seenAnywhere.Add(-d)}
			}
			for _, m := range s.held {
				times = append(times, &m.delivered, &m.renewed)
			}
			for _, at := range times {
				*at = at.Add(-d)
			}
			s.mu.Unlock()
		}
	}
	for _, n := range slices.Backward(b.nodes) {
		n.renew(b.t.Context(), n.own(), time.Now())
		n.tidy(time.Now())
	}
}

func pushing(r *pb.ReceiveMessageRequest) { r.AutoRenew, r.InvisibleDuration = true, nil }

// hold lets the client receive a message at the first node.
func (b *balanced) hold(change ...func(*pb.Message, *pb.SystemProperties)) (handle string) {
	b.send(newMessage("slow", change...))
	b.at(0, func(c *client) { handle = handleOf(c.receive(1, pushing)[0]) })
	return handle
}

func heartbeat(c *client) {
	c.expect(pb.Code_OK)(c.Heartbeat(c.ctx, &pb.HeartbeatRequest{Group: named("G")}))
}

// live lets the client send heartbeats to the second node for a time.
func (b *balanced) live(d time.Duration) {
	for range d / renewAfter {
		b.at(1, heartbeat)
		b.pass(renewAfter)
	}
}

func TestRenewalFollowsTheClientOverConnectionsAndNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := newBalanced(t)
		handle := b.hold()
		b.live(2 * lease)
		b.leader.raft.Follow(2, "")
		b.leader.raft.Lead(3)
		b.live(2 * lease)
		b.expect(pb.Code_MESSAGE_NOT_FOUND)(b.tryReceive())
		b.at(2, func(c *client) { c.expect(pb.Code_OK)(c.ack(handle)) })
		b.live(2 * lease)
		if left := b.nodes[0].sessions(); len(left) > 0 {
			t.Errorf("the node that has delivered the message still has %d sessions", len(left))
		}
	})
}

func TestRenewalEndsALeaseAfterTheLastSignOfLife(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := newBalanced(t)
		b.hold()
		b.live(lease)
		for range lease / renewAfter {
			b.pass(renewAfter)
		}
		if r, err := b.tryReceive(briefly); err != nil || len(r.messages) != 1 {
			t.Errorf("%v, %v", r, err)
		}
	})
}

// briefly waits for less time than a lease has.
func briefly(r *pb.ReceiveMessageRequest) { r.LongPollingTimeout.Seconds = 15 }

func TestTerminationAtAnotherNodeReleasesMessages(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := newBalanced(t)
		b.hold()
		b.at(1, func(c *client) {
			c.expect(pb.Code_OK)(c.NotifyClientTermination(c.ctx,
				&pb.NotifyClientTerminationRequest{Group: named("G")}))
		})
		if members := b.leader.cfg.Clients.Members("G"); len(members) > 0 {
			t.Errorf("the group has the members %v", members)
		}
		b.pass(0)
		b.pass(lastAcks)
		if r, err := b.tryReceive(briefly); err != nil || len(r.messages) != 1 {
			t.Errorf("%v, %v", r, err)
		}
	})
}

func TestAFailureAtAnotherNodeEndsTheRenewal(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, orderly := range []bool{false, true} {
			b := newBalanced(t)
			if orderly {
				b.leader.change(t, groupSettings("G", `{"consumeMessageOrderly":true}`))
			}
			handle := b.hold(func(_ *pb.Message, s *pb.SystemProperties) { s.MessageGroup = proto.String("one") })
			if orderly { // the next leader does not know the consumer yet
				b.leader.raft.Follow(2, "")
				b.leader.raft.Lead(3)
			}
			b.at(1, func(c *client) { c.expect(pb.Code_OK)(c.changeInvisible(handle, 2*lease)) })
			b.live(lease)
			b.expect(pb.Code_MESSAGE_NOT_FOUND)(b.tryReceive())
			b.live(lease)
			if m := b.receive(1)[0]; m.SystemProperties.GetDeliveryAttempt() != 2 {
				t.Errorf("%v", m)
			}
		}
	})
}

func TestABalancedConsumerIsOneMemberWithAllItsTopics(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := newBalanced(t)
		b.leader.topic(t, "U", "")
		subscribed := func(want string) {
			t.Helper()
			group, _ := b.leader.cfg.Clients.Consumer("G")
			var topics []string
			for _, s := range group.Subscriptions {
				topics = append(topics, s.Topic)
			}
			if got := strings.Join(slices.Sorted(slices.Values(topics)), " "); got != want || len(group.Members) != 1 {
				t.Fatalf("%d members with the topics %s, want one with %s", len(group.Members), got, want)
			}
		}
		for node, topic := range []string{"T", "U"} {
			b.at(node, func(c *client) {
				c.expect(pb.Code_MESSAGE_NOT_FOUND)(c.tryReceive(func(r *pb.ReceiveMessageRequest) {
					r.MessageQueue.Topic = named(topic)
				}))
			})
		}
		subscribed("T U")
		settings := consumerSettings("T", 0)
		settings.GetSubscription().Group = named("G")
		b.at(2, func(c *client) {
			if _, _, err := c.settings(settings); err != nil {
				t.Fatal(err)
			}
		})
		b.at(1, heartbeat) // this node has seen a receive of U
		subscribed("T")
	})
}

func TestAUserCannotSpeakForTheClientOfAnother(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newSecured(t)
		owner, other := s.user("owner", "Group:G", "Topic:T"), s.user("other", "Group:G", "Topic:T")
		s.leader.connect(t, s.leader).send(newMessage("held"))
		handle := handleOf(owner.receive(1, pushing)[0])
		ownerHeaders, _ := grpcmetadata.FromOutgoingContext(owner.ctx)
		headers, _ := grpcmetadata.FromOutgoingContext(other.ctx)
		headers["x-mq-client-id"] = ownerHeaders["x-mq-client-id"]
		other.ctx = grpcmetadata.NewOutgoingContext(t.Context(), headers)
		other.expect(pb.Code_OK)(other.NotifyClientTermination(other.ctx,
			&pb.NotifyClientTerminationRequest{Group: named("G")}))
		s.leader.raft.Clock.Add(int64(lease / 2))
		s.follower.renew(t.Context(), s.follower.own(), time.Now().Add(renewAfter))
		owner.expect(pb.Code_OK)(owner.ack(handle))
	})
}

func TestWhatOutlastsConnectionsIsBounded(t *testing.T) {
	n := newLeader(t)
	filters := map[string]filter{"T": {Expression: strings.Repeat("t", 1<<20)}}
	for i := range 100 {
		s := newSession(n.Server, clientKey{"user", nextID()}, "GO")
		if i == 0 {
			s.user = "another"
		}
		s.seen, s.consumer.Filters, n.table.all[clientKey{s.user, s.clientID}] = time.Now(), filters, s
	}
	n.tidy(time.Now())
	if kept := len(n.sessions()); kept != maxKeptBytes>>20 { // one less of "user", and that of "another"
		t.Errorf("%d sessions are kept", kept)
	}
}

func TestAClientKeepsItsSessionWhenItGetsAUser(t *testing.T) {
	n := newLeader(t)
	heartbeat(n.connect(t, n))
	before := n.sessions()[0]
	after, err := n.openConnections()[0].session(t.Context(), clientKey{"user", before.clientID})
	if err != nil || after != before || len(n.sessions()) != 1 {
		t.Errorf("%d sessions, %v", len(n.sessions()), err)
	}
}
