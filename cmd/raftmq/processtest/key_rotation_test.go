package processtest

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// TestRotateClusterKey changes the files by hand while each node takes sends, two of them over their open connections
// to the leader. No send is refused, the old key is refused in the end, and nodes start with the new key alone.
func TestRotateClusterKey(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t)
	tools := "--credentials=" + filepath.Join(dir, "tools.yml")
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", tools, c.nameServers())
	mustRunRaftmq(t, "", "topic", "create", "T", tools, c.nameServers())
	folder, err := keys.Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	admin := client.With(t.Context(), client.Options{Credentials: client.Credentials(folder.Administrator)})
	pace := time.Tick(50 * time.Millisecond) // other tests run at the same time
	sendUntil := func(logged string, times int) {
		t.Helper()
		for _, s := range c.servers {
			testkit.Eventually(t, logged, func() bool {
				<-pace
				seen := strings.Count(s.stderr.String(), logged) >= times
				return c.sendToEach(admin) && seen
			})
		}
	}
	old, next := folder.ClusterKeys[0], bytes.Repeat([]byte{9}, auth.KeySize)
	writeClusterKeys(t, dir, next)
	sendUntil("is sealed with a key that was removed", 1)
	for step, keys := range [][][]byte{{old, next}, {next, old}, {next}} {
		writeClusterKeys(t, dir, keys...)
		sendUntil("security folder changed", step+1)
	}

	key, err := auth.NewClusterKey(old)
	if err != nil {
		t.Fatal(err)
	}
	formerNode := client.With(t.Context(), client.Options{
		Credentials: client.Credentials{AccessKey: auth.NodeUser, SecretKey: key.NodeSecret()},
	})
	for i := range c.servers {
		if resp := c.sendAs(formerNode, i); resp.Code != remoting.ResponseNoPermission {
			t.Errorf("a request with the old key: %d %s", resp.Code, resp.Remark)
		}
		c.kill(i)
	}
	for i := range c.servers {
		c.start(i)
	}
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", tools, c.nameServers())
	for _, s := range c.servers {
		if strings.Contains(s.stderr.String(), "created the first administrator") {
			t.Error("the new key does not open the administrator's secret")
		}
	}
}

// writeClusterKeys replaces cluster.key of three nodes.
func writeClusterKeys(t *testing.T, dir string, keys ...[]byte) {
	t.Helper()
	var text []byte
	for _, key := range keys {
		text = append(base64.StdEncoding.AppendEncode(text, key), '\n')
	}
	for i := range 3 {
		path := filepath.Join(dir, fmt.Sprintf("n%d", i+1), "cluster.key")
		if err := os.WriteFile(path+".new", text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
}

// sendToEach reports whether each node has acknowledged a send. A refusal of access control fails the test.
func (c *trio) sendToEach(ctx context.Context) bool {
	c.t.Helper()
	all := true
	for i := range c.servers {
		resp := c.sendAs(ctx, i)
		if resp.Code == remoting.ResponseNoPermission {
			c.t.Fatalf("a send to n%d: %s", i+1, resp.Remark)
		}
		all = all && resp.Code == remoting.ResponseSuccess
	}
	return all
}

// sendAs sends a message to a node with the credentials of ctx.
func (c *trio) sendAs(ctx context.Context, i int) *remoting.Command {
	c.t.Helper()
	conn, err := client.Dial(ctx, c.addr(i))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Invoke(ctx, sendCommand("T", "x"))
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// TestKeysFromOnePlace: keys are replaced while each node takes sends, steps in a wrong order are refused, and a
// machine with the keys but another authority's certificate is not added.
func TestKeysFromOnePlace(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t)
	args := func(line string) []string {
		return append(strings.Fields(strings.ReplaceAll(line, "DIR", dir)), "--credentials", dir+"/tools.yml",
			"--tls-ca", dir+"/ca.pem", "--timeout", "120s", c.nameServers())
	}
	run := func(line string) string { return mustRunRaftmq(t, "", args(line)...) }
	refused := func(line, says string) {
		t.Helper()
		if _, _, err := runRaftmq(t, "", args(line)...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", line, err)
		}
	}
	run("cluster wait")
	run("topic create T")
	before, err := keys.Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	old := api.KeyID(before.ClusterKeys[0])
	run("security keys add DIR --kind gossip")
	refused("security keys remove DIR "+old, "is in use on n1, n2, n3")
	refused("security keys use DIR 00000000", "only 0 of 3 nodes")
	rotated := make(chan error, 1)
	go func() {
		_, _, err := runRaftmq(t, "", args("security keys rotate DIR")...)
		rotated <- err
	}()
	admin := client.With(t.Context(), client.Options{Credentials: client.Credentials(before.Administrator)})
	pace := time.Tick(20 * time.Millisecond)
	testkit.Eventually(t, "the keys are replaced", func() bool {
		<-pace
		done := len(rotated) > 0
		return c.sendToEach(admin) && done
	})
	list := run("security keys list")
	former, _ := os.ReadFile(filepath.Join(dir, "former-cluster.key"))
	oldText := base64.StdEncoding.EncodeToString(before.ClusterKeys[0])
	if err := <-rotated; err != nil || strings.Count(list, "n1,n2,n3") != 4 || strings.Count(list, "\n") != 3 ||
		strings.Contains(list, old) || string(former) != oldText+"\n" {
		t.Fatalf("%v\n%s", err, list)
	}
	now, _ := keys.Read(filepath.Join(dir, "n1"))
	if log := c.servers[0].stderr.String(); !strings.Contains(log, "remove-key="+old) ||
		strings.Contains(log, base64.StdEncoding.EncodeToString(now.ClusterKeys[0])) {
		t.Errorf("the audit log lacks the change, or has a key:\n%s", tail(log))
	}

	for id, test := range map[string]struct{ files, logged string }{
		"n8": {"gossip.key", "node without the cluster key"},
		"n9": {"gossip.key cluster.key", "node n9: it is not added"},
	} {
		foreign := filepath.Join(t.TempDir(), "security")
		mustRunRaftmq(t, "", "security", "init", foreign, "--node", id+"=127.0.0.1")
		for _, name := range strings.Fields(test.files) {
			key, _ := os.ReadFile(filepath.Join(dir, name))
			if err := os.WriteFile(filepath.Join(foreign, id, name), key, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		startServer(t, serverArgs(filepath.Join(foreign, "data"), freePorts(t, 8), "--node-id", id, "--security-dir",
			filepath.Join(foreign, id), "--join", fmt.Sprint("127.0.0.1:", c.ports[0]+2))...)
		testkit.Eventually(t, test.logged, func() bool {
			<-pace
			return strings.Contains(c.servers[0].stderr.String()+c.servers[1].stderr.String()+
				c.servers[2].stderr.String(), test.logged)
		})
	}
	ask := &remoting.Command{Code: remoting.RequestGetBrokerClusterInfo}
	resp, err := client.NewCluster([]string{c.addr(0)}).InvokeAny(admin, ask)
	if err != nil || regexp.MustCompile(`"[4-9]":`).Match(resp.Body) {
		t.Errorf("a foreign machine is in the routes: %v %+v", err, resp)
	}
}
