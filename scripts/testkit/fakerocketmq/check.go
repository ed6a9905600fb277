package fakerocketmq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Check tries the behaviour on which the tests with these fakes rely. It needs a name server with orderMessageEnable
// and its broker "broker-a", both of which it leaves untidy.
func Check(ctx context.Context, nameServer, broker string, version int32) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	c := &checker{ctx: ctx, version: version}
	for _, address := range []string{nameServer, nameServer, nameServer, nameServer, broker} {
		conn, err := client.Dial(ctx, address)
		if err != nil {
			return err
		}
		defer conn.Close()
		c.conns = append(c.conns, conn)
	}
	c.checkBroker()
	c.checkRegistrations()
	c.checkFirstRegistration()
	return errors.Join(c.errs...)
}

// These are the connections of a checker.
const (
	asking = iota
	firstNode
	secondNode
	lateBroker
	toBroker
)

type checker struct {
	ctx     context.Context
	version int32
	conns   []*client.Client
	errs    []error
}

func (c *checker) send(conn int, cmd *remoting.Command) *remoting.Command {
	resp, err := c.conns[conn].Invoke(c.ctx, cmd)
	if err != nil {
		c.errs = append(c.errs, err)
		return withCode(-1)
	}
	return resp
}

// ask takes the names and the values of the fields with spaces between them.
func (c *checker) ask(conn int, code int32, fields string) *remoting.Command {
	return c.send(conn, remoting.NewRequest(code, []byte("x"), strings.Fields(fields)...))
}

// want waits a while for a value, because servers notice a closed connection and index a message a little later.
func (c *checker) want(fact string, wanted any, get func() any) {
	for i := 0; i < 100 && fmt.Sprint(get()) != fmt.Sprint(wanted); i++ {
		time.Sleep(100 * time.Millisecond)
	}
	if got := get(); fmt.Sprint(got) != fmt.Sprint(wanted) {
		c.errs = append(c.errs, fmt.Errorf("%s: got %v, want %v", fact, got, wanted))
	}
}

func (c *checker) route(topic string) *remoting.TopicRouteData {
	var route remoting.TopicRouteData
	_ = route.Decode(c.ask(asking, remoting.RequestGetRouteInfoByTopic, "topic "+topic).Body) // It may be missing.
	return &route
}

func (c *checker) wantRoute(fact, topic string, wanted any) {
	c.want(fact, wanted, func() any { return describe(c.route(topic)) })
}

func (c *checker) byVersion(in4, in5 any) any {
	if c.version >= remoting.Version5_0_0 {
		return in5
	}
	return in4
}

func (c *checker) checkBroker() {
	c.ask(toBroker, remoting.RequestUpdateAndCreateTopic, "topic t defaultTopic TBW102 readQueueNums 4 "+
		"writeQueueNums 4 perm 0 topicFilterType SINGLE_TAG order false")
	c.wantRoute("a broker registers a change", "t", "broker-a=0")
	c.ask(toBroker, remoting.RequestSendMessage, "topic t producerGroup p defaultTopic TBW102 defaultTopicQueueNums 4 "+
		"queueId 0 sysFlag 0 bornTimestamp 1 flag 0 properties TAGS\x01A")
	c.want("a hidden topic stores sends", 1, func() any {
		return c.ask(toBroker, remoting.RequestGetMaxOffset, "topic t queueId 0").GetString("offset")
	})
	c.want("a hidden topic shows its units and its messages", "tags code 65, response 0", c.firstUnit)
	c.want("RocketMQ 5 stores offsets only for its consumer groups", c.byVersion(0, 26), func() any {
		const fields = "topic t consumerGroup g queueId 0 commitOffset 0"
		return c.ask(toBroker, remoting.RequestUpdateConsumerOffset, fields).Code
	})
	c.want("an offline consumer group has no connections", remoting.ResponseConsumerNotOnline, func() any {
		return c.ask(toBroker, remoting.RequestGetConsumerConnectionList, "consumerGroup g").Code
	})
	queries := map[int]int32{asking: remoting.RequestGetBrokerClusterInfo, toBroker: remoting.RequestGetBrokerConfig}
	for conn, code := range queries {
		c.want("responses have the server's version", c.version, func() any { return c.ask(conn, code, "").Version })
	}
}

func (c *checker) firstUnit() any {
	var found remoting.ConsumeQueueRange
	resp := c.ask(toBroker, remoting.RequestQueryConsumeQueue, "topic t queueId 0 index 0 count 1")
	err := json.Unmarshal(resp.Body, &found)
	if err != nil || len(found.QueueData) != 1 {
		return resp.Remark + string(resp.Body)
	}
	unit := found.QueueData[0]
	resp = c.ask(toBroker, remoting.RequestViewMessageByID, fmt.Sprint("topic t offset ", unit.PhysicalOffset))
	return fmt.Sprintf("tags code %d, response %d", unit.TagsCode, resp.Code)
}

// register gives each connection an address of its own, to which nobody connects.
func (c *checker) register(conn int, r remoting.BrokerRegistration, dataVersion int64, perm int32, topics ...string) {
	r.ClusterName = "cluster-of-" + r.BrokerName
	r.Address = fmt.Sprint("127.0.0.1:", conn)
	r.Topics = map[string]command.TopicConfig{}
	for _, name := range topics {
		r.Topics[name] = command.TopicConfig{TopicName: name, ReadQueueNums: 1, WriteQueueNums: 1, Perm: perm}
	}
	c.send(conn, r.Request(dataVersion, 1))
}

func (c *checker) checkRegistrations() {
	leader := remoting.BrokerRegistration{BrokerName: "guest", Term: -1}
	master := func() any {
		address, _ := c.route("u").Leader("guest")
		return address
	}
	c.register(firstNode, leader, 1, 4, "t", "u", "v")
	c.wantRoute("a registration adds a share", "t", "broker-a=0 guest=4")
	c.register(firstNode, leader, 1, 6, "t", "u", "v")
	c.wantRoute("a known data version is ignored", "u", "guest=4")
	c.register(firstNode, leader, 2, 6, "u", "v")
	c.wantRoute("a new data version counts", "u", "guest=6")
	c.wantRoute("an omitted topic stays", "t", "broker-a=0 guest=4")
	c.ask(asking, remoting.RequestDeleteTopicInNameServer, "topic t clusterName cluster-of-guest")
	c.wantRoute("a deletion in one cluster leaves the others", "t", "broker-a=0")
	c.ask(asking, remoting.RequestPutKVConfig, "namespace ORDER_TOPIC_CONFIG key v value guest:0")
	c.wantRoute("a route has the ordered list", "v", "guest=6 guest:0")

	c.register(secondNode, remoting.BrokerRegistration{BrokerName: "guest", Term: -2}, 1, 6, "u", "v")
	c.want("only RocketMQ 4 believes a former leader", c.byVersion("127.0.0.1:2", "127.0.0.1:1"), master)
	c.register(secondNode, remoting.BrokerRegistration{BrokerName: "guest", Term: -1, BrokerID: 2}, 2, 0)
	c.register(firstNode, leader, 3, 6, "u", "v")
	_ = c.conns[firstNode].Close()
	c.want("an address goes with its connection", "", master)
	c.wantRoute("a follower keeps the shares listed", "u", "guest=6")
	_ = c.conns[secondNode].Close()
	c.wantRoute("the shares go with the last address", "u", "")
}

func (c *checker) checkFirstRegistration() {
	late := remoting.BrokerRegistration{BrokerName: "late"}
	c.register(lateBroker, late, 1, 6, "changed")
	c.register(lateBroker, late, 1, 6, "changed", "other")
	c.wantRoute("RocketMQ 4 loses the other topics after a single topic", "other", c.byVersion("", "late=6"))
}
