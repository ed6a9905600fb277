package processtest

import (
	"strings"
	"testing"

	"raftmq/transport/remoting"
)

func consumerOf(group, model, topic string) remoting.ConsumerData {
	return remoting.ConsumerData{
		GroupName:           group,
		ConsumeType:         remoting.ConsumePassively,
		MessageModel:        model,
		SubscriptionDataSet: []remoting.SubscriptionData{{Topic: topic, SubString: "*"}},
	}
}

// TestOutageOfABrokerGroup kills the home group, and checks what clients and operators can do until it is back.
func TestOutageOfABrokerGroup(t *testing.T) {
	c := startShares(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.does("topic create news --on all --queues 1")
	_ = c.beats("a", "listener", consumerOf("listeners", remoting.Broadcasting, "news")).Close()
	c.does("topic create wide --on all --queues 1")
	c.does("topic create sorted --on all --queues 1 --order")
	c.does("topic create fifo --on all --queues 1 --message-type fifo")
	c.does("topic create lonely --on a --queues 3 --dedup-window 1m --retention 1h")
	c.does("topic create ballast --on b")
	for _, topic := range []string{"kept", "released"} {
		c.putShare("a", topic, 1, "attributes", "+keep.queues=true") // as the upgrade leaves a spread topic
		c.does("topic set " + topic + " --on all")
	}
	c.does("topic set released --order=false")
	c.does("topic describe news", "stay readable for broadcasting consumers of listeners")
	c.send("a", "wide", "", codeOK)
	c.send("b", "wide", "", codeOK)

	a.kill()
	c.nodes = c.group("b")
	atB := " " + c.at("b")
	c.does("topic create meanwhile"+atB, "on b\n")
	c.does("consume --topic wide --group printer --max 1"+atB, "in b\n", "broker group a does not answer")
	c.reads("1\n2\n3\n4\n", "produce --topic wide"+atB)
	c.routeIs("wide", "b=6")
	c.routeIs("released", "b=6")
	c.routeIs("%RETRY%new", "b=4")
	c.routeIs("kept", "a=6 b=6")
	c.routeIs("fifo", "a=6 b=6")
	c.routeIs("sorted", "a=6 b=6 a:1;b:1")
	c.routeIs("lonely", "a=6")
	c.consumersDuringOutage(b)

	c.refuses("topic set wide --on b"+atB, "broker group a is down", "--yes")
	c.does("topic set sorted --on b --yes"+atB, "The share in a is closed, and its messages wait")
	c.routeIs("sorted", "b=6 b:1")
	c.does("topic set lonely --on b --yes"+atB, "3 queues, rw, on b")
	c.routeIs("lonely", "b=6")
	c.send("b", "lonely", "", codeOK)

	a.start(t)
	c.nodes = []*groupNode{a, b}
	c.routeIs("wide", "a=6 b=6")
	c.routeIs("sorted", "a=4 b=6 b:1")
	c.routeIs("lonely", "a=4 b=6")
	c.send("a", "lonely", "", codeForbidden)
	c.differs() // The new share has the window and the retention.
}

func (c *sharesCluster) consumersDuringOutage(b *groupNode) {
	defer c.beats("b", "worker", consumerOf("workers", "CLUSTERING", "wide")).Close()
	c.routeIs("wide", "b=6")
	c.routeIs("news", "a=4 b=6") // Only the dead broker group has had a heartbeat, and that consumer is offline.
	if route, _ := b.route("news"); len(route.BrokerDatas) != 1 {
		c.t.Errorf("the route has the brokers %+v", route.BrokerDatas)
	}
	for topic, readable := range map[string]bool{"wide": false, "news": true} {
		query := `{"topic":"` + topic + `","consumerGroup":"workers","clientId":"worker","strategyName":"AVG",` +
			`"messageModel":"CLUSTERING"}`
		assigned := string(b.ask(remoting.RequestQueryAssignment, []byte(query)).Body)
		if strings.Contains(assigned, `"a"`) != readable || !strings.Contains(assigned, `"b"`) {
			c.t.Errorf("the assignment is %s", assigned)
		}
	}
}
