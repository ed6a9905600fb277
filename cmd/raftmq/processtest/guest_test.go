package processtest

import (
	"fmt"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/remoting"
)

func startFakeRocketMQ(t *testing.T) *fakerocketmq.NameServer {
	names := fakerocketmq.NewNameServer(testkit.Listen(t), remoting.Version5_3_3)
	t.Cleanup(names.Close)
	broker := fakerocketmq.NewBroker(testkit.Listen(t), "broker-a", names)
	t.Cleanup(broker.Close)
	broker.Change(func(s *fakerocketmq.State) {
		s.AddTopic("kept")
		s.AddTopic("clicks")
		s.Commit("billing", "clicks", 0)
	})
	return names
}

// endsSaying wants a node that does not start.
func endsSaying(t *testing.T, n *groupNode, reason string) {
	t.Helper()
	if status := n.exit(); status == 0 || !strings.Contains(n.stderr.String(), reason) {
		t.Errorf("%s has ended with status %d, and should say %q:\n%s", n.id, status, reason, n.stderr.String())
	}
}

func TestGuestOfRocketMQ(t *testing.T) {
	t.Parallel()
	names := startFakeRocketMQ(t)
	register := "--register-with=" + names.Address()
	c := &sharesCluster{groupsCluster: &groupsCluster{t: t, flags: []string{"--cluster-name=Raft"}}}
	c.launch("a", 3, register)
	c.comesTo("cluster status", "registered with RocketMQ's name server "+names.Address()+": a1, a2, a3")

	c.refuses("topic move clicks --on brokre-a", `no broker "brokre-a"; --on takes these names: a, broker-a`)
	c.refuses("topic move clicks clikcs --on a", "nothing was changed", "clikcs: it exists neither")
	c.refuses("topic move --on a", "needs the names of topics")
	c.does("topic move --prefix cl --on a --dry-run", "billing: offline", "a: create the topic with 4 queues")
	c.does("topic move", `clicks +broker-a +open`, "broker-a is still needed", "\na can be stopped")
	c.does("topic move clicks --on a,broker-a --now --json", `"moved": \[\s*"clicks"`)
	c.send("a", "clicks", "", codeOK)
	c.send("a", "kept", "", remoting.ResponseTopicNotExist)
	for _, line := range []string{"topic describe clicks", "consume clicks --max 1", "tail clicks --timeout 1s",
		"group reset billing --topic clicks --to first --yes"} {
		c.comesTo(line, `clicks also has queues on RocketMQ \(broker-a\), and this command covers only`)
	}

	former := c.leader("a")
	if _, resp := former.route("clicks"); !strings.Contains(resp.Remark, "also has queues on RocketMQ (broker-a)") {
		t.Errorf("an application that asks a node gets %d %s", resp.Code, resp.Remark)
	}
	c.comesTo("cluster status", "miss the messages there: clicks from 127.0.0.1")
	former.kill()
	c.await(func() string {
		addresses, route := names.Addresses("a"), names.Route("clicks")
		if addresses[0] != c.leader("a").addr() || len(addresses) != 2 || route != "a=6 broker-a=6" {
			return fmt.Sprint("RocketMQ has ", addresses, route)
		}
		return ""
	})
	endsSaying(t, c.launch("b", 1)[0], "only a cluster of one broker group")
	endsSaying(t, c.launch("c", 1, register)[0], "only a cluster of one broker group")
}

func TestGuestWithTheHostsClusterNameIsNotFormed(t *testing.T) {
	t.Parallel()
	names := startFakeRocketMQ(t)
	c := &groupsCluster{t: t}
	endsSaying(t, c.launch("a", 1, "--register-with", names.Address())[0], "DefaultCluster is already in use")
	if count := names.Count(remoting.RequestRegisterBroker); count > 0 {
		t.Errorf("it has registered %d times", count)
	}
}
