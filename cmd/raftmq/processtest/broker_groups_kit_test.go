package processtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// groupsCluster is a cluster of processes in the broker groups a, b and so on. Their nodes are a1, a2 and so on.
type groupsCluster struct {
	t     *testing.T
	flags []string // of all nodes
	nodes []*groupNode
	// own returns the further flags of one node. It may be nil.
	own func(id string) []string
}

type groupNode struct {
	*server
	id, group, dir string
	port           int
	args           []string
}

func (n *groupNode) addr() string { return fmt.Sprintf("127.0.0.1:%d", n.port) }

// start starts the node again.
func (n *groupNode) start(t *testing.T) { n.server = startServer(t, n.args...) }

func (n *groupNode) kill() {
	_ = n.cmd.Process.Kill()
	<-n.done
}

// startGroups starts broker groups of the given sizes, and waits until all serve.
func startGroups(t *testing.T, sizes []int, flags ...string) *groupsCluster {
	t.Helper()
	c := &groupsCluster{t: t, flags: flags}
	for i, size := range sizes {
		c.launch(string(rune('a'+i)), size)
	}
	for i := range sizes {
		c.awaitGroup(string(rune('a' + i)))
	}
	return c
}

// launch starts the nodes of a group without waiting. A later flag replaces an earlier one.
func (c *groupsCluster) launch(group string, size int, flags ...string) (nodes []*groupNode) {
	for i := range size {
		nodes = append(nodes, &groupNode{id: fmt.Sprint(group, i+1), group: group, dir: c.t.TempDir(),
			port: freePorts(c.t, 4)})
	}
	c.nodes = append(c.nodes, nodes...)
	var join []string
	for _, n := range c.nodes {
		join = append(join, fmt.Sprintf("127.0.0.1:%d", n.port+2))
	}
	if size > 1 {
		flags = slices.Concat(steady, flags)
	}
	for _, n := range nodes {
		n.args = serverArgs(n.dir, n.port, slices.Concat([]string{"--node-id", n.id, "--broker-name", group,
			"--home-group=a", fmt.Sprint("--bootstrap-expect=", size), "--join", strings.Join(join, ","),
			"--mapped-file-size-commit-log=16MiB"}, anyDisk, c.flags, flags)...)
		if c.own != nil {
			n.args = append(n.args, c.own(n.id)...)
		}
		n.start(c.t)
	}
	return nodes
}

// group returns the nodes of a broker group.
func (c *groupsCluster) group(name string) []*groupNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *groupNode) bool { return n.group != name })
}

// at returns the flag that makes a command use the name servers of some groups.
func (c *groupsCluster) at(groups ...string) string {
	var addrs []string
	for _, name := range groups {
		for _, n := range c.group(name) {
			addrs = append(addrs, n.addr())
		}
	}
	return "--name-servers=" + strings.Join(addrs, ";")
}

// await waits for a condition, which returns what is still missing, and shows the nodes' logs if it never holds.
func (c *groupsCluster) await(missing func() string) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		what := missing()
		if what == "" {
			return
		} else if time.Now().After(deadline) {
			for _, n := range c.nodes {
				c.t.Logf("%s:\n%s", n.id, n.stderr.String())
			}
			c.t.Fatal(what)
		}
	}
}

// leader waits for a group's leader.
func (c *groupsCluster) leader(group string) (leader *groupNode) {
	c.t.Helper()
	c.await(func() string {
		for _, leader = range c.group(group) {
			if s := nodeStatusOf(leader.addr()); s != nil && s.Ready {
				return ""
			}
		}
		return "broker group " + group + " has no leader"
	})
	return leader
}

// awaitGroup waits until every node that runs names the leader of a group, in the route of the topic of its name.
func (c *groupsCluster) awaitGroup(group string) {
	c.t.Helper()
	c.await(func() string {
		leader := c.leader(group)
		for _, n := range c.nodes {
			select {
			case <-n.done:
				continue
			default:
			}
			if route, _ := n.route(group); len(route.BrokerDatas) != 1 ||
				route.BrokerDatas[0].BrokerAddrs[0] != leader.addr() {
				return fmt.Sprintf("%s does not name %s as the leader of %s: %+v", n.id, leader.id, group, route)
			}
		}
		return ""
	})
}

// ask sends one request to the node. A failure is an answer with the code -1.
func (n *groupNode) ask(code int32, body []byte, fields ...string) *remoting.Command {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cmd := &remoting.Command{Code: code, Body: body}
	for field := range slices.Chunk(fields, 2) {
		cmd.Set(field[0], field[1])
	}
	conn, err := client.Dial(ctx, n.addr())
	if err == nil {
		defer conn.Close()
		cmd, err = conn.Invoke(ctx, cmd)
	}
	if err != nil {
		return &remoting.Command{Code: -1, Remark: err.Error()}
	}
	return cmd
}

// route asks the node for a topic's route, as a stock client does. It is empty if there is none.
func (n *groupNode) route(topic string) (route remoting.TopicRouteData, answer *remoting.Command) {
	if answer = n.ask(remoting.RequestGetRouteInfoByTopic, nil, "topic",
		topic); answer.Code == remoting.ResponseSuccess {
		_ = route.Decode(answer.Body)
	}
	return route, answer
}

// putShare creates or changes a topic in one broker group, as mqadmin updateTopic -b does.
func (c *groupsCluster) putShare(group, topic string, queues int, fields ...string) {
	c.t.Helper()
	n := fmt.Sprint(queues)
	c.await(func() string {
		answer := c.leader(group).ask(remoting.RequestUpdateAndCreateTopic, nil, append([]string{"topic", topic,
			"defaultTopic", "TBW102", "readQueueNums", n, "writeQueueNums", n, "perm", "6", "topicFilterType",
			"SINGLE_TAG", "order", "false"}, fields...)...)
		if answer.Code != remoting.ResponseSuccess {
			return fmt.Sprintf("create %s in %s: %d %s", topic, group, answer.Code, answer.Remark)
		}
		return ""
	})
}
