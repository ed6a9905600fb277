package console

import (
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/remoting"
)

// TestRegistrations checks that the first page follows the registration at each name server of RocketMQ.
func TestRegistrations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	steady := fakerocketmq.NewNameServer(testkit.Listen(t), remoting.Version5_3_3)
	t.Cleanup(steady.Close)
	failing := fakerocketmq.NewNameServer(testkit.Listen(t), remoting.Version5_3_3)
	t.Cleanup(failing.Close)
	t.Cleanup(fakerocketmq.NewBroker(testkit.Listen(t), "broker-a", steady, failing).Close)
	n := s.Node("n1")
	n.Flags = []string{"--cluster-name", "Raft", "--register-with", steady.Address() + ";" + failing.Address()}
	must(t, s.StartAll())
	s.leader()

	b := openTab(t, consoleOf(n))
	b.visit("cluster", "Registration with RocketMQ", failing.Address()+" n1 registered")
	failing.SetDown(true)
	b.sees(steady.Address()+" n1 registered", failing.Address()+" n1 not registered", failing.Address()+" fails")
	b.picture("registrations")
}
