package broker

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// producer connects a member of the group pg.
func (n *node) producer(id string) *conn {
	c := n.dial()
	beat := fmt.Appendf(nil, `{"clientID":%q,"producerDataSet":[{"groupName":"pg"}]}`, id)
	want(c.t, c.call(remoting.RequestHeartBeat, beat), 0)
	return c
}

// checks has the leader check a half message, and compares how often each producer has been asked by then.
func (n *node) checks(h half, asked map[*conn]int) {
	n.t.Helper()
	n.waitReadable(record.HalfTopic, 0, h.queueOffset+1)
	n.clock.Add(int64(locatedTime))
	var res store.GetResult
	defer res.Release()
	n.store.Get(&store.GetRequest{Topic: []byte(record.HalfTopic), Offset: h.queueOffset, MaxMsgs: 1}, &res)
	if !n.broker.calls.CheckTransaction(res.Buffers[0], 1) {
		n.t.Fatal("no producer was asked")
	}
	for c, times := range asked {
		c.asked(times)
	}
}

// asked compares the number of checks that were sent to a producer before the call.
func (c *conn) asked(times int) {
	c.t.Helper()
	want(c.t, c.call(remoting.RequestCheckClientConfig, []byte(`{"subscriptionData":{"expressionType":"TAG"}}`)), 0)
	checks := func() int { return c.pushed(remoting.RequestCheckTransactionState) }
	if eventually(c.t, "the producer is asked", func() bool { return checks() >= times }); checks() != times {
		c.t.Fatalf("a producer was asked %d times, want %d", checks(), times)
	}
}

func (c *conn) answers(h half, outcome int32) *remoting.Command {
	return c.end(h, outcome, "fromTransactionCheck", "true")
}

func TestSenderIsAskedAndAStrangerCannotRollBack(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNet(t, "a", "b")
		leader := nodes[0]
		leader.grown()
		stranger, sender := leader.producer("stranger"), leader.producer("sender")
		h := sender.half("T", 0, "", "maybe")
		for i := range 5 {
			leader.checks(h, map[*conn]int{sender: i + 1, stranger: 0})
			want(t, sender.answers(h, remoting.TransactionNone), 0)
		}
		leader.checks(h, map[*conn]int{sender: 6, stranger: 0})
		leader.checks(h, map[*conn]int{sender: 7, stranger: 1}) // the sender has not answered
		want(t, stranger.answers(h, remoting.TransactionRollback), 1, clientcall.ErrNotSender.Error())
		want(t, sender.answers(h, remoting.TransactionCommit), 0)
		if m := leader.stored("T", 0, 0); string(m.Body) != "maybe" {
			t.Errorf("%+v", m)
		}

		// Another producer's commit counts at once, and its rollback when the sender is gone.
		yes, no := sender.half("T", 0, "", "yes"), sender.half("T", 0, "", "no")
		leader.checks(yes, nil)
		leader.checks(yes, map[*conn]int{stranger: 2})
		want(t, stranger.answers(yes, remoting.TransactionCommit), 0)
		_ = sender.Close()
		eventually(t, "the sender is gone", func() bool { return len(leader.groups.Producers("pg")) == 1 })
		leader.checks(no, map[*conn]int{stranger: 3})
		want(t, stranger.answers(no, remoting.TransactionRollback), 0)
		if leader.tables.OpenHalves(3) != 0 || leader.store.MaxOffset("T", 0) != 2 {
			t.Errorf("%d are open and %d delivered", leader.tables.OpenHalves(3), leader.store.MaxOffset("T", 0))
		}
	})
}

func TestSenderIsFoundOnAnotherNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNet(t, "a", "b")
		leader, other := nodes[0], nodes[1]
		here, there, sender := leader.producer("here"), other.producer("there"), other.producer("10.0.0.7@258#1")
		link := leader.dial()
		forwarded := func(from, key string) half {
			resp := link.send("T", 0, "TRAN_MSG\x01true\x02PGROUP\x01pg\x02UNIQ_KEY\x01"+key, []byte("x"),
				"raftmqForwarded", "true", remoting.BornHostField, from)
			sent := sendResponse(t, want(t, resp, 0))
			_, phyOffset, _ := record.ParseMessageID(string(sent.MsgID))
			return half{sent.QueueOffset, phyOffset}
		}
		var addr string
		for _, p := range other.groups.Producers("pg") {
			if p.ID != "there" {
				addr = p.Conn.RemoteAddr().String()
			}
		}
		h := forwarded(addr, "u")
		leader.checks(h, map[*conn]int{sender: 1, here: 0, there: 0})
		leader.checks(h, map[*conn]int{sender: 2, here: 1, there: 0})
		leader.checks(h, map[*conn]int{sender: 3, here: 1, there: 1})

		// A follower says whose answer it forwards.
		follower := followerOf(t, leader)
		follower.raft.Follow(1, testOther)
		want(t, follower.dial().answers(h, remoting.TransactionRollback), 1, clientcall.ErrNotSender.Error())
		want(t, link.end(h, remoting.TransactionRollback, "fromTransactionCheck", "true", remoting.BornHostField, addr),
			0)

		// The sender has connected again since, and its key names its process.
		again := forwarded("127.0.0.1:1", "0A000007010218B4AAC2004C4B400001")
		leader.checks(again, map[*conn]int{sender: 4, here: 1, there: 1})
	})
}

// Each of the others gets its turn, since most gRPC producers of a topic have no checker.
func TestOtherProducersAreAskedInTurn(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNet(t, "a", "b")
		leader := nodes[0]
		sender := leader.dial()
		h := sender.half("T", 0, "", "x")
		_ = sender.Close()
		eventually(t, "the sender is gone", func() bool { return len(leader.groups.Producers("pg")) == 0 })
		all := map[*conn]int{leader.producer("1"): 1, leader.producer("2"): 1, nodes[1].producer("3"): 1}
		leader.checks(h, nil)
		leader.checks(h, nil)
		leader.checks(h, all)
	})
}

func TestNewLeaderWaitsForTheSender(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		sender := n.dial()
		h := sender.half("T", 0, "", "x")
		_ = sender.Close()
		eventually(t, "the sender is gone", func() bool { return len(n.groups.Producers("pg")) == 0 })
		n.clock.Add(int64(locatedTime))
		n.raft.Lead(2)
		stranger, _ := n.producer("1"), n.producer("2")
		n.checks(h, nil)
		want(t, stranger.answers(h, remoting.TransactionRollback), 1, clientcall.ErrNotSender.Error())
		n.clock.Add(int64(followTime))
		n.checks(h, nil)
		want(t, stranger.answers(h, remoting.TransactionRollback), 0)
	})
}

func TestAnswerToAnEarlierLeaderCannotRollBack(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		stranger, sender := n.producer("stranger"), n.producer("sender")
		yes, no := sender.half("T", 0, "", "yes"), sender.half("T", 0, "", "no")
		n.checks(yes, map[*conn]int{sender: 1})
		n.clock.Add(int64(locatedTime))
		n.raft.Lead(2)
		want(t, stranger.answers(yes, remoting.TransactionRollback), 1, clientcall.ErrNotSender.Error())
		want(t, sender.answers(no, remoting.TransactionRollback), 0)
		n.checks(yes, map[*conn]int{sender: 2, stranger: 0})
		want(t, sender.answers(yes, remoting.TransactionCommit), 0)
		if m := n.stored("T", 0, 0); string(m.Body) != "yes" || n.tables.OpenHalves(2) != 0 {
			t.Errorf("%q is delivered, and %d are open", m.Body, n.tables.OpenHalves(2))
		}
	})
}

// The checker has found nothing in its database, because the local transaction was still running.
func TestCommitAfterTheRollbackOfACheck(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelOutcomes}))
		c := n.producer("sender")
		h := c.half("T", 0, "", "slow")
		n.checks(h, map[*conn]int{c: 1})
		want(t, c.answers(h, remoting.TransactionRollback), 0)
		want(t, c.end(h, remoting.TransactionCommit), 0)
		if m := n.stored("T", 0, 0); string(m.Body) != "slow" {
			t.Errorf("%+v", m)
		}
	})
}

// Java's producer takes a received object for a half message if it has the properties of one.
func TestCommittedMessageThatIsSentOnIsNoTransaction(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	n.putTopic("U", 1)
	c := n.dial()
	want(t, c.end(c.half("T", 0, "", "x"), remoting.TransactionCommit), 0)
	received := string(n.stored("T", 0, 0).Properties)
	for _, group := range []string{"pg", "plain"} {
		want(t, c.send("U", 0, received, []byte(group), "sysFlag", "4", "producerGroup", group), 0)
	}
	m := n.stored("U", 0, 0)
	if _, half := record.Property(m.Properties, record.PropertyTransaction); half || m.SysFlag != 0 ||
		string(m.Body) != "plain" || n.store.MaxOffset(record.HalfTopic, 0) != 2 {
		t.Errorf("%+v", m)
	}
}

func (n *node) withWindow(topic string) {
	n.putTopic(topic, 1)
	must(n.tables.PutKV(command.KVPut{Namespace: metadata.AttributesNamespace, Key: topic, Value: "dedup.window=1m"}))
}

// The producer sends one unchanged message in each transaction, and does not wait for the answer to its commit.
func TestCommitIsNotOvertakenByTheNextHalfMessage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.withWindow("T")
		c := n.dial()
		for range 200 {
			commit := endFields(c.half("T", 0, "", "x"), remoting.TransactionCommit)
			must(c.SendOneWay(request(remoting.RequestEndTransaction, nil, commit...)))
		}
		if got := n.store.MaxOffset(record.HalfTopic, 0); got != 200 {
			t.Errorf("200 transactions have %d half messages", got)
		}
	})
}

func TestHalfMessageInAWindowIsAnsweredWithAnID(t *testing.T) {
	n := newNode(t)
	n.withWindow("T")
	n.putTopic("U", 1)
	for topic, id := range map[string]string{"T": "u", "U": ""} {
		resp := n.dial().send(topic, 0, "TRAN_MSG\x01true\x02PGROUP\x01pg\x02UNIQ_KEY\x01u", []byte("x"))
		if got := want(t, resp, 0).GetString("transactionId"); got != id {
			t.Errorf("a client of 4.9 gets the transaction id %q for topic %s", got, topic)
		}
	}
}

func TestForwardedSendAndItsRepeatAreStoredOnce(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	n.raft.Paused.Store(true)
	for _, mark := range []string{"raftmqForwarded", remoting.RepeatedField} {
		fields := sendFields("T", 0, "UNIQ_KEY\x01u", remoting.BornHostField, "10.0.0.7:4000", mark, "true")
		c := n.dial()
		must(c.SendOneWay(request(remoting.RequestSendMessage, []byte("x"), fields...)))
		c.asked(0) // the send has been read
	}
	if got := n.raft.Waiting(); got != 1 {
		t.Errorf("proposed %d times", got)
	}
	n.raft.Paused.Store(false)
}

// RocketMQ's proxy sends on several connections that ignore checks, and accepts checks on one other connection.
func TestChecksReachAProxyOnTheConnectionOfItsHeartbeats(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNet(t, "a", "b")
		leader := nodes[0]
		leader.grown()
		proxy, stranger := leader.producer("rmq-proxy-producer-client"), leader.producer("stranger")
		first, second := leader.dial(), leader.dial()
		yes, no := first.half("T", 0, "", "yes"), second.half("T", 0, "", "no")
		leader.checks(yes, map[*conn]int{proxy: 1, first: 0, second: 0, stranger: 0})
		want(t, second.answers(yes, remoting.TransactionCommit), 0)

		// The first proxy has lost the producer, and a second proxy on the same host has it.
		otherProxy := leader.producer("rmq-proxy-producer-client")
		leader.checks(no, nil)
		leader.checks(no, map[*conn]int{proxy: 2, otherProxy: 1, first: 0, second: 0, stranger: 1})
		want(t, first.answers(no, remoting.TransactionRollback), 0)
		if leader.tables.OpenHalves(2) != 0 || leader.store.MaxOffset("T", 0) != 1 {
			t.Errorf("%d are open and %d delivered", leader.tables.OpenHalves(2), leader.store.MaxOffset("T", 0))
		}
	})
}

func TestALateCommitOutlastsAFullDisk(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var full atomic.Bool
		n := newNode(t, func(o *nodeOptions) { o.config = func(c *testConfig) { c.PeersFull = full.Load } })
		n.putTopic("T", 1)
		must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelOutcomes}))
		c := n.producer("sender")
		h := c.half("T", 0, "", "slow")
		n.checks(h, map[*conn]int{c: 1})
		want(t, c.end(h, remoting.TransactionRollback, "fromTransactionCheck", "true"), 0)

		full.Store(true)
		oversized := c.end(h, remoting.TransactionCommit, "transactionId", strings.Repeat("x", 4<<10))
		want(t, oversized, remoting.ResponseServiceNotAvailable)
		full.Store(false)
		time.Sleep(5 * time.Second)
		if n.svc.Span("T", 0).End != 0 {
			t.Fatal("an oversized request was kept")
		}

		full.Store(true)
		want(t, c.end(h, remoting.TransactionCommit), remoting.ResponseServiceNotAvailable)
		full.Store(false)
		eventually(t, "the message is delivered", func() bool { return n.svc.Span("T", 0).End == 1 })
	})
}
