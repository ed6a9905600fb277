package processtest

import (
	"fmt"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TestConsumerGroupsBeginInAllShares checks Accounted-For for consumer groups that begin with a spread topic while
// broker group b is down: what b stores afterwards is theirs, and what it had before is not.
func TestConsumerGroupsBeginInAllShares(t *testing.T) {
	c := startShares(t, 2)
	a, b := c.group("a")[0], c.group("b")[0]
	c.does("topic create T --on all --queues 1")
	c.send("b", "T", "", codeOK)
	c.does("topic purge T") // A new group begins at the end of a queue that is not whole.
	c.send("b", "T", "", codeOK)
	c.pass(time.Minute)
	b.kill()

	c.send("a", "T", "", codeOK)
	c.begins("a", "puller", "T", 0)
	c.begins("a", "silent", "T", 0)
	if m, code := dialGRPC(t, a, "first", client.Credentials{}).receive("popper", "T"); string(m.GetBody()) != "in a" {
		t.Fatal(m, code)
	}
	b.start(t)
	c.awaitGroup("b")
	c.send("b", "T", "", codeOK) // at the offset 2
	c.pass(time.Minute)
	c.does("topic create heard --on a") // b has then copied all that a knows.
	c.routeIs("heard", "a=6")

	c.wouldBegin("b", "puller", "2")
	if got := c.askedOffset("b", "silent"); got != "1" {
		t.Errorf("a consumer that has not said where it wants to begin gets the offset %q, want the first", got)
	}
	if m, code := dialGRPC(t, a, "second", client.Credentials{}).receive("popper", "T"); m == nil ||
		m.SystemProperties.GetQueueOffset() != 2 {
		t.Errorf("the group that pops has received %v (%v), want the offset 2 of b", m, code)
	}
	c.wouldBegin("b", "new", "")

	// b cannot know who has begun while it does not hear from a, nor after a restart since when that is so.
	b.kill()
	c.begins("a", "unheard", "T", 0)
	a.kill()
	b.start(t)
	c.send("b", "T", "", codeOK)
	c.wouldBegin("b", "unheard", "1")
}

// TestOfflineConsumerGroupGetsShareOfMqadmin: a share that mqadmin adds has no first offsets.
func TestOfflineConsumerGroupGetsShareOfMqadmin(t *testing.T) {
	c := startShares(t, 2)
	c.does("topic create T --on a --queues 1")
	c.begins("a", "offline", "T", 0)
	c.putShare("b", "T", 1)
	c.routeIs("T", "a=6 b=6")
	c.send("b", "T", "", codeOK)
	c.does("topic purge T")
	c.send("b", "T", "", codeOK)
	c.pass(time.Minute)
	c.does("topic create heard --on a")
	c.routeIs("heard", "a=6")
	c.wouldBegin("b", "offline", "1")
}

// TestStartOutlivesALostBrokerGroup: a consumer group has begun only in b, which is lost and struck. What the other
// share has stored since then stays its own, in the home group and in a further one.
func TestStartOutlivesALostBrokerGroup(t *testing.T) {
	for _, other := range []string{"a", "c"} {
		t.Run(other, func(t *testing.T) {
			c := startShares(t, 3)
			c.does("topic create T --queues 1 --on b," + other)
			c.send(other, "T", "", codeOK)
			c.does("topic purge T") // A new group begins at the end of a queue that is not whole.
			c.begins("b", "early", "T", 0)
			c.does("topic create heard --on b")
			c.routeIs("heard", "b=6")
			c.send(other, "T", "", codeOK)
			c.pass(time.Minute)

			c.group("b")[0].kill()
			c.nodes = append(c.group("a"), c.group("c")...)
			c.does("cluster retire b --force", "is retired")
			c.routeIs("T", other+"=6")
			c.wouldBegin(other, "new", "")
			c.wouldBegin(other, "early", "1")
		})
	}
}

// askedOffset returns what a broker group answers to a consumer that starts in queue 0 of T, or "" for no offset.
func (c *sharesCluster) askedOffset(brokerGroup, group string) string {
	return c.leader(brokerGroup).ask(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", group, "topic", "T",
		"queueId", "0").GetString("offset")
}

// wouldBegin waits until askedOffset is as wanted for a consumer that wants to begin at the end.
func (c *sharesCluster) wouldBegin(brokerGroup, group, want string) {
	c.t.Helper()
	defer c.beats(brokerGroup, "of-"+group, remoting.ConsumerData{
		GroupName:           group,
		MessageModel:        "CLUSTERING",
		ConsumeFromWhere:    remoting.ConsumeFromLastOffset,
		SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "T", SubString: "*"}},
	}).Close()
	c.await(func() string {
		if got := c.askedOffset(brokerGroup, group); got != want {
			return fmt.Sprintf("group %s would begin at %q in %s, want %q", group, got, brokerGroup, want)
		}
		return ""
	})
}

// TestBroadcastingConsumersFindNewShare: they keep their own offsets, and begin at the end of a queue that they find.
func TestBroadcastingConsumersFindNewShare(t *testing.T) {
	c := startShares(t, 2)
	c.does("topic create T --on a --queues 1")
	defer c.beats("a", "listener", remoting.ConsumerData{
		GroupName:           "everybody",
		MessageModel:        remoting.Broadcasting,
		SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "T", SubString: "*"}},
	}).Close()
	const file = "topics:\n  T: {queues: 1, on: all}\n"
	said, err := c.try(file, "apply -")
	if err == nil {
		t.Fatal("the share has opened at once:\n" + said)
	}
	c.check("apply", said, []string{"broadcasting consumers"})
	c.routeIs("T", "a=6 b=4")
	c.send("a", "T", "", codeOK)
	c.pass(time.Minute)
	c.reads(file, "apply -")
	c.routeIs("T", "a=6 b=6")
}
