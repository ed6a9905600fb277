package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// popNode is a leader that has POP and a topic T.
func popNode(t *testing.T, queues int32, change ...func(*nodeOptions)) *node {
	n := newNode(t, change...)
	must(n.tables.RaiseLevel(command.Raise{Level: command.LevelPop}))
	n.putTopic("T", queues)
	return n
}

func popFields(more ...string) []string {
	return append([]string{"consumerGroup", "g", "topic", "T", "queueId", "-1", "maxMsgNums", "32",
		"invisibleTime", "600000", "pollTime", "0", "initMode", "0"}, more...)
}

// popped is the answer to a pop.
type popped struct {
	remoting.PopResponseHeader
	bodies string
}

// pop pops, and wants the header that clients decode whatever the code.
func (c *conn) pop(code int32, more ...string) (p popped) {
	c.t.Helper()
	resp := want(c.t, c.call(remoting.RequestPopMessage, nil, popFields(more...)...), code)
	if err := p.Decode(resp); err != nil {
		c.t.Fatal(err)
	}
	for _, m := range records(c.t, resp.Body) {
		p.bodies += string(m.Body)
	}
	return p
}

const patient = "50000" // a pollTime that no test waits for

// about sends an ack or a change for a message of a pop, with a handle as Java builds it.
func (c *conn) about(code int32, p popped, offset int, more ...string) *remoting.Command {
	c.t.Helper()
	handle := fmt.Sprintf("0 %d %d %d 0 b 0 %d", p.PopTime, p.InvisibleTime, p.ReviveQueueID, offset)
	return c.call(code, nil, append([]string{"consumerGroup", "g", "topic", "T", "queueId", "0", "extraInfo", handle,
		"offset", fmt.Sprint(offset)}, more...)...)
}

// sendLetters sends one message for each letter to queue 0, with that letter as its tag.
func (n *node) sendLetters(letters string) {
	c := n.dial()
	for _, letter := range letters {
		want(n.t, c.send("T", 0, "TAGS\x01"+string(letter), []byte{byte(letter)}), 0)
	}
	n.waitReadable("T", 0, n.store.MaxOffset("T", 0))
}

const ack, change = remoting.RequestAckMessage, remoting.RequestChangeMessageInvisibleTime

func TestPopAckAndRedelivery(t *testing.T) {
	n := popNode(t, 2)
	n.sendLetters("abc")
	c := n.dial()
	want(t, c.send("T", 1, "", []byte("d")), 0)
	n.waitReadable("T", 1, 1)
	first := c.pop(0, "queueId", "0", "maxMsgNums", "2")
	if first.bodies != "ab" || first.StartOffsets != "0 0 0" || first.Offsets != "0 0 0,1" || first.Rest != 1 {
		t.Fatalf("popped %+v", first)
	}
	second := c.pop(0)
	if lists := strings.Split(second.Offsets, ";"); len(lists) != 2 || !slices.Contains(lists, "0 1 0") {
		t.Fatalf("popped %+v", second)
	}
	want(t, c.about(ack, first, 0), 0, "")
	want(t, c.about(ack, first, 0), 0, "")
	want(t, c.about(ack, popped{}, 1), 0, remoting.RemarkStaleAck)
	want(t, c.about(change, first, 0, "invisibleTime", "0"), remoting.ResponseNoMessage)
	want(t, c.about(change, first, 1, "invisibleTime", "0"), 0)
	again := c.pop(0, "pollTime", patient)
	if again.bodies != "b" || again.Offsets != "1 0 0" {
		t.Fatalf("popped %+v", again)
	}
	want(t, c.about(ack, again, 0, "topic", "%RETRY%g_T"), 0, "")
	if left := n.tables.Pop.Entries(); left != 2 {
		t.Fatalf("%d messages are in flight", left)
	}
}

// The handle of a redelivery has an offset of the retry topic, which can be beyond the end of the message's own queue.
func TestRedeliveriesOutnumberTheMessagesOfTheirQueue(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("a")
	c := n.dial()
	want(t, c.about(change, c.pop(0), 0, "invisibleTime", "0"), 0)
	const last = 3
	for offset := range last {
		want(t, c.about(change, c.pop(0, "pollTime", patient), offset, "topic", "%RETRY%g_T", "invisibleTime", "0"), 0)
	}
	want(t, c.about(ack, c.pop(0, "pollTime", patient), last, "topic", "%RETRY%g_T"), 0, "")
	if left := n.tables.Pop.Entries(); left != 0 {
		t.Fatalf("%d messages are in flight", left)
	}
}

func TestPopRefusals(t *testing.T) {
	n := popNode(t, 2, func(o *nodeOptions) { o.settings.AutoCreateGroup = false })
	must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	c := n.dial()
	c.pop(remoting.ResponsePollingTimeout, "pollTime", "20")
	c.pop(29, "maxMsgNums", "33")
	c.pop(29, "invisibleTime", "9223372036854775807")
	c.pop(29, "queueId", "2")
	c.pop(17, "topic", "none")
	c.pop(26, "consumerGroup", "none")
	c.pop(16, "topic", "%RETRY%g")
	c.pop(23, "expType", "SQL92", "exp", "a >")
	c.pop(1, "pollTime", "soon")
	n.sendLetters("a")
	p := c.pop(0)
	want(t, c.about(ack, p, 1), 0)
	want(t, c.about(ack, p, 2), 208)
	want(t, c.about(ack, p, 0, "queueId", "2"), 13)
	want(t, c.about(ack, p, 0, "topic", "none"), 17)
	want(t, c.about(ack, p, 0, "extraInfo", "garbage"), 1)
	if err := p.Decode(want(t, c.about(change, p, 1, "invisibleTime", "5"), 208)); err != nil {
		t.Fatal(err)
	}
	for body, code := range map[string]int32{"": 208, `{"acks":[]}`: 208, "{": 1, `{"acks":[{"t":"T","r":"3"}]}`: 1,
		`{"acks":[{"c":"g","t":"none","r":"0","b":"AQ=="}]}`:                          0,
		`{"acks":[{"c":"g","t":"T","r":"0","b":"` + strings.Repeat("/", 200) + `"}]}`: 29} {
		want(t, c.call(remoting.RequestBatchAckMessage, []byte(body)), code)
	}
}

func TestPopBelowItsFeatureLevel(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	c := n.dial()
	resp := want(t, c.call(remoting.RequestPopMessage, nil, popFields()...), remoting.ResponseRequestCodeNotSupported)
	if !strings.Contains(resp.Remark, "raftmq cluster upgrade") {
		t.Errorf("the remark is %q", resp.Remark)
	}
	want(t, c.setMode("POP"), remoting.ResponseRequestCodeNotSupported)
	if got := c.assignment("BROADCASTING"); !strings.Contains(got, `"mode":"PULL"`) {
		t.Errorf("the assignment is %s", got)
	}
}

func TestPopWithAFilterAndABatchAck(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("abbabbabba")
	c := n.dial()
	p := c.pop(0, "exp", "a")
	if p.Offsets != "0 0 0,3,6,9" {
		t.Fatalf("popped %+v", p)
	}
	one := remoting.BatchAck{ConsumerGroup: "g", Topic: "T", Retry: "0", PopTime: p.PopTime, Bits: []byte{0b1001, 0b10}}
	body := (&remoting.BatchAcks{Acks: []remoting.BatchAck{one}}).Encode()
	want(t, c.call(remoting.RequestBatchAckMessage, body), 0, "")
	if _, held := n.tables.Pop.Entry(inflight.KeyOf("g", "T", 0), 6); !held || n.tables.Pop.Entries() != 1 {
		t.Fatalf("%d messages are in flight", n.tables.Pop.Entries())
	}
}

func TestOrderedPopCountsDeliveries(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("abcd")
	c := n.dial()
	p := c.pop(0, "order", "true", "maxMsgNums", "3", "attemptId", "x")
	c.pop(remoting.ResponsePollingTimeout, "order", "true", "attemptId", "y")
	if p = c.pop(0, "order", "true", "attemptId", "x"); p.bodies != "abc" || p.OrderCounts != "0 0 0" {
		t.Fatalf("the same attempt gets %+v", p)
	}
	want(t, c.about(ack, p, 0), 0, "")
	want(t, c.about(ack, p, 2), 0, "")
	want(t, c.about(change, p, 1, "invisibleTime", "1"), 0)
	p = c.pop(0, "order", "true", "pollTime", patient)
	if p.bodies != "bcd" || p.OrderCounts != "0 qo0%1 1;0 qo0%2 1;0 0 0" || p.ReviveQueueID != 999 {
		t.Fatalf("popped %+v", p)
	}
}

func TestAPoppedMessageBecomesADeadLetter(t *testing.T) {
	for _, group := range []string{"g", strings.Repeat("g", 120)} { // the second has no retry topic
		n := popNode(t, 1)
		g := command.DefaultGroup(group)
		g.RetryMaxTimes = 3
		must(n.tables.PutGroup(command.GroupPut{Group: g}))
		n.sendLetters("a")
		c := n.dial()
		for times := range int32(3) {
			fields := popFields("consumerGroup", group, "invisibleTime", "1", "pollTime", patient)
			got := records(t, want(t, c.call(remoting.RequestPopMessage, nil, fields...), 0).Body)
			if got[0].ReconsumeTimes != times {
				t.Fatalf("delivery %d is %+v", times+1, got[0])
			}
		}
		n.waitReadable("%DLQ%"+group, 0, 1)
		c.pop(remoting.ResponsePollingTimeout, "consumerGroup", group)
	}
}

// Java's consumer acknowledges a message unseen whose number of retries is above its own limit.
func TestAJavaConsumerGetsNoRetryAboveItsOwnLimit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		n.sendLetters("a")
		follower := followerOf(t, n)
		follower.raft.Follow(1, testOther)
		c := follower.dial()
		var asked atomic.Int32
		c.OnRequest(func(cmd *remoting.Command) *remoting.Command {
			if cmd.Code != remoting.RequestGetConsumerRunningInfo || asked.Add(1) == 1 {
				return &remoting.Command{Code: remoting.ResponseSystemError} // it is asked again later
			}
			return &remoting.Command{Body: []byte(`{"mqTable":{},"properties":{"maxReconsumeTimes":"1"}}`)}
		})
		must(follower.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
		c.beat("me@1", "g", "T")
		for times := range int32(2) {
			cmd := request(remoting.RequestPopMessage, nil, popFields("invisibleTime", "1", "pollTime", patient)...)
			cmd.Language = remoting.LanguageJava
			resp, err := c.Invoke(t.Context(), cmd)
			must(err)
			follower.clock.Add(int64(61 * time.Second))
			if got := records(t, want(t, resp, 0).Body); got[0].ReconsumeTimes != times {
				t.Fatalf("delivery %d is %+v", times+1, got[0])
			}
		}
		n.waitReadable("%DLQ%g", 0, 1)
	})
}

func TestAnotherGroupPopsARetryTopicByItsName(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("a")
	c := n.dial()
	c.pop(0, "invisibleTime", "1")
	n.waitReadable("%RETRY%g_T", 0, 1)
	for range 2 { // the second time it is the watcher's own retry
		p := c.pop(0, "consumerGroup", "watcher", "topic", "%RETRY%g_T", "invisibleTime", "1", "pollTime", patient)
		if p.bodies != "a" {
			t.Fatalf("the watcher gets %q", p.bodies)
		}
	}
	retry := n.stored("%RETRY%watcher_%RETRY%g_T", 0, 0)
	if first := auth.PlaceOf(record.Append(nil, &retry)).Origin; string(first) != "T" {
		t.Errorf("the watcher's retry needs the permission for the topic %q", first)
	}
	c.pop(16, "topic", "%RETRY%g_T")
}

func TestPeekAndNotificationTakeNothing(t *testing.T) {
	n := popNode(t, 1)
	c := n.dial()
	want(t, c.call(remoting.RequestPeekMessage, nil, popFields()...), remoting.ResponsePullNotFound)
	notified := c.start(remoting.RequestNotification, popFields("pollTime", patient)...)
	eventually(t, "a waiter", func() bool {
		return c.call(remoting.RequestPollingInfo, nil, popFields()...).GetString("pollingNum") == "1"
	})
	n.sendLetters("a")
	if resp := <-notified; resp.GetString("hasMsg") != "true" {
		t.Fatalf("notified %+v", resp)
	}
	if len(records(t, want(t, c.call(remoting.RequestPeekMessage, nil, popFields()...), 0).Body)) != 1 {
		t.Fatal("the peek shows nothing")
	}
	c.pop(0)
}

// start sends a request and does not wait. The answer is nil after an error.
func (c *conn) start(code int32, fields ...string) <-chan *remoting.Command {
	out := make(chan *remoting.Command, 1)
	go func() {
		resp, _ := c.Invoke(context.Background(), request(code, nil, fields...))
		out <- resp
	}()
	return out
}

func TestAPopThatWaitsFollowsTheLeadership(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		next := popNode(t, 1)
		to := next.dial().Client
		old := popNode(t, 1, func(o *nodeOptions) { o.config = func(c *testConfig) { c.Forward = to.Invoke } })
		c := old.dial()
		answer := c.start(remoting.RequestPopMessage, popFields("pollTime", patient)...)
		eventually(t, "a waiter", func() bool { return old.svc.Pop.WaitingReceives("g", "T", -1) == 1 })
		old.raft.Follow(2, "")
		old.raft.Follow(2, "n2")
		eventually(t, "a waiter at the next leader",
			func() bool { return next.svc.Pop.WaitingReceives("g", "T", -1) == 1 })
		next.sendLetters("a")
		var p popped
		if err := p.Decode(want(t, <-answer, 0)); err != nil {
			t.Fatal(err)
		}
		want(t, c.about(ack, p, 0), 0, "")
		if n := next.tables.Pop.Entries(); n != 0 {
			t.Fatalf("%d messages are in flight", n)
		}
	})
}

func TestAnAckWhoseEntryIsLostIsRepeated(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		n.sendLetters("a")
		c := n.dial()
		p := c.pop(0)
		n.raft.Lose.Store(errPointer(raftnode.ErrLeadershipLost))
		want(t, c.about(ack, p, 0), 0, "")
		if left := n.tables.Pop.Entries(); left != 0 {
			t.Fatalf("%d messages are in flight", left)
		}
	})
}

func TestAChangeWhoseAnswerIsLostKeepsItsHandle(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		follower := followerOf(t, n)
		follower.raft.Follow(1, testOther)
		for offset, c := range []*conn{n.dial(), follower.dial()} {
			n.sendLetters("a")
			old := c.pop(0)
			n.raft.Doubt.Store(errPointer(raftnode.ErrLeadershipLost))
			var next popped
			resp := want(t, c.about(change, old, offset, "invisibleTime", "900000"), 0)
			if err := next.Decode(resp); err != nil {
				t.Fatal(err)
			}
			want(t, c.about(change, old, offset, "invisibleTime", "0"), remoting.ResponseNoMessage)
			want(t, c.about(ack, next, offset), 0, "")
			if left := n.tables.Pop.Entries(); left != 0 {
				t.Fatalf("%d messages are in flight", left)
			}
		}
	})
}

func TestASuspendedMessageKeepsItsAttempt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		must(n.tables.RaiseLevel(command.Raise{Level: command.LevelAccounted}))
		follower := followerOf(t, n)
		follower.raft.Follow(1, testOther)
		n.sendLetters("a")
		c := follower.dial()
		want(t, c.about(change, c.pop(0), 0, "invisibleTime", "0", "suspend", "true"), 0)
		again := want(t, c.call(remoting.RequestPopMessage, nil, popFields("pollTime", patient)...), 0)
		if m := records(t, again.Body)[0]; m.ReconsumeTimes != 0 {
			t.Errorf("it comes again as retry %d", m.ReconsumeTimes)
		}
	})
}

func TestAPopEndsWithItsConnection(t *testing.T) {
	n := popNode(t, 1)
	c := n.dial()
	c.start(remoting.RequestPopMessage, popFields("pollTime", patient)...)
	eventually(t, "a waiter", func() bool { return n.svc.Pop.WaitingReceives("g", "T", -1) == 1 })
	_ = c.Close()
	eventually(t, "its end", func() bool { return n.broker.pops.Load() == 0 })
	n.sendLetters("a")
	n.dial().pop(0)
}

func (c *conn) setMode(mode string) *remoting.Command {
	body := `{"topic":"T","consumerGroup":"g","mode":"` + mode + `","popShareQueueNum":8}`
	return c.call(remoting.RequestSetMessageRequestMode, []byte(body))
}

func (c *conn) assignment(model string) string {
	body, _ := json.Marshal(remoting.AssignmentQuery{Topic: "T", ConsumerGroup: "g", MessageModel: model})
	return string(want(c.t, c.call(remoting.RequestQueryAssignment, body), 0).Body)
}

func TestModesDecideAssignments(t *testing.T) {
	n := popNode(t, 4)
	c := n.dial()
	if got := c.assignment("CLUSTERING"); got != "{}" {
		t.Errorf("a client that is no member gets %s", got)
	}
	want(t, c.setMode("PUSH"), 29)
	want(t, c.setMode("POP"), 0)
	n.raft.Follow(2, "")
	all := fmt.Sprintf(`{"messageQueueAssignments":[{"messageQueue":{"brokerName":%q,"queueId":-1,"topic":"T"},`+
		`"mode":"POP"}]}`, n.svc.BrokerName)
	if got := c.assignment("CLUSTERING"); got != all {
		t.Errorf("during an election the assignment is %s", got)
	}
	n.raft.Lead(3)
	modes := `{"messageRequestModeMap":{"T":{"g":{"consumerGroup":"g","mode":"POP","popShareQueueNum":8,"topic":"T"}}}}`
	if got := string(c.call(remoting.RequestGetAllMessageRequestMode, nil).Body); got != modes {
		t.Errorf("the modes are %s", got)
	}
}

// TestModeNeedsATopicOfTheCluster: mqadmin tells every broker group, also those without a share.
func TestModeNeedsATopicOfTheCluster(t *testing.T) {
	n := popNode(t, 1)
	n.addBrokerGroups("elsewhere")
	c := n.dial()
	for topic, code := range map[string]int32{
		"elsewhere": remoting.ResponseSuccess,
		"typo":      remoting.ResponseTopicNotExist,
		"%RETRY%g":  remoting.ResponseNoPermission,
	} {
		body := `{"topic":"` + topic + `","consumerGroup":"g","mode":"POP"}`
		want(t, c.call(remoting.RequestSetMessageRequestMode, []byte(body)), code)
		if _, stored := n.tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: "g"}); stored != (code == 0) {
			t.Errorf("the mode for %s is stored: %v", topic, stored)
		}
	}
}

func TestAssign(t *testing.T) {
	members := []string{"a", "b", "c", "d"}
	for _, c := range []struct {
		strategy string
		pop      bool
		share    int32
		queues   int32
		want     string
	}{
		{"AVG", false, 0, 6, "[0 1][2 3][4][5]"},
		{"AVG", false, 0, 2, "[0][1][][]"},
		{"AVG_BY_CIRCLE", false, 0, 6, "[0 4][1 5][2][3]"},
		{"AVG", true, 1, 6, "[0 1 2 3][2 3 4][4 5][0 1 5]"},
		{"AVG", true, 1, 3, "[0][1][2][0]"},
		{"AVG", true, 3, 6, "[-1][-1][-1][-1]"},
	} {
		got := ""
		for _, id := range members {
			q := &remoting.AssignmentQuery{ClientID: id, Strategy: c.strategy}
			got += fmt.Sprint(assign(q, inflight.Mode{Pop: c.pop, Share: c.share}, c.queues, members))
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
	unknown := &remoting.AssignmentQuery{ClientID: "a", Strategy: "HASH"}
	if ids := assign(unknown, inflight.Mode{}, 4, members); ids != nil {
		t.Errorf("an unknown strategy gives %v", ids)
	}
}

func TestToolsSeeTheLagOfAGroupThatPops(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("abcde")
	c := n.dial()
	n.popsOnline(c)
	p := c.pop(0, "maxMsgNums", "4")
	want(t, c.about(ack, p, 1), 0, "")
	want(t, c.about(change, p, 2, "invisibleTime", "0"), 0)
	n.waitReadable("%RETRY%g_T", 0, 1)
	stats := string(c.callAs(remoting.Version5_0_0, remoting.RequestGetConsumeStats, nil, "consumerGroup", "g").Body)
	origin := regexp.MustCompile(`"brokerOffset":5,"consumerOffset":2,"lastTimestamp":\d+,"pullOffset":4`)
	if !origin.MatchString(stats) ||
		!strings.Contains(stats, `"%RETRY%g_T"}:{"brokerOffset":1,"consumerOffset":0`) {
		t.Errorf("mqadmin sees %s", stats)
	}
	page, err := n.actions.ListGroups(t.Context(), api.ListRequest{})
	if g := page.Groups[0]; err != nil || g.Lag != 4 || g.InFlight != 2 || g.Retries != 1 ||
		g.Topics != 1 {
		t.Errorf("the list has %+v, error %v", g, err)
	}
}

// popsOnline makes a connection a member of group g, which pops T.
func (n *node) popsOnline(c *conn) {
	want(n.t, c.setMode("POP"), 0)
	beat := remoting.HeartbeatData{ClientID: "c", ConsumerDataSet: []remoting.ConsumerData{{
		GroupName:           "g",
		ConsumeType:         remoting.ConsumePassively,
		SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "T", SubString: "*"}},
	}}}
	want(n.t, c.call(remoting.RequestHeartBeat, beat.Encode()), 0)
}

func TestAResetTakesEffectWhileConsumersPop(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("abc")
	c := n.dial()
	n.popsOnline(c)
	before := c.pop(0)
	reset := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{0: 2}}
	_, err := n.actions.ResetOffsets(t.Context(), reset)
	must(err)
	want(t, c.about(ack, before, 2), 0, remoting.RemarkStaleAck)
	if p := c.pop(0); p.bodies != "c" {
		t.Fatalf("popped %+v", p)
	}
	want(t, c.call(remoting.RequestInvokeBrokerToResetOffset, nil, "group", "g", "topic", "T", "timestamp", "0",
		"isForce", "true"), 0)
	if p := c.pop(0); p.bodies != "abc" {
		t.Fatalf("popped %+v", p)
	}
}

func TestPopNeedsTheTopicAndTheGroup(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1, func(o *nodeOptions) { o.access = true })
		for _, name := range []string{"worker", "stranger"} {
			n.putUser(name)
			n.grant(name, "Topic:T", command.DecisionAllow, "Pub", "Sub")
		}
		n.grant("worker", "Group:g", command.DecisionAllow, "Sub")
		worker, stranger := n.dialAs("worker"), n.dialAs("stranger")
		want(t, worker.send("T", 0, "", []byte("a")), 0)
		p := worker.pop(0, "pollTime", patient)
		want(t, stranger.call(remoting.RequestPopMessage, nil, popFields()...), remoting.ResponseNoPermission)
		want(t, stranger.about(ack, p, 0), remoting.ResponseNoPermission)
		want(t, worker.setMode("POP"), remoting.ResponseNoPermission)

		// A consumer that has changed to pulling reads the retry topic of POP by its name.
		want(t, worker.about(change, p, 0, "invisibleTime", "0"), 0)
		n.waitReadable("%RETRY%g_T", 0, 1)
		retries := pullFields("g", "%RETRY%g_T", 0, 0, flagCarried, 0)
		want(t, worker.call(remoting.RequestPullMessage, nil, retries...), 0)
		n.grant("stranger", "Group:h", command.DecisionAllow, "Sub")
		want(t, stranger.call(remoting.RequestPullMessage, nil, append(retries, "consumerGroup", "h")...),
			remoting.ResponseNoPermission)
		want(t, worker.about(ack, worker.pop(0), 0, "topic", "%RETRY%g_T"), 0, "")

		waiting := worker.start(remoting.RequestPopMessage, popFields("pollTime", patient)...)
		eventually(t, "a waiter", func() bool { return n.svc.Pop.WaitingReceives("g", "T", -1) == 1 })
		n.grant("worker", "Group:g", command.DecisionDeny, "Sub")
		want(t, <-waiting, remoting.ResponseNoPermission)
	})
}

func TestPopRequestsThatAreTooLargeAreRefused(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("a")
	c := n.dial()
	c.pop(29, "padding", strings.Repeat("x", maxPopHeader))
	p := c.pop(0, "padding", strings.Repeat("x", maxPopHeader/2))
	want(t, c.about(ack, p, 0, "consumerGroup", strings.Repeat("g", maxPopHeader)), 29)
	spaces := strings.Repeat(" ", maxPopBody)
	many := `{"acks":[` + strings.Repeat(`{"t":"T","r":"0"},`, 1024) + `{"t":"T","r":"0"}]}`
	want(t, c.call(remoting.RequestBatchAckMessage, []byte(many)), 29)
	want(t, c.call(remoting.RequestBatchAckMessage, []byte(`{"acks":[]}`+spaces)), 29)
	want(t, c.call(remoting.RequestQueryAssignment, []byte(`{}`+spaces)), 29)
}

func TestAWaitingPopDoesNotKeepItsBody(t *testing.T) {
	const pops, size = 32, 4 << 20
	n := popNode(t, 1)
	c, body := n.dial(), make([]byte, size)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for i := range pops {
		go func() {
			_, _ = c.Invoke(t.Context(), request(remoting.RequestPopMessage, body, popFields("pollTime", patient)...))
		}()
		eventually(t, "a waiter", func() bool { return n.svc.Pop.WaitingReceives("g", "T", -1) == i+1 })
	}
	eventually(t, "the bodies to be freed", func() bool {
		return heap()-before < pops*size/2 && n.svc.Pop.WaitingReceives("g", "T", -1) == pops
	})
}

func TestAPopGetsItsResentDeadLettersButNoRetriesOfAnotherGroup(t *testing.T) {
	n := popNode(t, 1)
	g := command.DefaultGroup("g")
	g.RetryMaxTimes = 1
	must(n.tables.PutGroup(command.GroupPut{Group: g}))
	n.sendLetters("a")
	c := n.dial()
	c.pop(0, "invisibleTime", "1")
	n.waitReadable("%DLQ%g", 0, 1)
	if _, err := n.resend(1, 1); err != nil {
		t.Fatal(err)
	}
	if got := c.pop(0, "pollTime", patient); got.bodies != "a" {
		t.Fatalf("popped %+v", got)
	}
	want(t, c.send("%RETRY%g_T", 0, "RETRY_TOPIC\x01T", []byte("b")), 0)
	n.waitReadable("%RETRY%g_T", 0, 2)
	c.pop(remoting.ResponsePollingTimeout)
}

func TestAfterAChangeToPullingAllRetriesArePulled(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		n.sendLetters("ab")
		c := n.dial()
		p := c.pop(0)
		want(t, c.about(change, p, 0, "invisibleTime", "0"), 0)
		n.waitReadable("%RETRY%g_T", 0, 1)
		want(t, c.setMode("PULL"), 0)
		n.svc.PrepareGroup("g", false)
		n.raft.Clock.Add(int64(31 * time.Second))
		for _, topic := range []string{"T", "%RETRY%g"} {
			n.svc.Offsets.Commit([]byte("g"), []byte(topic), 0, n.svc.Span(topic, 0).End, nil)
		}
		n.waitReadable("%RETRY%g", 0, 1)
		want(t, c.about(change, p, 1, "invisibleTime", "0"), 0)
		n.waitReadable("%RETRY%g", 0, 2)
		resp := want(t, c.call(remoting.RequestPullMessage, nil, pullFields("g", "%RETRY%g", 0, 0, flagCarried, 0)...),
			0)
		if got := records(t, resp.Body); len(got) != 2 || string(got[0].Body)+string(got[1].Body) != "ab" ||
			got[0].ReconsumeTimes != 1 || got[1].ReconsumeTimes != 1 {
			t.Fatalf("pulled %+v", got)
		}
	})
}

func TestAGroupThatPullsGetsNoRetriesOfAGroupThatPops(t *testing.T) {
	const shared = "%RETRY%g_T"
	n := popNode(t, 1)
	n.sendLetters("a")
	c := n.dial()
	want(t, c.about(change, c.pop(0), 0, "invisibleTime", "0"), 0)
	n.waitReadable(shared, 0, 1)
	want(t, c.send(shared, 0, "RETRY_TOPIC\x01T", []byte("own")), 0)
	n.waitReadable(shared, 0, 2)
	resp := want(t, c.call(remoting.RequestPullMessage, nil, pullFields("g_T", shared, 0, 0, flagCarried, 0)...), 0)
	if got := records(t, resp.Body); len(got) != 1 || string(got[0].Body) != "own" {
		t.Fatalf("pulled %+v", got)
	}
	if got := c.pop(0, "pollTime", patient); got.bodies != "a" {
		t.Fatalf("popped %+v", got)
	}
}

func TestAHandleOfAnotherBrokerGroupIsRefused(t *testing.T) {
	n := popNode(t, 1)
	n.sendLetters("a")
	c := n.dial()
	p, h := c.pop(0), c.half("T", 0, "", "open")
	must(n.tables.RaiseLevel(command.Raise{Level: command.LevelBrokerGroups}))
	own := n.broker.svc.BrokerName
	for _, name := range []string{own, "b"} {
		must(n.broker.svc.Commit(t.Context(), command.BrokerGroup{Name: name, ID: name}))
	}
	acks := []remoting.BatchAck{{ConsumerGroup: "g", Topic: "T", Retry: "0", PopTime: p.PopTime, Bits: []byte{1}}}
	batch := func(name string) *remoting.Command {
		return c.call(remoting.RequestBatchAckMessage, (&remoting.BatchAcks{BrokerName: name, Acks: acks}).Encode())
	}
	for _, resp := range []*remoting.Command{
		c.about(ack, p, 0), c.about(change, p, 0, "invisibleTime", "0"), batch("b"),
		c.end(h, remoting.TransactionCommit, "bname", "b"), c.end(h, remoting.TransactionCommit, "bname", "b-standby"),
	} {
		if resp.Code != remoting.ResponseNoMessage || !strings.Contains(resp.Remark, "belongs to broker group b,") {
			t.Errorf("%d %s", resp.Code, resp.Remark)
		}
	}
	if n.tables.Pop.Entries() != 1 || n.tables.HalfEnded(h.queueOffset) {
		t.Fatal("a refused request has had an effect")
	}
	want(t, batch(own), 0)
	want(t, c.end(h, remoting.TransactionCommit, "bname", own+"-standby"), 0)
	if n.tables.Pop.Entries() != 0 || !n.tables.HalfEnded(h.queueOffset) {
		t.Error("a request with the group's own name has had no effect")
	}
}
