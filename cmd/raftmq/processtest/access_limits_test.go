package processtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// securedNode is a cluster of one that enforces access control.
type securedNode struct {
	*server
	addr, data, dir string
}

func startSecuredNode(t *testing.T) *securedNode {
	t.Helper()
	port := freePorts(t, 8)
	n := &securedNode{addr: fmt.Sprint("127.0.0.1:", port), data: filepath.Join(t.TempDir(), "data"), dir: t.TempDir()}
	mustRunRaftmq(t, "", "security", "init", n.path("security"), "--node", "n1=127.0.0.1")
	n.server = startServer(t, serverArgs(n.data, port, "--node-id", "n1", "--bootstrap-expect", "1",
		"--security-dir", n.path("security/n1"), "--tls-mode", "permissive")...)
	n.as("security/tools", "cluster wait --timeout 120s")
	return n
}

func (n *securedNode) path(name string) string { return filepath.Join(n.dir, name) }

func (n *securedNode) args(user, line string) []string {
	return append(strings.Fields(line), "--credentials", n.path(user+".yml"), "--name-servers", n.addr)
}

// as runs a command as the user whose keys are in USER.yml.
func (n *securedNode) as(user, line string) string {
	n.t.Helper()
	return mustRunRaftmq(n.t, "", n.args(user, line)...)
}

func (n *securedNode) admin(line string) string {
	n.t.Helper()
	return n.as("security/tools", line+" --timeout 120s")
}

func (n *securedNode) newUser(name string) client.Credentials {
	n.t.Helper()
	n.admin("user create " + name + " --output " + n.path(name+".yml"))
	credentials, err := keys.ReadCredentials(n.path(name + ".yml"))
	if err != nil {
		n.t.Fatal(err)
	}
	return client.Credentials(credentials)
}

// TestUserUnderMemoryCap: a user without permissions and strangers send many times the node's memory. The node stays
// up under a cap of 2 GiB, serves another user meanwhile, and the administrator gets rid of the first.
func TestUserUnderMemoryCap(t *testing.T) {
	if testkit.Race() {
		t.Skip("scripts/test runs it without the race detector, which takes several times the node's memory")
	}
	n := startSecuredNode(t)
	greedy := n.newUser("greedy")
	n.newUser("shop")
	n.admin("acl set shop --topic orders --allow pub")
	n.admin("topic create orders")
	const memory = 2 << 30
	testkit.CapMemory(t, n.cmd.Process.Pid, memory)
	unfinished := append(binary.BigEndian.AppendUint32(nil, 15<<20), make([]byte, 15<<20-1)...)
	hello := greedy.Frames().Sign(remoting.AppendFrame(nil, &remoting.Command{Code: api.ListTopics.Code}))
	var writers sync.WaitGroup
	for i := range 440 {
		c, err := net.Dial("tcp", n.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		writers.Go(func() {
			if i%11 != 0 { // the others stay strangers
				_, _ = c.Write(hello)
			}
			_, _ = c.Write(unfinished) // the node closes most of them
		})
	}
	mustRunRaftmq(t, "during the flood\n", n.args("shop", "produce --topic orders --timeout 120s")...)
	writers.Wait()
	if remark := n.joinGroups(n.newUser("joiner")); !strings.Contains(remark, "64 MiB for its clients' groups") {
		t.Errorf("heartbeats end with %q", remark)
	}
	n.admin("user delete greedy")
	testkit.Eventually(t, "the user's connections are closed", func() bool {
		return strings.Contains(n.stderr.String(), "no longer valid: user=greedy")
	})
	mustRunRaftmq(t, "after it\n", n.args("shop", "produce --topic orders --timeout 120s")...)
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.cmd.Process.Pid))
	t.Logf("%s", regexp.MustCompile(`VmHWM:.*`).Find(status))
}

// joinGroups sends heartbeats with new producer groups until one is refused, and returns why.
func (n *securedNode) joinGroups(who client.Credentials) (remark string) {
	ctx, cancel := context.WithTimeout(client.With(n.t.Context(), client.Options{Credentials: who}), 2*time.Minute)
	defer cancel()
	c, err := client.Dial(ctx, n.addr)
	if err != nil {
		n.t.Fatal(err)
	}
	defer c.Close()
	for round := 0; remark == "" && round < 100; round++ {
		body := []byte(`{"clientID":"c","producerDataSet":[`)
		for i := range 19_000 {
			body = fmt.Appendf(body, `{"groupName":"g%d-%d"},`, round, i)
		}
		resp, err := c.Invoke(ctx, &remoting.Command{
			Code: remoting.RequestHeartBeat, Body: append(bytes.TrimSuffix(body, []byte(",")), "]}"...),
		})
		if err != nil {
			n.t.Fatalf("%v\n%s", err, tail(n.stderr.String()))
		}
		remark = resp.Remark
	}
	return remark
}

// TestOneTeam: a user with pub and sub on its own topic and group uses the tools for them, and sees nothing of another
// team. What the node and a backup store is private.
func TestOneTeam(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	for _, team := range []string{"ours", "theirs"} {
		n.newUser(team)
		n.admin("acl set " + team + " --topic " + team + "-* --group " + team + "-* --allow pub,sub")
		n.admin("topic create " + team + "-t")
		mustRunRaftmq(t, "hello\n", n.args(team, "produce --topic "+team+"-t")...)
	}
	n.admin("acl set theirs --topic ours-t --allow sub")
	n.as("theirs", "consume --topic ours-t --group theirs-g --from first --max 1")
	id := regexp.MustCompile(`[0-9A-F]{32}`).FindString(n.as("ours",
		"consume --topic ours-t --group ours-g --from first --max 1 --json"))
	for _, line := range []string{"topic describe ours-t", "topic list", "group list", "group describe ours-g",
		"message trace " + id, "message get " + id} {
		if out := n.as("ours", line); !strings.Contains(out, "ours-") || strings.Contains(out, "theirs") {
			t.Errorf("%s:\n%s", line, out)
		}
	}
	n.admin("acl set ours --topic ours-t --allow sub")
	if _, _, err := runRaftmq(t, "x\n", n.args("ours", "produce --topic ours-t")...); err == nil {
		t.Error("a topic that was made read-only takes a message")
	}

	backup := exec.Command(os.Args[0], n.args("security/tools", "cluster backup "+n.path("backup"))...)
	backup.Env = processEnv()
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, dir := range []string{n.data, n.path("backup")} {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if st, err := os.Stat(path); err == nil && st.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s has mode %v", path, st.Mode())
			}
			return nil
		})
	}
}

// The answer arrives, although the change makes the node close the connection on which it was asked for.
func TestAdministratorReplacesOwnSecret(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	for range 20 {
		n.as("security/tools", "user set administrator --new-secret --output "+n.path("security/tools.yml"))
	}
	n.admin("user list")
}
