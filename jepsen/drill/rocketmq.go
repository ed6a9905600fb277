package drill

import (
	"net"

	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/remoting"
)

// rocketMQDrills are incidents of a cluster that has registered with a RocketMQ.
func rocketMQDrills() []Drill {
	return []Drill{{
		Name:    "registration-fails",
		About:   "RocketMQ's name server is down",
		Signs:   []Sign{{Alert: "RaftMQRegistrationFails", status: `its registration with RocketMQ.s name server`}},
		prepare: startRocketMQ,
		cause: func(s *site) func() {
			s.nameServer.SetDown(true)
			return func() { s.nameServer.SetDown(false) }
		},
	}, {
		Name:    "topic-split",
		About:   "a topic is created here although RocketMQ has it",
		Signs:   []Sign{{Alert: "RaftMQTopicSplit", status: `topics of the same names: theirs`}},
		prepare: startRocketMQ,
		cause: func(s *site) func() {
			s.raftmq("topic", "create", "theirs")
			return func() { s.raftmq("topic", "delete", "theirs") }
		},
	}}
}

// startRocketMQ starts a fake RocketMQ with the topic "theirs".
func startRocketMQ(s *site) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		s.must(err)
		return l
	}
	s.nameServer = fakerocketmq.NewNameServer(listen(), remoting.Version5_3_3)
	s.atEnd(s.nameServer.Close)
	broker := fakerocketmq.NewBroker(listen(), "broker-a", s.nameServer)
	s.atEnd(broker.Close)
	broker.Change(func(b *fakerocketmq.State) { b.AddTopic("theirs") })
	for _, n := range s.cluster.Nodes() {
		n.Flags = []string{"--cluster-name", "Raft", "--register-with", s.nameServer.Address()}
	}
}
