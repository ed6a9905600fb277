package main

import (
	"log"
	"strings"
	"sync"
	"time"

	"raftmq/transport/remoting"
)

// leastRate is how many messages a second should be acknowledged, on average over all rounds.
const leastRate = 1000

// fault is what happens during a move: the leader or the commands are killed when the commands print a text.
type fault struct{ killLeader, killCommands string }

// faults has a fault for each move. The even moves go to RaftMQ, and the odd moves go back.
var faults = []fault{
	{}, {},
	{killLeader: whenClosed}, {killCommands: whenClosed},
	{killCommands: whenClosed}, {killLeader: whenClosed},
	{killLeader: whenShown}, {killCommands: whenShown},
	{killCommands: whenShown}, {},
}

func (s *site) rounds() {
	topics := []string{"bulk", "clicks", "reminders", "payments"}
	s.startNameServers(9876)
	s.startBroker("broker-a", 10911)
	s.startApplications()
	s.createTopics("broker-a", append(topics, "orders", keptTopic)...)
	checkUnmoved := s.remember()
	checkReturned := s.remember(append(topics, "orders")...)
	s.startNodes()
	s.startFullLoad()
	for i := range 2 * s.roundCount {
		began := time.Now()
		s.moveWithFault(strings.Join(topics, " "), []string{ownBroker, "broker-a"}[i%2], faults[i%len(faults)])
		figures, _ := s.ledger.verdict()
		log.Printf("move %d took %.0f s; messages under way count as lost here:\n%s", i+1,
			time.Since(began).Seconds(), figures)
		checkUnmoved()
	}
	checkReturned()
	s.run("topic move")
	rate := s.ledger.rate()
	log.Printf("%.0f messages a second were acknowledged, and the goal is %d", rate, leastRate)
}

// startFullLoad starts clients of every kind, which send more than leastRate, because faults fail some sends.
func (s *site) startFullLoad() {
	if s.isVersion5() {
		s.startProxy()
		s.askMaster("broker-a", remoting.RequestSetMessageRequestMode,
			`{"topic":"clicks","consumerGroup":"clicks-pop","mode":"POP","popShareQueueNum":0}`)
		s.consume("pop", "clicks", "first")
		s.consume("grpc", "clicks", proxyAddress)
		s.tell("produce", "grpc", "clicks", 2, proxyAddress)
		s.tell("produce", "grpc-transaction", "payments", 1, proxyAddress)
		s.produce("timer", "reminders", 2)
	}
	s.startBasicLoad(6)
	s.consume("offline", "clicks", "offline")
	s.consume("concurrent", "bulk", "first", "third")
	s.consume("broadcasting", "bulk", "second")
	s.consume("orderly", "orders", "first", "third")
	s.consume("concurrent", "reminders", "third")
	s.consume("concurrent", "payments", "third")
	s.produce("batch", "bulk", leastRate+leastRate/10)
	s.produce("keyed", "orders", 10)
	s.produce("delay", "reminders", 2)
	s.produce("transaction", "payments", 3)
	s.awaitFlow()
}

// moveWithFault moves some topics, and the topic orders with a pause. One consumer group is offline until producers use
// the new share.
func (s *site) moveWithFault(topics, to string, f fault) {
	s.tell("stop", "clicks-offline")
	var moving sync.WaitGroup
	cues := []cue{at(whenSwitched, func() {
		moving.Go(func() {
			time.Sleep(35 * time.Second)
			s.consume("offline", "clicks", "offline")
		})
	})}
	if f.killLeader != "" {
		cues = append(cues, at(f.killLeader, s.killLeader))
	}
	move := func(line string, cues ...cue) {
		if f.killCommands != "" {
			_, err := s.try(line, killAt(f.killCommands))
			s.expect(err != nil, "raftmq %s was not killed", line)
		}
		s.run(line, cues...)
	}
	moving.Go(func() { move("topic move "+topics+" --on "+to, cues...) })
	moving.Go(func() { move("topic move orders --pause --on " + to) })
	moving.Wait()
}
