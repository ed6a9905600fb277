package processtest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/keys"
)

// TestRepairWithAccessControl: a follower fetches damaged log bytes from nodes that serve only signed requests, also if
// that is its first request to them.
func TestRepairWithAccessControl(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t)
	tools := "--credentials=" + filepath.Join(dir, "tools.yml")
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", tools, c.nameServers())
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 1000)+"\n", 30), "produce", "--topic", "t", tools,
		c.nameServers())
	folder, err := keys.Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	admin := client.With(t.Context(), client.Options{Credentials: client.Credentials(folder.Administrator)})
	victim := 0
	if strings.Contains(mustRunRaftmq(t, "", "cluster", "leader", tools, c.nameServers()), c.addr(0)) {
		victim = 1
	}
	await := func(what string, ok func(*api.NodeStatus) bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			if s, err := client.NodeStatus(admin, c.addr(victim)); err == nil && ok(s) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("waited for %s\n%s", what, tail(c.servers[victim].stderr.String()))
			}
		}
	}
	await("the messages", func(s *api.NodeStatus) bool { return s.LogMax > 30_000 })
	// What a snapshot covers is not applied again from the Raft log, so only a peer can repair it.
	if err := client.Operate(admin, []string{c.addr(victim)}, api.TakeSnapshot, api.Empty{}, nil); err != nil {
		t.Fatal(err)
	}
	c.kill(victim)
	f, err := os.OpenFile(filepath.Join(c.dirs[victim], "store", "commitlog", fmt.Sprintf("%020d", 0)), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte("damage"), 10_000); err != nil {
		t.Fatal(err)
	}
	c.start(victim)
	await("the repair", func(s *api.NodeStatus) bool {
		return s.Repair != nil && s.Repair.Repaired > 0 && len(s.Repair.Damaged) == 0
	})
}

// TestHTTPOutlastsTheReplica: one connection to the HTTP port is served before, while and after the node closes its
// replica and opens another one.
func TestHTTPOutlastsTheReplica(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	address := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", port+i) }
	c := &trio{t: t, dirs: [3]string{t.TempDir(), t.TempDir(), t.TempDir()}}
	c.own = func(i int) []string { return []string{"--http-address", address(i)} }
	c.startAll()
	follower := (c.healthy() + 1) % 3
	conn, err := net.Dial("tcp", address(follower))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answers := bufio.NewReader(conn)
	get := func(path string) string {
		t.Helper()
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
		resp, err := http.ReadResponse(answers, nil)
		if err != nil {
			t.Fatalf("%s: %v\n%s", path, err, tail(c.servers[follower].stderr.String()))
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	get("/v1/status")
	rejoin := api.RejoinRequest{NodeID: fmt.Sprintf("n%d", follower+1), Reason: "a test says so"}
	// The node turns its clients away at once, so the answer may not arrive.
	_ = client.Operate(t.Context(), []string{c.addr(follower)}, api.Rejoin, rejoin, nil)
	c.await("the new replica", func(s [3]*api.NodeStatus) bool {
		get("/metrics")
		return len(s[follower].Aside) == 1 && s[follower].CaughtUp
	})
	if status := get("/v1/status"); !strings.Contains(status, rejoin.Reason) ||
		!strings.Contains(status, `"caughtUp":true`) {
		t.Errorf("the status is not the new replica's: %s", status)
	}
}
