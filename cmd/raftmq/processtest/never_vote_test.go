package processtest

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/membership"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// pageOf returns the status code and the body of a node's HTTP page, or the error.
func pageOf(port int, path string) func() string {
	return func() string {
		resp, err := http.Get("http://" + loopback(port+3) + path)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return fmt.Sprint(resp.StatusCode, " ", string(body))
	}
}

// answersHTTP2 reports whether a port answers the first bytes of a gRPC client.
func answersHTTP2(t *testing.T, addr string) bool {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")
	n, _ := c.Read(make([]byte, 1))
	return n > 0
}

// TestMemberThatNeverVotes: one voter and one member that keeps a copy, as clients and operators see them.
func TestMemberThatNeverVotes(t *testing.T) {
	t.Parallel()
	port, farPort, farDir := freePorts(t, 3), freePorts(t, 3), filepath.Join(t.TempDir(), "d")
	startServer(t, serverArgs(filepath.Join(t.TempDir(), "d"), port,
		append(anyDisk, "--bootstrap-expect=1", "--standby-names=true")...)...).ready(port)
	near, far := shell{t, loopback(port)}, shell{t, loopback(farPort)}
	var member *server
	stop := func() {
		_ = member.cmd.Process.Kill()
		<-member.done
	}
	start := func(flags ...string) {
		member = startServer(t, serverArgs(farDir, farPort, slices.Concat(anyDisk, flags,
			[]string{"--node-id=n2", "--standby-names=true", "--join", loopback(port + 2)})...)...)
		near.run("", "cluster wait --nodes n2 --timeout 2m")
	}
	routes := func() string {
		c := newRoutedCluster(t)
		return string(c.ask(near.address, remoting.RequestGetRouteInfoByTopic, "", "topic", "t").Body) +
			string(c.ask(near.address, remoting.RequestGetBrokerClusterInfo, "").Body)
	}
	near.run("a\n", "produce --topic t")
	start("--never-vote")

	eventually(t, far.output("cluster status"), "n2 never votes", "nothing is known to be wrong")
	eventually(t, near.output("cluster peers"), "nonvoter, never votes")
	near.run("", "cluster add n2", "n2 is a member that never votes")
	eventually(t, near.output("cluster upgrade --check"), "n2.*<nil>$")
	eventually(t, near.output("cluster verify"), "n2.*<nil>$")
	near.refused("", "cluster add n2 --promote", "runs with --never-vote")
	near.refused("", "cluster transfer --to n2", "n2 is not a voter")
	near.refused("", "node drain", "no other node could take over")
	far.run("", "node drain")
	far.run("", "node drain --cancel")
	eventually(t, pageOf(farPort, "/health/ready"), "^200")
	eventually(t, pageOf(farPort, "/metrics"), "raftmq_voter 0", "raftmq_voters 1")
	eventually(t, pageOf(farPort, "/v1/cluster"), `^200.*"leader": ?"n1"`, `"neverVotes": ?true`)
	eventually(t, pageOf(farPort, "/v1/topics"), "^503.*console of another node")
	eventually(t, pageOf(port, "/metrics"), "raftmq_never_voter_lag_seconds 0 ")

	// Clients neither learn of it nor are served by it.
	if text := routes(); strings.Contains(text, far.address) || strings.Contains(text, "standby") {
		t.Errorf("routes: %s", text)
	}
	eventually(t, far.output("topic list --timeout 1s"), "serves no clients: use --name-servers "+near.address)
	if answersHTTP2(t, far.address) || !answersHTTP2(t, near.address) {
		t.Error("only the voter must serve gRPC")
	}

	// Without it writes and restarts go on, and its lag grows.
	stop()
	near.run("c\n", "produce --topic t")
	near.run("", "cluster wait --timeout 1m")
	eventually(t, near.output("cluster wait --nodes n2 --timeout 1ms"), "n2 does not answer")
	near.refused("", "cluster upgrade", "level of n2 is unknown")
	eventually(t, pageOf(port, "/metrics"), `raftmq_never_voter_lag_seconds (0\.|[1-9])`)

	// Without the setting it gets a vote and serves. The setting does not take that away.
	start()
	eventually(t, routes, far.address, "standby")
	stop()
	start("--never-vote")
	eventually(t, far.output("cluster status"), "n2: it has a vote, so --never-vote has no effect")
	far.run("d\n", "produce --topic t --timeout 1m")

	// Leaving does, as the warning says.
	far.run("", "node leave --timeout 1m")
	member.exit()
	start("--never-vote")
	eventually(t, near.output("cluster peers"), "nonvoter, never votes")
	near.run("", "cluster remove n2 --force")
	eventually(t, pageOf(farPort, "/health/ready"), "^503")
}

// With keys, a voter that comes back believes only the certificate of the node that it has asked for.
func TestSecuredSiteMeetsItsRecoveredCopy(t *testing.T) {
	t.Parallel()
	dir, ports := t.TempDir(), []int{freePorts(t, 3), freePorts(t, 3)}
	mustRunRaftmq(t, "", "security", "init", dir+"/s", "--node", "n1=127.0.0.1", "--node", "n2=127.0.0.1")
	start := func(n int, flags ...string) *server {
		id := fmt.Sprint("n", n)
		return startServer(t, serverArgs(dir+"/"+id, ports[n-1],
			append(flags, "--node-id", id, "--security-dir", dir+"/s/"+id)...)...)
	}
	run := func(n int, stdin, command string) string {
		return shell{t, loopback(ports[n-1])}.run(stdin, command+" --timeout 2m --tls-ca "+dir+"/s/ca.pem "+
			"--credentials "+dir+"/s/tools.yml")
	}
	nodes := []*server{start(1, "--bootstrap-expect=1"), start(2, "--never-vote", "--join", loopback(ports[0]+2))}
	run(1, "", "cluster wait --nodes n2")
	run(1, "a\n", "produce --topic t")
	run(1, "", "cluster verify")
	for _, s := range nodes {
		_ = s.cmd.Process.Kill()
		<-s.done
	}
	mustRunRaftmq(t, "", "cluster", "recover", "--data-dir", dir+"/n2", "--yes")
	start(2, "--never-vote") // The operator has forgotten to remove it.
	if out := run(2, "", "consume --topic t --group g --from first --max 1"); out != "a\n" {
		t.Errorf("the topic has %q", out)
	}
	if old := start(1); old.exit() != 1 || !strings.Contains(old.stderr.String(), "has replaced by") {
		t.Errorf("the old voter ends with\n%s", tail(old.stderr.String()))
	}
}

// A leader of an earlier release would promote the node. It adds none without a Raft address.
func TestNeverVoteWaitsForItsFeatureLevel(t *testing.T) {
	t.Parallel()
	port, oldPort := freePorts(t, 3), freePorts(t, 0)
	old, err := membership.Open(membership.Config{
		BindAddr: loopback(oldPort),
		Logger:   hclog.NewNullLogger(),
		Tags: membership.Tags{NodeID: "old", ClusterName: "DefaultCluster", BrokerGroup: "raftmq-a", ClusterID: "id",
			HasData: true, ClusterLevel: int(command.LevelNeverVote - 1)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	dir := filepath.Join(t.TempDir(), "d")
	refused := startServer(t, serverArgs(dir, port, "--never-vote", "--bootstrap-expect=3")...)
	if _, err := os.Stat(dir); refused.exit() != 1 || err == nil ||
		!strings.Contains(refused.stderr.String(), "leave bootstrap-expect out") {
		t.Errorf("with --bootstrap-expect: %s", refused.stderr.String())
	}
	startServer(t, serverArgs(dir, port, "--never-vote", "--join", loopback(oldPort))...)
	eventually(t, shell{t, loopback(port)}.output("cluster status"), "needs feature level 6.* raftmq cluster upgrade")
	testkit.Eventually(t, "the old node knows the new one", func() bool { return len(old.Members()) == 2 })
	if m, _ := old.Member("n1"); m.RaftAddr != "" || !m.NeverVotes {
		t.Errorf("it announces %+v", m.Tags)
	}
	if err := old.UpdateTags(func(t *membership.Tags) { t.ClusterLevel++ }); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it announces its Raft address", func() bool {
		m, _ := old.Member("n1")
		return m.RaftAddr == loopback(port+1)
	})
}
