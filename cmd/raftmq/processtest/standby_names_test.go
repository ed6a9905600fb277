package processtest

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// routedCluster is a cluster of three processes, as a stock client and an operator see it.
type routedCluster struct {
	t       *testing.T
	dir     string
	ports   [3]int // of clients; the three above are the node's too, and those up to + 7 are free
	servers [3]*server
	conns   *client.Cluster
}

func newRoutedCluster(t *testing.T) *routedCluster {
	c := &routedCluster{t: t, dir: t.TempDir(), conns: client.NewCluster(nil)}
	t.Cleanup(func() { _ = c.conns.Close() })
	for i := range c.ports {
		c.ports[i] = freePorts(t, 7)
	}
	return c
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// start starts all nodes, each with its own flags, and waits until they are a cluster.
func (c *routedCluster) start(flags func(i int) []string) *routedCluster {
	for i := range c.servers {
		c.startNode(i, flags(i)...)
	}
	c.run("cluster", "wait", "--timeout", "60s")
	return c
}

func (c *routedCluster) startNode(i int, flags ...string) {
	id := fmt.Sprint("n", i+1)
	args := serverArgs(filepath.Join(c.dir, id), c.ports[i], append([]string{"--bootstrap-expect", "3",
		"--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000", "--max-index-num", "4000",
		"--join", loopback(c.ports[(i+1)%3] + 2)}, slices.Concat(anyDisk, steady, flags)...)...)
	args[2] = id
	c.servers[i] = startServer(c.t, args...)
}

func (c *routedCluster) run(args ...string) string {
	c.t.Helper()
	return mustRunRaftmq(c.t, "", append(args, "--name-servers",
		loopback(c.ports[0])+";"+loopback(c.ports[1])+";"+loopback(c.ports[2]))...)
}

func (c *routedCluster) await(what string, ok func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("not within a minute: %s\n%s", what, c.run("cluster", "status"))
		}
	}
}

func (c *routedCluster) awaitStatus(texts ...string) {
	c.t.Helper()
	c.await(fmt.Sprintf("the status says %q", texts), func() bool {
		status := c.run("cluster", "status")
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(status, text) })
	})
}

// ask sends a request as a Java client 5.3.3 does.
func (c *routedCluster) ask(addr string, code int32, body string, fields ...string) *remoting.Command {
	c.t.Helper()
	cmd := &remoting.Command{Code: code, Version: remoting.Version5_3_3, Body: []byte(body)}
	for i := 0; i < len(fields); i += 2 {
		cmd.Set(fields[i], fields[i+1])
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	conn, err := c.conns.Client(ctx, addr)
	if err != nil {
		c.t.Fatalf("%s at %s: %v", remoting.RequestCodeName(code), addr, err)
	}
	resp, err := conn.Invoke(ctx, cmd)
	if err != nil {
		c.t.Fatalf("%s at %s: %v", remoting.RequestCodeName(code), addr, err)
	}
	return resp
}

// publishQueue is an entry of a producer's list of queues.
type publishQueue struct {
	broker, addr string
	id           int
}

// publishList is the list that a producer builds from a node's route.
func (c *routedCluster) publishList(node int, topic string) (list []publishQueue) {
	c.t.Helper()
	var route remoting.TopicRouteData
	resp := c.ask(loopback(c.ports[node]), remoting.RequestGetRouteInfoByTopic, "", "topic", topic)
	if err := route.Decode(resp.Body); resp.Code != 0 || err != nil {
		c.t.Fatalf("route of %s: %d %s, %v", topic, resp.Code, resp.Remark, err)
	}
	for i, q := range route.QueueDatas {
		for id := range int(q.WriteQueueNums) {
			list = append(list, publishQueue{q.BrokerName, route.BrokerDatas[i].BrokerAddrs[0], id})
		}
	}
	return list
}

// awaitList waits until all nodes give producers a list of a length, and returns the first node's.
func (c *routedCluster) awaitList(topic string, length int) []publishQueue {
	c.t.Helper()
	for node := range c.ports {
		c.await(fmt.Sprintf("%d queues of %s at n%d", length, topic, node+1), func() bool {
			return len(c.publishList(node, topic)) == length
		})
	}
	return c.publishList(0, topic)
}

func (c *routedCluster) clusterTable() (info remoting.ClusterInfo) {
	c.t.Helper()
	if err := info.Decode(c.ask(loopback(c.ports[0]), remoting.RequestGetBrokerClusterInfo, "").Body); err != nil {
		c.t.Fatal(err)
	}
	return info
}

// roundTrip sends to an entry of a producer's list, and reads the message from that entry.
func (c *routedCluster) roundTrip(topic string, q publishQueue) {
	c.t.Helper()
	id, body := strconv.Itoa(q.id), fmt.Sprint("for ", q)
	sent := c.ask(q.addr, remoting.RequestSendMessageV2, body, "a", "pg", "b", topic, "c", "TBW102", "d", "4", "e", id,
		"f", "0", "g", "1", "h", "0", "n", q.broker)
	if sent.Code != 0 || sent.GetString("queueId") != id {
		c.t.Fatalf("send to %v: %d %s, queue %s", q, sent.Code, sent.Remark, sent.GetString("queueId"))
	}
	offset := sent.GetString("queueOffset")
	var pulled *remoting.Command
	c.await("the message is in its queue", func() bool {
		pulled = c.ask(q.addr, remoting.RequestPullMessage, "", "consumerGroup", "TOOLS_CONSUMER", "topic", topic,
			"queueId", id, "queueOffset", offset, "maxMsgNums", "1", "sysFlag", "4", "commitOffset", "0",
			"suspendTimeoutMillis", "0", "subscription", "*", "subVersion", "0", "expressionType", "TAG")
		return pulled.Code != remoting.ResponsePullRetryImmediately
	})
	if pulled.Code != 0 || !strings.Contains(string(pulled.Body), body) {
		c.t.Errorf("pull from %v at %s: %d %s", q, offset, pulled.Code, pulled.Remark)
	}
	end := c.ask(q.addr, remoting.RequestGetMaxOffset, "", "topic", topic, "queueId", id)
	if got, want := end.GetString("offset"), pulled.GetString("nextBeginOffset"); got != want {
		c.t.Errorf("%v ends at %q, want %s", q, got, want)
	}
}

func noFlags(int) []string { return nil }

// TestStandbyNameByTopic: a new cluster has RocketMQ's routes and no standby port. A topic gets the name and loses it
// while the cluster runs, and entry N of its list is always queue N mod Q.
func TestStandbyNameByTopic(t *testing.T) {
	t.Parallel()
	c := newRoutedCluster(t).start(noFlags)
	c.run("topic", "create", "plain", "--queues", "5")
	c.awaitList("plain", 5)
	for _, port := range c.ports {
		if s := nodeStatusOf(loopback(port)); s != nil && (s.Standby.InUse || s.Standby.Address != "") {
			t.Errorf("%s of a new cluster: %+v", s.NodeID, s.Standby)
		}
	}
	if names := c.clusterTable().BrokerAddrTable; len(names) != 1 {
		t.Errorf("the brokers of a new cluster are %v", names)
	}

	c.run("topic", "create", "quick", "--queues", "3", "--standby")
	for n, q := range c.awaitList("quick", 6) {
		if q.id != n%3 {
			t.Errorf("entry %d is queue %d", n, q.id)
		}
		c.roundTrip("quick", q)
	}
	c.awaitList("plain", 5)
	c.awaitStatus("standby names: on for chosen topics", "nothing is known to be wrong")
	if out := c.run("topic", "describe", "quick"); !strings.Contains(out, "standby name raftmq-a-standby at") {
		t.Errorf("topic describe says %s", out)
	}
	if clusters := c.clusterTable().ClusterAddrTable; !slices.Equal(clusters["DefaultCluster"], []string{"raftmq-a"}) ||
		!slices.Equal(clusters["DefaultCluster-standby"], []string{"raftmq-a-standby"}) {
		t.Errorf("the clusters are %v", clusters)
	}

	c.run("topic", "set", "quick", "--queues", "4")
	c.awaitList("quick", 8)
	if out := c.run("topic", "set", "quick", "--standby=no"); !strings.Contains(out, "no standby name") {
		t.Errorf("topic set says %s", out)
	}
	c.awaitList("quick", 4)
	if out := c.run("topic", "set", "plain", "--standby"); !strings.Contains(out, "standby name raftmq-a-standby") {
		t.Errorf("topic set says %s", out)
	}
	c.run("topic", "delete", "plain")
	c.run("topic", "create", "plain", "--queues", "2")
	c.await("the choice ends with its topic", func() bool { return len(c.clusterTable().BrokerAddrTable) == 1 })
	if _, _, err := runRaftmq(t, "", "topic", "set", "plain", "--standby=sometimes", "--name-servers",
		loopback(c.ports[0])); err == nil || !strings.Contains(err.Error(), "true or false, or auto") {
		t.Errorf("a value that is none: %v", err)
	}
}

// mapPort forwards a port to another one, as a container runtime does.
func mapPort(t *testing.T, outer, inner int) net.Listener {
	l, err := net.Listen("tcp", loopback(outer))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer from.Close()
				to, err := net.Dial("tcp", loopback(inner))
				if err != nil {
					return
				}
				go func() {
					defer to.Close()
					_, _ = io.Copy(to, from)
				}()
				_, _ = io.Copy(from, to)
			}()
		}
	}()
	return l
}

// TestStandbyNameBehindPortMapping: routes name only standby addresses that are known to work, and the status says
// what is missing or does not answer.
func TestStandbyNameBehindPortMapping(t *testing.T) {
	t.Parallel()
	c := newRoutedCluster(t)
	var outer [3]int
	mapped := func(i int) []string { return []string{"--client-advertise", loopback(outer[i])} }
	for i := range outer {
		outer[i] = freePorts(t, 1)
		mapPort(t, outer[i], c.ports[i])
	}
	c.start(func(i int) []string { return append(mapped(i), "--standby-names") })
	c.run("topic", "create", "far", "--queues", "2")
	c.awaitStatus("n1: routes name no standby port", "n3: routes name no standby port", "--standby-advertise")
	c.awaitList("far", 2)

	standby := loopback(outer[1] + 1)
	mapping := mapPort(t, outer[1]+1, c.ports[1]+6)
	_ = c.servers[1].cmd.Process.Kill()
	<-c.servers[1].done
	c.startNode(1, append(mapped(1), "--standby-advertise", standby)...)
	c.run("cluster", "wait", "--timeout", "60s")
	last := c.awaitList("far", 4)[3]
	if last.addr != standby {
		t.Fatalf("the standby name is at %s, want %s", last.addr, standby)
	}
	c.roundTrip("far", last)
	if status := c.run("cluster", "status"); strings.Contains(status, "does not answer from here") {
		t.Errorf("with all mappings the status says %s", status)
	}
	_ = mapping.Close()
	c.awaitStatus("n2: routes name " + standby + ", which does not answer from here")
}
