package processtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/golden"
	"raftmq/transport/remoting"
)

// TestImportOfSeveralMasters: two masters of RocketMQ become two broker groups, and nothing of their topic moves.
func TestImportOfSeveralMasters(t *testing.T) {
	t.Parallel()
	c := &groupsCluster{t: t}
	for _, name := range []string{"x", "y"} {
		c.nodes = append(c.nodes, &groupNode{id: name + "1", group: name, dir: t.TempDir(), port: freePorts(t, 4)})
	}
	for _, n := range slices.Backward(c.nodes) { // The further group waits for the home group.
		from, imported := golden.Unpack(t, "4.9.4-upgraded"), filepath.Join(t.TempDir(), "backup")
		conf, topics := filepath.Join(from, "broker.conf"), filepath.Join(from, "store", "config", "topics.json")
		text, err := os.ReadFile(topics)
		if err == nil {
			err = os.WriteFile(topics, regexp.MustCompile(`("Orders":\{\s*"order":)false`).ReplaceAll(text,
				[]byte("${1}true")), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		mustRunRaftmq(t, "", "cluster", "import", filepath.Join(from, "store"), imported, "--broker-conf", conf,
			"--broker-name", n.group)
		n.args = serverArgs(n.dir, n.port, "--config",
			clitest.SettingsFile(t, mustRunRaftmq(t, "", "config", "convert", conf)),
			"--file-reserved-time=36500d", "--clean-file-forcibly-enable=false", "--node-id", n.id, "--broker-name",
			n.group, "--home-group=x", fmt.Sprintf("--join=127.0.0.1:%d", c.nodes[0].port+2))
		n.restore(t, imported)
	}
	c.awaitGroup("x")
	c.awaitGroup("y")
	// The name server's table is not in a store, so the order of an ordered topic's queues is set again.
	const order = "y:2;x:2"
	if answer := c.nodes[1].ask(remoting.RequestPutKVConfig, nil, "namespace", "ORDER_TOPIC_CONFIG", "key", "Orders",
		"value", order); answer.Code != remoting.ResponseSuccess {
		t.Fatal(answer.Code, answer.Remark)
	}
	for _, n := range c.nodes {
		c.awaitShares(n, "Orders", "x,y")
		c.await(func() string {
			if route, _ := n.route("Orders"); route.OrderTopicConf != order || len(route.QueueDatas) != 2 ||
				route.QueueDatas[1].WriteQueueNums != 2 {
				return fmt.Sprintf("the route at %s is %+v", n.id, route)
			}
			return ""
		})
		if got := n.ask(remoting.RequestGetTopicConfig, nil, "topic", "Orders").Body; !regexp.MustCompile(
			`"order":true`).Match(got) {
			t.Errorf("the topic in %s is %s", n.group, got)
		}
		c.await(func() string { // The index is built while the node serves.
			if got := n.ask(remoting.RequestQueryMessage, nil, "topic", "Orders", "key", "k5", "maxNum", "9",
				"beginTimestamp", "0", "endTimestamp", "9999999999999"); !bytes.Contains(got.Body,
				[]byte("KEYS\x01k5")) {
				return fmt.Sprintf("%s does not find the key: %d %s", n.group, got.Code, got.Remark)
			}
			return ""
		})
		for queue, want := range []string{"4", "7"} {
			if got := n.ask(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", "billing", "topic", "Orders",
				"queueId", fmt.Sprint(queue)); got.GetString("offset") != want {
				t.Errorf("the offset of queue %d in %s is %+v, want %s", queue, n.group, got, want)
			}
		}
	}
}
