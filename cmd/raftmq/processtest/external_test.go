package processtest

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// natCluster is a cluster whose external ports are published under other ports.
type natCluster struct {
	*routedCluster
	outer [3]int // the published external port of each node; the published standby port is the next one
}

// trap accepts connections at a port and counts them, until it is closed.
func trap(t *testing.T, port int, count *atomic.Int64) net.Listener {
	l, err := net.Listen("tcp", loopback(port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			count.Add(1)
			_ = c.Close()
		}
	}()
	return l
}

// addresses returns all addresses in a topic's route, sorted, and those of broker 0.
func (c *natCluster) addresses(asked, topic string) (all, first []string) {
	c.t.Helper()
	var route remoting.TopicRouteData
	resp := c.ask(asked, remoting.RequestGetRouteInfoByTopic, "", "topic", topic)
	if err := route.Decode(resp.Body); resp.Code != 0 || err != nil {
		c.t.Fatalf("route of %s at %s: %d %s, %v", topic, asked, resp.Code, resp.Remark, err)
	}
	for _, b := range route.BrokerDatas {
		first = append(first, b.BrokerAddrs[0])
		for _, addr := range b.BrokerAddrs {
			all = append(all, addr)
		}
	}
	slices.Sort(all)
	return all, first
}

func (c *natCluster) send(addr, topic string) *remoting.Command {
	c.t.Helper()
	return c.ask(addr, remoting.RequestSendMessageV2, "from "+addr, "a", "pg", "b", topic, "c", "TBW102", "d", "4",
		"e", "0", "f", "0", "g", "1", "h", "0")
}

// checkSide checks everything that names an address, as it is answered at one side's ports.
func (c *natCluster) checkSide(ports [3]int) {
	t, leader := c.t, c.leader()
	want := []string{loopback(ports[0]), loopback(ports[1]), loopback(ports[2])}
	leads, follows := want[leader], want[(leader+1)%3]
	slices.Sort(want)
	for _, asked := range want {
		c.await("the route at "+asked+" names its side", func() bool {
			all, first := c.addresses(asked, "plain")
			return slices.Equal(all, want) && first[0] == leads
		})
		var info remoting.ClusterInfo
		err := info.Decode(c.ask(asked, remoting.RequestGetBrokerClusterInfo, "").Body)
		if got := info.BrokerAddrTable["raftmq-a"].BrokerAddrs[0]; err != nil || got != leads {
			t.Errorf("the cluster table at %s names %s, want %s: %v", asked, got, leads, err)
		}
	}
	if refused := c.send(follows, "plain"); refused.Code != remoting.ResponseServiceNotAvailable ||
		!strings.Contains(refused.Remark, " at "+leads+".") {
		t.Errorf("a send to the follower at %s: %d %s", follows, refused.Code, refused.Remark)
	}
	// A follower that drains forwards the send, and the leader must still know the side.
	mustRunRaftmq(t, "", "node", "drain", "--force", "--detach", "--name-servers", follows)
	defer mustRunRaftmq(t, "", "node", "drain", "--cancel", "--name-servers", follows)
	for _, asked := range []string{leads, follows} {
		sent := c.send(asked, "plain")
		host, offset, err := record.ParseMessageID(sent.GetString("msgId"))
		if err != nil || host.String() != leads {
			t.Fatalf("the id of a send at %s names %s, want %s: %s %v", asked, host, leads, sent.Remark, err)
		}
		var m record.Message
		viewed := c.ask(asked, remoting.RequestViewMessageByID, "", "offset", strconv.FormatInt(offset, 10))
		if _, err := record.Decode(viewed.Body, &m); err != nil || m.StoreHost.String() != leads {
			t.Errorf("a tool at %s sees the store host %s, want %s: %v", asked, m.StoreHost, leads, err)
		}
		c.await("a tool finds the message by its id", func() bool {
			return c.ask(asked, remoting.RequestQueryMessage, "", "topic", "plain", "key", sent.GetString("msgId"),
				"maxNum", "1", "beginTimestamp", "0", "endTimestamp", "9000000000000", "_UNIQUE_KEY_QUERY",
				"true").Code == 0
		})
		pulled := c.ask(leads, remoting.RequestPullMessage, "", "consumerGroup", "TOOLS_CONSUMER", "topic", "plain",
			"queueId", "0", "queueOffset", sent.GetString("queueOffset"), "maxMsgNums", "1", "sysFlag", "6",
			"commitOffset", "0", "suspendTimeoutMillis", "20000", "subscription", "*", "subVersion", "0")
		if _, err := record.Decode(pulled.Body, &m); err != nil || m.StoreHost.String() != loopback(c.ports[leader]) {
			t.Errorf("the stored host of a send at %s is %s: %s %v", asked, m.StoreHost, pulled.Remark, err)
		}
	}
	c.await("the status at "+follows+" reaches all nodes on its side", func() bool {
		status, _, err := runRaftmq(t, "", "cluster", "status", "--name-servers", follows)
		return err == nil && strings.Contains(status, leads) && !strings.Contains(status, "routes name")
	})
}

// TestInsideAndOutside: a cluster forms while its external addresses lead nowhere, and never needs them. Each side is
// told its own addresses, and commands say which address does not answer and which setting changes it.
func TestInsideAndOutside(t *testing.T) {
	t.Parallel()
	c := &natCluster{routedCluster: newRoutedCluster(t)}
	var dialled atomic.Int64
	var traps []net.Listener
	for i := range c.outer {
		c.outer[i] = freePorts(t, 1)
		traps = append(traps, trap(t, c.outer[i], &dialled), trap(t, c.outer[i]+1, &dialled))
	}
	c.start(func(i int) []string {
		return []string{"--standby-names=false",
			"--external-address", loopback(c.ports[i] + 6), "--external-advertise", loopback(c.outer[i]),
			"--external-standby-address", loopback(c.ports[i] + 7),
			"--external-standby-advertise", loopback(c.outer[i] + 1)}
	})
	c.run("topic", "create", "plain")
	c.run("topic", "create", "spare", "--standby")
	dialled.Store(0) // Each node has checked its addresses at its start, on a busy machine more than once.
	c.checkSide(c.ports)
	if resp, err := http.Get("http://" + loopback(c.ports[0]+3) + "/v1/cluster"); err != nil ||
		resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("the console's page of the cluster: %v, %v", resp, err)
	}
	if n := dialled.Load(); n > 0 {
		t.Errorf("external addresses were dialled %d times from inside after the start", n)
	}

	leader := c.leader()
	want := fmt.Sprintf("n%d: routes name %s, which does not answer from here", leader+1, loopback(c.outer[leader]))
	for _, asked := range []int{leader, (leader + 1) % 3} {
		for _, command := range [][]string{{"cluster", "status"}, {"topic", "describe", "plain", "--timeout=2s"}} {
			c.await(fmt.Sprintf("%v at n%d says %q", command, asked+1, want), func() bool {
				said := fmt.Sprint(runRaftmq(t, "", append(command, "--name-servers", loopback(c.ports[asked]+6))...))
				return strings.Contains(said, want) && strings.Contains(said, "--external-advertise")
			})
		}
	}

	for i, port := range c.outer {
		_, _ = traps[2*i].Close(), traps[2*i+1].Close()
		mapPort(t, port, c.ports[i]+6)
		mapPort(t, port+1, c.ports[i]+7)
	}
	c.checkSide(c.outer)
	c.checkStandbyAndVIP()
	c.checkAdvertise()
}

func (c *natCluster) checkStandbyAndVIP() {
	var first []string
	c.await("an external standby name", func() bool {
		_, first = c.addresses(loopback(c.ports[0]+4), "spare") // the VIP channel of the external port
		return len(first) == 2
	})
	if !slices.ContainsFunc(c.outer[:], func(port int) bool { return loopback(port+1) == first[1] }) {
		c.t.Fatalf("the external standby name is at %s", first[1])
	}
	host, _, err := record.ParseMessageID(c.send(first[1], "spare").GetString("msgId"))
	if err != nil || host.String() != first[0] {
		c.t.Errorf("the id of a send to the external standby name names %s, want %s: %v", host, first[0], err)
	}
}

func (c *natCluster) checkAdvertise() {
	leader, port := c.leader(), freePorts(c.t, 0)
	moved, at := fmt.Sprint("localhost:", port), "--name-servers="+loopback(c.ports[leader])
	mapPort(c.t, port, c.ports[leader]+6)
	for _, wrong := range []string{"localhost", "0.0.0.0:9", "host:99999"} {
		if _, _, err := runRaftmq(c.t, "", "node", "advertise", wrong, at); err == nil ||
			!strings.Contains(err.Error(), wrong) {
			c.t.Errorf("advertise %s: %v", wrong, err)
		}
	}
	mustRunRaftmq(c.t, "", "node", "advertise", moved, at)
	c.await("another node names the new address", func() bool {
		_, first := c.addresses(loopback(c.outer[(leader+1)%3]), "plain")
		return first[0] == moved
	})
	if host, _, err := record.ParseMessageID(c.send(moved, "plain").GetString("msgId")); host.String() !=
		loopback(port) {
		c.t.Errorf("the id of a send at %s names %s: %v", moved, host, err)
	}
}
