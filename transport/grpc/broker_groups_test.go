package grpc

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/timer"
	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

var two, three = []string{"a", "b"}, []string{"a", "b", "c"}

func (c *client) route(topic string) *pb.QueryRouteResponse {
	r, err := c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named(topic),
		Endpoints: &pb.Endpoints{Addresses: []*pb.Address{{Host: "balancer", Port: 1}}}})
	c.expect(pb.Code_OK)(r, err)
	return r
}

func (c *client) commit(sent *pb.SendResultEntry, id string) (response, error) {
	return c.EndTransaction(c.ctx, &pb.EndTransactionRequest{Topic: named("T"), MessageId: sent.MessageId,
		TransactionId: id, Resolution: pb.TransactionResolution_COMMIT, Source: pb.TransactionSource_SOURCE_CLIENT})
}

func (c *client) recallBy(handle string) (response, error) {
	return c.RecallMessage(c.ctx, &pb.RecallMessageRequest{Topic: named("T"), RecallHandle: handle})
}

func inAnHour(_ *pb.Message, s *pb.SystemProperties) {
	s.DeliveryTimestamp = timestamppb.New(time.Now().Add(time.Hour))
}

func keyed(key string) func(*pb.Message, *pb.SystemProperties) {
	return func(_ *pb.Message, s *pb.SystemProperties) { s.MessageGroup = &key }
}

func one(r *pb.ReceiveMessageRequest) { r.BatchSize = 1 }

func TestEveryCallReachesATopicOfAnotherGroup(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, "b")
		c := cl.connect("a")
		route := c.route("T")
		if equal(t, cl.connect("b").route("T"), route); len(route.MessageQueues) != 4 ||
			route.MessageQueues[0].Broker.Name != "a" {
			t.Errorf("%v", route)
		}
		c.expect(pb.Code_OK)(c.QueryAssignment(c.ctx, &pb.QueryAssignmentRequest{Topic: named("T"), Group: named("G")}))
		c.expect(pb.Code_TOPIC_NOT_FOUND)(c.QueryRoute(c.ctx, &pb.QueryRouteRequest{Topic: named("none")}))

		large := strings.Repeat("x", 200<<10) // its record comes with a second call
		c.send(newMessage(large))
		m := c.receive(1)[0]
		changed, err := c.changeInvisible(handleOf(m), time.Minute)
		if c.expect(pb.Code_OK)(changed, err); string(m.Body) != large || pop.BrokerOf(changed.ReceiptHandle) != "b" {
			t.Errorf("%d bytes, the handle %q", len(m.Body), changed.ReceiptHandle)
		}
		c.expect(pb.Code_OK)(c.ack(changed.ReceiptHandle))

		c.expect(pb.Code_OK)(c.recallBy(c.send(newMessage("never", inAnHour))[0].RecallHandle))
		sent := c.send(newMessage("committed", half))[0]
		c.expect(pb.Code_OK)(c.commit(sent, sent.TransactionId))
		c.expect(pb.Code_OK)(c.ForwardMessageToDeadLetterQueue(c.ctx, &pb.ForwardMessageToDeadLetterQueueRequest{
			Group: named("G"), Topic: named("T"), ReceiptHandle: handleOf(c.receive(1)[0])}))
		cl.copyListings()
		dead := c.receive(1, func(r *pb.ReceiveMessageRequest) {
			r.Group, r.MessageQueue.Topic = named("H"), named("%DLQ%G")
		})
		if string(dead[0].Body) != "committed" {
			t.Errorf("%v", dead)
		}
	})
}

func TestHandlesOfOneGroupOutlastAJoin(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, "m", "b") // the home group is not the first in the list
		cl.groups["m"].topic(t, "T", "")
		c := cl.connect("m")
		c.send(newMessage("held"))
		route, held := c.route("T"), handleOf(c.receive(1)[0])
		open, waits := c.send(newMessage("open", half))[0], c.send(newMessage("waits", inAnHour))[0]
		cl.join()
		for _, c := range []*client{cl.connect("b"), c} {
			equal(t, c.route("T"), route)
			c.expect(pb.Code_OK)(c.ack(held))
			c.expect(pb.Code_OK)(c.commit(open, open.TransactionId))
			c.expect(pb.Code_OK)(c.recallBy(waits.RecallHandle))
		}
		if m := c.receive(1)[0]; string(m.Body) != "open" || strings.Contains(open.TransactionId, groupMark) {
			t.Errorf("%v, %v", m, open)
		}
	})
}

func TestHandleNamesItsGroup(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, "a", "b")
		c, twin := cl.connect("a"), newMessage("twin", half)
		inA, inB := cl.groups["a"].storeIn(t, twin), cl.groups["b"].storeIn(t, twin)
		if inA.TransactionId+"@b" != inB.TransactionId {
			t.Fatalf("the twins are at %s and %s", inA.TransactionId, inB.TransactionId)
		}
		for _, name := range []string{"", "c", "b-standby", "b@b"} {
			c.expect(pb.Code_INVALID_TRANSACTION_ID)(c.commit(inA, inA.TransactionId+"@"+name))
			c.expect(pb.Code_INVALID_RECEIPT_HANDLE)(c.ack(pop.Handle{}.Text(name)))
			c.expect(pb.Code_BAD_REQUEST)(c.recallBy(timer.Handle{Topic: "T", BrokerName: name, UniqueKey: "k",
				DueMillis: time.Now().Add(time.Hour).UnixMilli()}.String()))
		}
		c.expect(pb.Code_OK)(c.commit(inB, inB.TransactionId))
		cl.groups["a"].storeIn(t, newMessage("plain"))
		got := c.receive(2)
		if !slices.Equal(bodies(got), []string{"plain", "twin"}) || cl.groups["a"].stored() != 1 {
			t.Fatalf("%v", got)
		}
		r, err := c.ack(handleOf(got[0]), "nonsense", handleOf(got[1]))
		c.expect(pb.Code_MULTIPLE_RESULTS)(r, err)
		for i, name := range two {
			if r.Entries[2*i].Status.Code != pb.Code_OK || cl.groups[name].raft.Tables.Pop.Entries() != 0 {
				t.Errorf("%s has not finished its message: %v", name, r)
			}
		}
		_, leads, err := cl.groups["a"].serveForwarded(t.Context(), probe.name+"@b",
			append(protowire.AppendString(nil, fuzzHost.String()), "{}"...))
		if leads || err != nil {
			t.Errorf("a has taken a call for b: %v", err)
		}
	})
}

func TestMessageGroupsAreHashedOverAllOpenShares(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, three)
		closed := messaging.NewTopic("T", 4)
		cl.put("b", closed)
		cl.groups["b"].storeIn(t, newMessage("old"))
		closed.Perm = metadata.PermRead
		cl.put("a", messaging.NewTopic("T", 2))
		cl.put("b", closed)
		cl.put("c", messaging.NewTopic("T", 3))
		c, queues := cl.connect("b"), []string{"a 0", "a 1", "c 0", "c 1", "c 2"}
		if m := c.receive(1)[0]; string(m.Body) != "old" {
			t.Fatalf("%v", m)
		}
		for i := range 20 {
			key := fmt.Sprint("a long key makes a negative hash ", i)
			c.send(newMessage(key, keyed(key)))
		}
		for _, m := range c.receive(20) {
			i := record.JavaHash(string(m.Body)) % 5
			if got := fmt.Sprint(pop.BrokerOf(handleOf(m)), " ", m.SystemProperties.QueueId); got != queues[max(i,
				-i)] {
				t.Errorf("%s is in %s, want %s", m.Body, got, queues[max(i, -i)])
			}
		}
		c.expect(pb.Code_MESSAGE_CORRUPTED)(c.trySend(newMessage("1", keyed("x")), newMessage("2", keyed("y"))))
	})
}

func TestPlainSendsUseEveryShareThatTakesThem(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, three, three...)
		c := cl.connect("a")
		testkit.Eventually(t, "all shares have messages", func() bool {
			c.send(newMessage("any"))
			return !slices.ContainsFunc(three, func(name string) bool { return cl.groups[name].stored() == 0 })
		})
		// The node has not heard of these changes yet.
		cl.groups["b"].change(t, command.TopicDelete{Topic: "T"})
		cl.groups["c"].change(t, command.TopicPut{Topic: command.TopicConfig{TopicName: "T", ReadQueueNums: 4,
			WriteQueueNums: 4, Perm: metadata.PermRead}})
		want := cl.groups["a"].stored() + 20
		for range 20 {
			c.send(newMessage("here"))
		}
		testkit.Eventually(t, "the open share has them", func() bool { return cl.groups["a"].stored() >= want })
	})
}

// waiting starts a receive, and returns when it waits at all shares.
func (cl *cluster) waiting(c *client, change ...func(*pb.ReceiveMessageRequest)) <-chan *received {
	result := make(chan *received, 1)
	go func() {
		r, _ := c.tryReceive(append(change, patiently)...)
		result <- r
	}()
	testkit.Eventually(cl.t, "the receive waits", func() bool {
		return !slices.ContainsFunc(cl.names, func(name string) bool {
			g := cl.groups[name]
			return !g.raft.Tables.HasOffsets("G", "T") || g.messaging.Pop.WaitingReceives("G", "T", pop.AllQueues) == 0
		})
	})
	return result
}

func TestAWaitingReceiveGetsAMessageOfAnyShare(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, three, three...)
		c := cl.connect("b")
		wanted := func(r *pb.ReceiveMessageRequest) {
			r.FilterExpression = &pb.FilterExpression{Type: pb.FilterType_SQL, Expression: "wanted = 'yes'"}
		}
		for _, name := range three {
			result := cl.waiting(c, wanted)
			for range 50 {
				cl.groups[name].storeIn(t, newMessage("skipped"))
			}
			cl.groups[name].storeIn(t, newMessage(name, func(m *pb.Message, _ *pb.SystemProperties) {
				m.UserProperties = map[string]string{"wanted": "yes"}
			}))
			if r := <-result; len(r.messages) != 1 || string(r.messages[0].Body) != name ||
				r.messages[0].SystemProperties.GetDeliveryAttempt() != 1 {
				t.Fatalf("%s: %v, %v", name, r.status, r.messages)
			}
		}
	})
}

func TestARetryComesFromItsShare(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, two...)
		c := cl.connect("a")
		cl.groups["b"].storeIn(t, newMessage("again"))
		c.expect(pb.Code_OK)(c.changeInvisible(handleOf(c.receive(1)[0]), 0))
		if m := c.receive(1)[0]; m.SystemProperties.GetDeliveryAttempt() != 2 || pop.BrokerOf(handleOf(m)) != "b" {
			t.Errorf("%v", m)
		}
	})
}

func TestARepeatedAttemptGetsItsMessagesAgain(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, two...)
		cl.groups["a"].stalledAfter = math.MaxInt64
		c := cl.connect("a")
		for _, name := range two {
			cl.groups[name].storeIn(t, newMessage(name, keyed(name)))
		}
		same := func(r *pb.ReceiveMessageRequest) { r.AttemptId = proto.String("same") }
		if first, second := c.receive(1, same)[0], c.receive(1, same)[0]; string(first.Body) != string(second.Body) {
			t.Errorf("%v, then %v", first, second)
		}
	})
}

func TestEachShareGivesItsHighestLevelFirst(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two)
		for _, name := range two {
			cl.groups[name].topic(t, "T", metadata.Priority)
			for level := range int32(3) {
				cl.groups[name].storeIn(t, newMessage(fmt.Sprint(level), func(_ *pb.Message, s *pb.SystemProperties) {
					s.Priority = &level
				}))
			}
		}
		cl.copyListings()
		cl.groups["a"].stalledAfter = math.MaxInt64
		c, got := cl.connect("a"), map[string]string{}
		for range 6 {
			m := c.receive(1, one)[0]
			got[pop.BrokerOf(handleOf(m))] += string(m.Body)
		}
		if got["a"] != "210" || got["b"] != "210" {
			t.Errorf("%v", got)
		}
	})
}

func TestReceivesBeginWithEachShareInTurn(t *testing.T) {
	s, shares, first := &session{}, []share{{BrokerGroup: "a"}, {BrokerGroup: "b"}}, map[string]int{}
	for range 10 {
		for _, topic := range []string{"T", "U"} {
			first[topic+s.firstShare(&take{Topic: topic}, shares)]++
		}
	}
	if first["Ta"] != 5 || first["Ua"] != 5 {
		t.Errorf("%v", first)
	}
}

func TestWaitingReceivesShareOneNotify(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, two...)
		const n = 20
		c, got := cl.connect("a"), make(chan string, n)
		var all sync.WaitGroup
		for range n {
			all.Go(func() {
				r, _ := c.tryReceive(one, patiently)
				got <- strings.Join(bodies(r.messages), "")
			})
		}
		testkit.Eventually(t, "all wait with one notify", func() bool {
			return cl.groups["a"].counters.waiting.Load() == n &&
				cl.groups["b"].messaging.Pop.WaitingReceives("G", "T", pop.AllQueues) == 1
		})
		for i := range n {
			cl.groups[two[i%2]].storeIn(t, newMessage(fmt.Sprint(i)))
		}
		all.Wait()
		seen := map[string]bool{}
		for range n {
			seen[<-got] = true
		}
		if len(seen) != n || seen[""] {
			t.Errorf("%v", seen)
		}
		testkit.Eventually(t, "the notify has ended", func() bool {
			return cl.groups["b"].messaging.Pop.WaitingReceives("G", "T", pop.AllQueues) == 0
		})
	})
}

func subscribed(topics ...string) *pb.Settings {
	s := consumerSettings(topics[0], pb.Language_JAVA)
	s.GetSubscription().Group = named("G")
	for _, topic := range topics[1:] {
		s.GetSubscription().Subscriptions = append(s.GetSubscription().Subscriptions,
			&pb.SubscriptionEntry{Topic: named(topic)})
	}
	return s
}

func TestAConsumerIsAnnouncedWhereItsTopicsAre(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, three, "b")
		c := cl.connect("a")
		members := func(want ...string) {
			t.Helper()
			testkit.Eventually(t, fmt.Sprint("it is a member in ", want), func() bool {
				return slices.Equal(want, slices.DeleteFunc(slices.Clone(three), func(name string) bool {
					return len(cl.groups[name].cfg.Clients.Members("G")) == 0
				}))
			})
		}
		_, answer, err := c.settings(subscribed("T"))
		c.expect(pb.Code_OK)(answer, err)
		members("b")
		cl.put("c", messaging.NewTopic("T", 4))
		members("b", "c")
		cl.groups["b"].elect()
		members("b", "c")
		testkit.Eventually(t, "it has left both", func() bool { // an announcement may still be under way
			c.expect(pb.Code_OK)(c.NotifyClientTermination(c.ctx,
				&pb.NotifyClientTerminationRequest{Group: named("G")}))
			return len(cl.groups["b"].cfg.Clients.Members("G"))+len(cl.groups["c"].cfg.Clients.Members("G")) == 0
		})
	})
}

// failures runs a test with the home group killed, and with it silent.
func failures(t *testing.T, test func(t *testing.T, cl *cluster, fail func())) {
	for name, fail := range map[string]func(*group){"killed": (*group).kill, "silent": (*group).pause} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				cl := joined(t, three, three...)
				test(t, cl, func() { fail(cl.groups["a"]) })
			})
		})
	}
}

func TestASpreadTopicGoesOnWithoutAGroup(t *testing.T) {
	t.Parallel()
	failures(t, func(t *testing.T, cl *cluster, fail func()) {
		cl.put("c", messaging.NewTopic("U", 1))
		c := cl.connect("b")
		fail()
		_, answer, err := c.settings(subscribed("T", "U"))
		c.expect(pb.Code_OK)(answer, err)
		c.expect(pb.Code_OK)(c.Heartbeat(c.ctx, &pb.HeartbeatRequest{Group: named("G")}))
		testkit.Eventually(t, "the node avoids the group", func() bool { return !c.node.answers("a") })
		testkit.Eventually(t, "the node uses the others", func() bool { return c.node.answers("c") })
		for range 20 {
			c.send(newMessage("plain"))
		}
		for _, m := range c.receive(20) {
			c.expect(pb.Code_OK)(c.ack(handleOf(m)))
		}
		c.send(newMessage("other", func(m *pb.Message, _ *pb.SystemProperties) { m.Topic = named("U") }))
		c.receive(1, func(r *pb.ReceiveMessageRequest) { r.MessageQueue.Topic = named("U") })

		ctx, cancel := context.WithTimeout(c.ctx, 300*time.Millisecond)
		defer cancel()
		r, _ := c.SendMessage(ctx, &pb.SendMessageRequest{Messages: []*pb.Message{newMessage("in a", keyed("0"))}})
		if r.GetStatus().GetCode() == pb.Code_OK || cl.groups["b"].stored()+cl.groups["c"].stored() != 20 {
			t.Errorf("a message group has left its share: %v", r)
		}
	})
}

func TestASendThatReachesNoLeaderGoesToAnotherShare(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, two...)
		cl.groups["a"].kill()
		c := cl.connect("b")
		testkit.Eventually(t, "a send has tried the group", func() bool {
			c.send(newMessage("plain"))
			return !c.node.answers("a")
		})
	})
}

func TestWhatASilentGroupTakesLateIsGivenBack(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl := joined(t, two, two...)
		c, a := cl.connect("b"), cl.groups["a"]
		first := func(r *pb.ReceiveMessageRequest) { r.AttemptId = proto.String("first") }
		a.storeIn(t, newMessage("early"))
		c.receive(1, first)
		a.pause()
		a.storeIn(t, newMessage("late"))
		cl.groups["b"].storeIn(t, newMessage("meanwhile"))
		if m := c.receive(1, first)[0]; string(m.Body) != "meanwhile" { // it has begun at a
			t.Fatalf("%v", m)
		}
		a.resume()
		if m := c.receive(1)[0]; string(m.Body) != "late" || m.SystemProperties.GetDeliveryAttempt() != 1 {
			t.Errorf("%v", m)
		}
	})
}

func TestRenewalGoesOnWithoutAGroup(t *testing.T) {
	t.Parallel()
	failures(t, func(t *testing.T, cl *cluster, fail func()) {
		c := cl.connect("b")
		cl.groups["a"].storeIn(t, newMessage("a"))
		cl.groups["c"].storeIn(t, newMessage("c"))
		c.receive(2, pushing)
		fail()
		s, changes := c.node.sessions()[0], &cl.groups["c"].raft.Kinds[command.KindPopChange]
		before := changes.Load()
		s.mu.Lock()
		for _, m := range s.held {
			m.renewed = m.renewed.Add(-renewAfter)
		}
		s.mu.Unlock()
		testkit.Eventually(t, "the message of c is renewed", func() bool { return changes.Load() > before })
	})
}

func TestATopicWithAWindowStoresARepeatOnce(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		cl, closed := joined(t, two, "b"), messaging.NewTopic("T", 4)
		closed.Perm = metadata.PermRead
		cl.groups["b"].change(t, command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T",
			Value: "dedup.window=1h"})
		cl.put("a", closed)
		m := newMessage("once", func(_ *pb.Message, s *pb.SystemProperties) { s.BornTimestamp = timestamppb.Now() })
		c, elsewhere := cl.connect("a"), cl.connect("b")
		elsewhere.ctx = c.ctx
		for _, sender := range []*client{c, elsewhere, c} {
			sender.send(m)
		}
		c.send(newMessage("other"))
		if got := bodies(c.receive(2)); !slices.Equal(got, []string{"once", "other"}) || cl.groups["b"].stored() != 2 {
			t.Errorf("%q", got)
		}
	})
}
