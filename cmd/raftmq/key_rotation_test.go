package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/security"
	"raftmq/scripts/testkit"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TestRotateClusterKey follows docs/security.md while each node takes sends, two of them over their open connections
// to the leader. No send is refused, the old key is refused in the end, and nodes start with the new key alone.
func TestRotateClusterKey(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("nodes read their folders every five seconds")
	}
	c, dir := startSecured(t)
	tools := "--credentials=" + filepath.Join(dir, "tools.yml")
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", tools, c.nameServers())
	mustRunRaftmq(t, "", "topic", "create", "T", tools, c.nameServers())
	folder, err := security.Read(filepath.Join(dir, "n1"))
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
