package processtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sharesIn returns the broker names of a node's route for a topic. Each must have queues and a broker id 0.
func sharesIn(n *groupNode, topic string) string {
	route, answer := n.route(topic)
	if answer.Code != remoting.ResponseSuccess {
		return fmt.Sprint("answer ", answer.Code)
	}
	var names []string
	for i, b := range route.BrokerDatas {
		if b.BrokerAddrs[0] == "" || route.QueueDatas[i].BrokerName != b.BrokerName {
			return fmt.Sprintf("malformed: %+v", route)
		}
		names = append(names, b.BrokerName)
	}
	return strings.Join(names, ",")
}

func (c *groupsCluster) awaitShares(n *groupNode, topic, want string) {
	c.t.Helper()
	c.await(func() string {
		if got := sharesIn(n, topic); got != want {
			return fmt.Sprintf("%s has %q in the route of %s, want %q", n.id, got, topic, want)
		}
		return ""
	})
}

// TestBrokerGroupsLife takes a cluster from one group to two, through the loss of each, and back to health.
func TestBrokerGroupsLife(t *testing.T) {
	t.Parallel()
	c := startGroups(t, []int{1})
	a := c.nodes[0]
	c.putShare("a", "old", 4)
	mustRunRaftmq(t, "", "group", "set", "slow", "--retry-max-times=3", c.at("a"))
	var topics remoting.TopicList
	if err := json.Unmarshal(a.ask(remoting.RequestGetAllTopicListFromNameServer, nil).Body, &topics); err != nil ||
		len(topics.TopicList) < 9 {
		t.Fatal(topics, err)
	}
	before := map[string][]byte{}
	for _, topic := range topics.TopicList {
		_, answer := a.route(topic)
		before[topic] = answer.Body
	}

	b := c.launch("b", 1)[0]
	c.awaitGroup("b")
	for topic, want := range before { // Adding-Moves-Nothing
		for _, n := range c.nodes {
			if _, got := n.route(topic); len(want) == 0 || !bytes.Equal(got.Body, want) {
				t.Errorf("the route of %s at %s:\n%s\nwas\n%s", topic, n.id, got.Body, want)
			}
		}
	}
	if got := b.ask(remoting.RequestGetAllSubscriptionGroupConfig, nil).Body; !bytes.Contains(got,
		[]byte(`"retryMaxTimes":3`)) {
		t.Errorf("the new group lacks the consumer groups' settings: %s", got)
	}

	tools := client.NewCluster([]string{a.addr()})
	defer tools.Close()
	if names, err := tools.BrokerNames(t.Context()); !slices.Equal(names, []string{"a", "b"}) {
		t.Errorf("commands see the groups %v: %v", names, err)
	}

	c.putShare("b", "new", 2)
	c.putShare("b", "both", 2)
	c.putShare("a", "both", 2)
	for _, n := range c.nodes {
		c.awaitShares(n, "new", "b")
		c.awaitShares(n, "both", "a,b")
	}
	mustRunRaftmq(t, "one\n", "produce", "--topic=new", c.at("a"))

	// Only the home group creates a topic on first use, and only one that no other group has.
	send := func(n *groupNode, topic string) int32 {
		return n.ask(remoting.RequestSendMessage, []byte("x"), "producerGroup", "p", "topic", topic, "defaultTopic",
			"TBW102", "defaultTopicQueueNums", "1", "queueId", "0", "sysFlag", "0", "bornTimestamp", "1", "flag", "0").Code
	}
	if got := []int32{send(a, "new"), send(b, "first"), send(a, "first")}; !slices.Equal(got,
		[]int32{remoting.ResponseTopicNotExist, remoting.ResponseTopicNotExist, remoting.ResponseSuccess}) {
		t.Errorf("sends that would create a topic: %v", got)
	}

	// Any node takes a change of the name server's keys, and both groups then have it.
	if got := b.ask(remoting.RequestPutKVConfig, nil, "namespace", "n", "key", "k", "value", "v"); got.Code != 0 {
		t.Fatal(got.Remark)
	}
	for _, n := range c.nodes {
		c.await(func() string {
			if got := n.ask(remoting.RequestGetKVConfig, nil, "namespace", "n", "key",
				"k"); got.GetString("value") != "v" {
				return n.id + " lacks the key: " + got.Remark
			}
			return ""
		})
	}

	if ahead, _ := a.route("%RETRY%g"); len(ahead.QueueDatas) != 2 ||
		ahead.QueueDatas[0].Perm|ahead.QueueDatas[1].Perm != 4 {
		t.Errorf("the route of a retry topic that does not exist yet: %+v", ahead)
	}
	// A heartbeat reaches both groups, and creates the retry topic only where the consumer reads.
	for _, n := range c.nodes {
		if got := n.ask(remoting.RequestHeartBeat, []byte(`{"clientID":"c","consumerDataSet":[{"groupName":"g",`+
			`"consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING","subscriptionDataSet":[{"topic":"new",`+
			`"subString":"*"},{"topic":"%RETRY%g","subString":"*"}]}]}`)); got.Code != 0 {
			t.Fatal(got.Remark)
		}
	}
	c.putShare("a", "later", 1) // It is applied after whatever the heartbeat has proposed.
	c.awaitShares(a, "%RETRY%g", "b")

	c.putShare("a", "keyed", 1, "attributes", "+message.type=FIFO")
	c.putShare("b", "keyed", 1, "attributes", "+message.type=FIFO")
	c.awaitShares(b, "keyed", "a,b")

	// The home group is down, and the other one restarts meanwhile (Groups-Fail-Alone, Whole-List).
	a.kill()
	b.kill()
	b.start(t)
	c.awaitShares(b, "keyed", "a,b")
	c.awaitShares(b, "old", "a")
	c.awaitShares(b, "unknown", fmt.Sprint("answer ", remoting.ResponseTopicNotExist))
	c.putShare("b", "meanwhile", 1)
	mustRunRaftmq(t, "two\n", "produce", "--topic=new", c.at("b"))
	got := strings.Fields(mustRunRaftmq(t, "", "consume", "--topic=new", "--group=h", "--max=2", c.at("b")))
	if slices.Sort(got); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("consumed %q", got)
	}
	if got := b.ask(remoting.RequestDeleteTopicInBroker, nil, "topic", "both"); got.Code != 0 {
		t.Fatal(got.Remark)
	}

	a.start(t)
	c.awaitShares(a, "meanwhile", "b")
	c.awaitShares(a, "both", "a")
}

// TestNewLeaderOfAnotherGroup: the routes of one group follow an election in the other, and so do the copies.
func TestNewLeaderOfAnotherGroup(t *testing.T) {
	t.Parallel()
	c := startGroups(t, []int{1, 3})
	c.leader("b").kill()
	c.awaitGroup("b")
	c.putShare("b", "of-b", 1)
	c.putShare("a", "of-a", 1)
	c.awaitShares(c.leader("a"), "of-b", "b")
	c.awaitShares(c.leader("b"), "of-a", "a")
}

// TestGroupsFindEachOtherAgain: the further group starts while the home group is down, whose join list names only
// itself.
func TestGroupsFindEachOtherAgain(t *testing.T) {
	t.Parallel()
	c := startGroups(t, []int{1, 2})
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.group("b") {
		n.start(t)
	}
	c.putShare("b", "meanwhile", 1)
	c.nodes[0].start(t)
	c.awaitShares(c.nodes[0], "meanwhile", "b")
}

// TestBrokerGroupIsRefused: a group that may not join ends with the reason, and the cluster does not list it.
func TestBrokerGroupIsRefused(t *testing.T) {
	t.Parallel()
	c := startGroups(t, []int{1, 1})
	c.putShare("a", "orders", 1)
	b := c.group("b")[0]
	b.kill()

	for i, test := range []struct{ want, flag string }{
		{"all broker groups need the same", "--message-delay-level=1s 2s"},
		{"node ids are unique in a cluster", "--node-id=a1"},
		{"its home group is a, and this node has --home-group x", "--home-group=x"},
		{"topic orders exists", "--broker-name=orders"},
		{"needs --home-group", "--home-group="},
	} {
		n := c.launch(fmt.Sprint("c", i), 1, test.flag, fmt.Sprintf("--join=127.0.0.1:%d", c.nodes[0].port+2))[0]
		if status := n.exit(); status != 1 || !strings.Contains(lastLine(n.stderr.String()), test.want) {
			t.Errorf("%s: status %d\n%s", test.flag, status, n.stderr.String())
		}
	}
	b.server = startServer(t, append(b.args, "--home-group=", "--bootstrap-expect=0")...)
	if status := b.exit(); status != 1 || !strings.Contains(lastLine(b.stderr.String()), "--home-group a") {
		t.Errorf("a folder of a further group without the flag: status %d\n%s", status, b.stderr.String())
	}
	if got := c.nodes[0].ask(remoting.RequestGetBrokerClusterInfo, nil).Body; !bytes.Contains(got,
		[]byte(`["a","b"]`)) {
		t.Errorf("the cluster table: %s", got)
	}
}
