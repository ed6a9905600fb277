package guest

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/remoting"
)

// startRival starts a broker of RocketMQ with the guest's broker name, and lets the nodes notice it.
func (s *site) startRival(topics ...string) *fakerocketmq.Broker {
	rival := fakerocketmq.NewBroker(testkit.Listen(s), "peer-a", s.names)
	s.Cleanup(rival.Close)
	rival.Change(func(b *fakerocketmq.State) {
		for _, topic := range topics {
			b.AddTopic(topic)
		}
	})
	time.Sleep(2 * checkEvery)
	return rival
}

// registerOnce adds an entry that stays in the name server.
func (s *site) registerOnce(b remoting.BrokerRegistration, topics ...string) {
	b.Topics = map[string]command.TopicConfig{}
	for _, topic := range topics {
		b.Topics[topic] = messaging.NewTopic(topic, 1)
	}
	s.names.Take(b.Request(0, 0))
}

func TestBothSidesStayReachableBesideARival(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own", "both")
		s.moveClicks(command.ShareOpen)
		s.names.Take(remoting.NewRequest(remoting.RequestPutKVConfig, nil, "key", "own", "value", "peer-a:4"))
		leader, follower := s.start(0), s.start(1)
		s.addressesAre("peer-a", "map[0:n0 1:n1]")
		rival := s.startRival("theirs", "both")
		areApart := func() {
			s.Helper()
			s.addressesAre("peer-a", "map[0:"+rival.Address()+"]")
			s.addressesAre("peer-a-substitute", "map[0:n0 1:n1]")
			s.routesAre("theirs", "peer-a=6", "kept", "broker-a=6", "peer-a", "peer-a=6",
				"clicks", "broker-a=6 peer-a-substitute=6", "own", "peer-a-substitute=6 peer-a-substitute:4")
			s.warns(leader, "registers as peer-a-substitute")
		}
		areApart()
		s.routesAre("both", "peer-a-substitute=6 peer-a=6")
		assigned := leader.WithHostShares("own", []command.Share{{BrokerGroup: "peer-a"}})
		if len(assigned) != 1 || assigned[0].BrokerGroup != "peer-a-substitute" {
			s.Errorf("consumers are assigned %v", assigned)
		}

		leader.stop()
		follower.stop()
		leader, follower = s.start(0), s.start(1)
		areApart()

		s.names.Drop(rival) // It restarts.
		clone := s.start(0, func(c *Config) {
			c.Address = "clone"
			c.Members = func() []string { return []string{"clone"} }
		})
		time.Sleep(time.Minute)
		s.addressesAre("peer-a", "map[]")
		clone.stop()
		rival.Register()
		areApart()

		s.names.Drop(rival)
		time.Sleep(4 * time.Minute)
		follower.stop()
		s.start(1) // It has never seen the rival.
		s.addressesAre("peer-a-substitute", "map[0:n0 1:n1]")
		time.Sleep(time.Minute + refreshEvery)
		s.addressesAre("peer-a", "map[0:n0 1:n1]")
		s.routesAre("theirs", "", "clicks", "broker-a=6 peer-a=6", "own", "peer-a=6 peer-a:4")
		s.warns(leader, "")
	})
}

// A producer reads its route before the nodes have reacted, and the rival creates the topic for its first send.
func TestTopicThatARivalCreatesIsReported(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own", "%RETRY%moved")
		s.moveClicks(command.ShareOpen)
		leader := s.start(0)
		s.addressesAre("peer-a", "map[0:n0]")
		rival := s.startRival("theirs", "%RETRY%moved")
		time.Sleep(2 * refreshEvery)
		if warnings := leader.Warnings(); len(warnings) != 1 {
			s.Errorf("the warnings are %q, want only the warning about the name", warnings)
		}

		rival.Change(func(b *fakerocketmq.State) { b.AddTopic("clicks") })
		time.Sleep(2 * refreshEvery)
		s.routesAre("clicks", "broker-a=6 peer-a-substitute=6 peer-a=6")
		s.warns(leader, "may have skipped its first messages: clicks; rewind")
	})
}

func TestMovedTopicsStayReachableIfTheClusterNameIsTaken(t *testing.T) {
	withVersions(t, func(s *site) {
		s.moveClicks(command.ShareOpen)
		other := remoting.BrokerRegistration{ClusterName: "PeerCluster", BrokerName: "broker-b", Address: "b"}
		s.registerOnce(other, "PeerCluster", "clicks")
		n := s.start(0)
		time.Sleep(refreshEvery)
		s.routesAre("clicks", "broker-a=6 broker-b=6 peer-a-substitute=6", "PeerCluster", "broker-b=6")
		s.warns(n, "(broker-b) has taken")
	})
}

func TestTopicsOfAVanishedRivalAreRemoved(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own", "deleted")
		n := s.start(0)
		s.start(1)
		s.routesAre("deleted", "peer-a=6")
		rival := fakerocketmq.NewBroker(testkit.Listen(s), "peer-a", s.names)
		rival.Close()
		s.names.Drop(rival) // No node has noticed it.
		s.must(s.catalog.DeleteTopic(s.Context(), "deleted", true))
		time.Sleep(time.Minute) // A rival whose address the leader has replaced needs up to this time to show itself.
		s.routesAre("TBW102", "broker-a=6 peer-a=6")
		time.Sleep(time.Minute)
		s.routesAre("deleted", "", "SELF_TEST_TOPIC", "broker-a=6", "TBW102", "broker-a=6")

		s.registerOnce(remoting.BrokerRegistration{BrokerName: "peer-a", Address: "former", BrokerID: 7})
		s.addressesAre("peer-a", "map[0:n0 1:n1 7:former]")
		s.warns(n, "")
	})
}
