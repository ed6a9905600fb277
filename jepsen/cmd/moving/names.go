package main

import (
	"log"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// names starts a broker of RocketMQ with RaftMQ's names after a topic has moved. The messages of both must reach their
// consumers, also the messages that RaftMQ had acknowledged before. That broker refuses the sends to the moved topic
// clicks, but it stores the sends to the moved topic views.
func (s *site) names() {
	const rivalPort = 11011
	s.startNameServers(9876)
	s.startBroker("broker-a", 10911)
	s.startApplications()
	s.createTopics("broker-a", "clicks", "views", keptTopic)
	s.startNodes()
	s.beginAtFirstMessage("broker-a", "clicks-offline", "clicks")
	s.consume("retrying", "clicks", "first")
	s.ledger.subscribe("clicks-orderly", "clicks", false) // Its locks count, but these sends have no order.
	s.consume("orderly", "clicks", "second")
	s.consume("retrying", "views", "first")
	s.consume("retrying", keptTopic, "first")
	s.produce("plain", "clicks", 8)
	s.produce("plain", "views", 8)
	s.produce("plain", keptTopic, 8)
	s.awaitFlow()
	// The command would wait for the offline consumer group, so it is killed.
	_, _ = s.try("topic move clicks views --on "+ownBroker, killAt(whenSwitched))
	s.tell("stop", "sends")
	s.tell("stop", "producers") // New producers read the routes at once.
	s.produce("plain", "clicks", 8)
	s.produce("plain", "views", 8)
	s.produce("plain", keptTopic, 8)
	s.awaitSends("clicks")

	// A producer that reads its route before the nodes have reacted sends to that broker until its next route.
	began := time.Now()
	s.startBroker(ownBroker, rivalPort, "brokerClusterName=Raft", "autoCreateTopicEnable=false")
	s.await(func() error {
		_, isListed := s.route(s.host.nameServers[0], record.SelfTestTopic).Leader(ownBroker)
		return unless(isListed, "RocketMQ's broker %s has not registered", ownBroker)
	})
	s.ledger.excuse(movedTopics, began, time.Now().Add(faultTime))
	s.fillRivalsQueues("views")
	const substitute = ownBroker + "-substitute"
	areApart := func() error {
		var holders []string
		for _, q := range s.route(s.host.nameServers[0], "clicks").QueueDatas {
			holders = append(holders, q.BrokerName)
		}
		rival := s.route(s.host.nameServers[0], ownBroker).BrokerDatas
		isAlone := len(rival) == 1 && len(rival[0].BrokerAddrs) == 1 && rival[0].BrokerAddrs[0] == addressAt(rivalPort)
		return unless(isAlone && slices.Contains(holders, substitute) && !slices.Contains(holders, ownBroker),
			"clicks is on %v, and the name server lists %v", holders, rival)
	}
	s.must(within(90*time.Second, areApart))
	log.Print("the routes of clicks name ", substitute)
	s.awaitOutput("cluster status", "registers as "+substitute)
	s.refused("topic move clicks --on broker-a", "registers as "+substitute)

	s.createTopics(ownBroker, "theirs")
	s.beginAtFirstMessage(ownBroker, "theirs-plain", "theirs")
	s.await(func() error {
		return unless(len(s.route(s.host.nameServers[0], "theirs").QueueDatas) == 1, "theirs has no route")
	})
	s.consume("plain", "theirs", "third")
	s.tell("produce", "plain", "theirs", 8, "third")
	s.consume("offline", "clicks", "third")
	s.awaitSends("theirs")
	for range 35 { // That covers a registration of that broker, and new routes in all clients.
		time.Sleep(time.Second)
		s.must(areApart())
	}
	s.awaitSends("clicks")

	s.awaitOutput("cluster status", "has these topics too")
	figures, _ := s.ledger.verdict()
	log.Print("before the consumer group of views is rewound:\n", figures)
	s.follow("If that broker has stored messages of a moved topic",
		"2026-03-01#09:30:00:000", began.Format("2006-01-02#15:04:05:000"))
}

// fillRivalsQueues does what a producer with an outdated route does to a rival that creates topics automatically. The
// rival's queues soon have more messages than RaftMQ's queues, whose offsets the running consumers still hold.
func (s *site) fillRivalsQueues(topic string) {
	s.createTopics(ownBroker, topic)
	s.await(func() error {
		isRivals := func(q remoting.QueueData) bool { return q.BrokerName == ownBroker && q.TopicSysFlag == 0 }
		return unless(slices.ContainsFunc(s.route(s.host.nameServers[0], topic).QueueDatas, isRivals),
			"%s has no queues on RocketMQ's broker %s", topic, ownBroker)
	})
	s.tell("produce", "batch", topic, 500, "outdated")
}

// awaitSends waits until some further messages of a topic are acknowledged.
func (s *site) awaitSends(topic string) {
	s.tell("flush")
	before := s.ledger.reached(topic)
	s.await(func() error {
		s.tell("flush")
		return unless(s.ledger.reached(topic) > before+keys, "no send to %s succeeds", topic)
	})
}
