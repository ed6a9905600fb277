package processtest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func (s *server) terminate() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil && s.runs() {
		s.t.Fatal(err)
	}
}

func (s *server) runs() bool {
	select {
	case <-s.done:
		return false
	default:
		return true
	}
}

func (s *server) awaitLog(text string) {
	s.t.Helper()
	testkit.Eventually(s.t, "the log says "+text, func() bool { return strings.Contains(s.stderr.String(), text) })
}

// leader waits until a node of the cluster accepts writes, and returns its index.
func (c *routedCluster) leader() (leader int) {
	c.t.Helper()
	c.await("a leader", func() bool {
		leader = slices.IndexFunc(c.ports[:], func(port int) bool {
			s := nodeStatusOf(loopback(port))
			return s != nil && s.Ready
		})
		return leader >= 0
	})
	return leader
}

// health returns the answer of /health/ready of the node with a client port, or "" if there is none.
func health(port int) string {
	resp, err := http.Get("http://" + loopback(port+3) + "/health/ready")
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.Status + " " + string(body)
}

// TestSIGTERMDrains: a leader that is told to stop transfers leadership and forwards writes. A second node neither
// drains nor stops while the first is missing, and nodes that are all told to stop do not wait for each other.
func TestSIGTERMDrains(t *testing.T) {
	t.Parallel()
	flags := []string{"--drain-on-stop", "1h"}
	c := newRoutedCluster(t).start(func(int) []string { return flags })
	c.run("topic", "create", "orders")
	first := c.leader()
	c.servers[first].terminate()
	c.servers[first].awaitLog("has transferred leadership and forwards writes")
	sent := c.ask(loopback(c.ports[first]), remoting.RequestSendMessageV2, "on an old route", "a", "pg", "b", "orders",
		"c", "TBW102", "d", "4", "e", "0", "f", "0", "g", "1", "h", "0")
	if sent.Code != remoting.ResponseSuccess {
		t.Errorf("a send to the draining node: %d %s", sent.Code, sent.Remark)
	}

	second := 3 - first - c.leader()
	at := "--name-servers=" + loopback(c.ports[second])
	refused := func(why string) {
		t.Helper()
		if out, _, err := runRaftmq(t, "", "node", "drain", at); err == nil || !strings.Contains(err.Error(), why) ||
			!strings.Contains(err.Error(), "needs 2 of its 3 voters") || !strings.Contains(err.Error(), "--force") {
			t.Errorf("drain of a second node: %s%v, want %q", out, err, why)
		}
	}
	refused(fmt.Sprintf("n%d ", first+1))
	testkit.Eventually(t, "a further signal ends the drain", func() bool {
		c.servers[first].terminate()
		return !c.servers[first].runs() || strings.Contains(c.servers[first].stderr.String(), "ending the drain")
	})
	if status := c.servers[first].exit(); status != 0 {
		t.Errorf("exit status %d:\n%s", status, c.servers[first].stderr.String())
	}
	refused(fmt.Sprintf("n%d does not answer", first+1))
	mustRunRaftmq(t, "", "node", "drain", "--force", "--detach", at)
	mustRunRaftmq(t, "", "node", "drain", "--cancel", at)

	c.servers[second].terminate()
	c.servers[second].awaitLog("cannot be drained now")
	mustRunRaftmq(t, "while a node waits to stop\n", "produce", "--topic", "orders", at)
	c.startNode(first, flags...)
	c.servers[second].awaitLog("drained: state=") // It may first wait until clients know the other node.
	if status := c.servers[second].exit(); status != 0 {
		t.Errorf("after the first node is back: exit status %d:\n%s", status, c.servers[second].stderr.String())
	}

	c.startNode(second, flags...)
	c.run("cluster", "wait", "--timeout", "60s")
	for _, s := range c.servers {
		s.terminate()
	}
	for _, s := range c.servers {
		if status := s.exit(); status != 0 {
			t.Errorf("all at once: exit status %d:\n%s", status, s.stderr.String())
		}
	}
}

// TestStopWaitsForBalancers: a node with a gRPC client waits before it begins to drain, which sends that client away.
func TestStopWaitsForBalancers(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	flags := append([]string{"--bootstrap-expect=1", "--drain-on-stop=1h"}, smallFiles...)
	s := startServer(t, serverArgs(t.TempDir(), port, flags...)...)
	s.ready(port)
	conn, err := grpc.NewClient("passthrough:///"+loopback(port), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := pb.NewMessagingServiceClient(conn).Heartbeat(t.Context(), &pb.HeartbeatRequest{},
		grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	s.endBy(syscall.SIGTERM)
	if _, after, _ := strings.Cut(s.stderr.String(), "gRPC clients were kept"); !strings.Contains(after, "draining") {
		t.Errorf("the node has not waited before its drain:\n%s", s.stderr.String())
	}
}

// TestNextLeaderIsKnownToClients: a leader that stops does not hand over to the node that has just been restarted.
func TestNextLeaderIsKnownToClients(t *testing.T) {
	t.Parallel()
	c := newRoutedCluster(t).start(noFlags)
	restart := func(i int, between func()) {
		c.servers[i].terminate()
		c.servers[i].exit()
		between()
		c.startNode(i)
		c.run("cluster", "wait", "--timeout", "120s")
	}
	// On a busy machine the older node may be too slow to be chosen, so a few misses are allowed.
	for hits, misses := 0, 0; hits < 3; {
		old := c.leader()
		restarted, settled := (old+1)%3, (old+2)%3
		restart(restarted, func() {})
		restart(old, func() {
			if c.leader() == settled {
				hits++
			} else if misses++; misses == 3 {
				t.Fatalf("n%d does not lead although it has been up for longer:\n%s", settled+1,
					c.servers[old].stderr.String())
			}
		})
	}
}

// TestClusterSizeFile follows a StatefulSet: a node is ready only with its vote, nodes above the wanted size are
// removed once they are gone and come back with their data, and a node that has left stays out.
func TestClusterSizeFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	size := filepath.Join(dir, "size")
	resize := func(text string) {
		if err := os.WriteFile(size, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var ports [4]int
	var pods [4]*server
	for i := range ports {
		ports[i] = freePorts(t, 3)
	}
	start := func(i int, flags ...string) {
		id := fmt.Sprint("mq-", i)
		pods[i] = startServer(t, serverArgs(filepath.Join(dir, id), ports[i], append(flags, "--node-id", id,
			"--bootstrap-expect=3", "--cluster-size-file", size, "--mapped-file-size-commit-log=1MiB",
			"--max-hash-slot-num=1000", "--max-index-num=4000", "--join", loopback(ports[(i+1)%3]+2))...)...)
	}
	awaitHealth := func(i int, want string) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprintf("mq-%d answers %q", i, want), func() bool {
			return strings.Contains(health(ports[i]), want)
		})
	}
	awaitLast := func(state string) {
		t.Helper()
		testkit.Eventually(t, "mq-3 is "+state, func() bool {
			s := nodeStatusOf(loopback(ports[0]))
			return s != nil && slices.ContainsFunc(s.Peers, func(p api.PeerStatus) bool {
				return p.NodeID == "mq-3" && p.Gossip+" "+p.Suffrage == state
			})
		})
	}
	resize("4\n")
	for i := range 3 {
		start(i)
	}
	awaitHealth(0, "200 OK")
	// The leader cannot ask this node how far it is, so it gets no vote.
	start(3, "--client-advertise", loopback(freePorts(t, 0)))
	awaitHealth(3, "this node has no vote yet")
	pods[3].terminate()
	pods[3].exit()
	start(3)
	awaitHealth(3, "200 OK")
	awaitLast("alive voter")

	pods[3].terminate()
	awaitLast("failed voter")
	resize("3\r\n")
	awaitLast("failed none")
	start(3) // The file may be late: a node that runs is a member whatever it says.
	awaitLast("alive voter")
	awaitHealth(3, "200 OK")

	mustRunRaftmq(t, "", "node", "leave", "--name-servers", loopback(ports[3]))
	pods[3].exit()
	start(3)
	if status, last := pods[3].exit(), lastLine(pods[3].stderr.String()); status != 1 ||
		!strings.Contains(last, "has left its cluster") {
		t.Errorf("a node that has left is started again: exit status %d, %s", status, last)
	}

	resize("three")
	start(3)
	if status := pods[3].exit(); status != 1 || !strings.Contains(pods[3].stderr.String(), `holds "three"`) {
		t.Errorf("a file without a number: exit status %d, %s", status, pods[3].stderr.String())
	}
}
