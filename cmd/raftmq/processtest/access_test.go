package processtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// startSecured starts three nodes that enforce access control and forward writes. dir has their security folders.
func startSecured(t *testing.T, flags ...string) (c *trio, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "security")
	var nodes []keys.Node
	for i := range 3 {
		nodes = append(nodes, keys.Node{ID: fmt.Sprintf("n%d", i+1), Hosts: []string{"127.0.0.1"}})
	}
	if err := keys.Create(dir, nodes); err != nil {
		t.Fatal(err)
	}
	var data [3]string
	for i := range data {
		data[i] = filepath.Join(t.TempDir(), "data")
	}
	c = &trio{t: t, dirs: data, more: []string{"--tls-mode", "permissive", "--forward-writes"}}
	c.more = append(c.more, flags...)
	c.own = func(i int) []string { return []string{"--security-dir", filepath.Join(dir, nodes[i].ID)} }
	c.startAll()
	return c, dir
}

// TestAccessControl: three nodes that control access. A follower knows the users too, and checks the writes that it
// passes on.
func TestAccessControl(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t)
	tools := filepath.Join(dir, "tools.yml")
	all := func(i int, args ...string) string {
		t.Helper()
		return mustRunRaftmq(t, "", append(args, "--credentials", tools, "--name-servers", c.addr(i))...)
	}
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", "--credentials", tools, c.nameServers())
	follower := 0
	if strings.Contains(all(0, "cluster", "leader"), c.addr(0)) {
		follower = 1
	}
	credentials := filepath.Join(t.TempDir(), "app.yml")
	if err := os.WriteFile(credentials, []byte(all(follower, "user", "create", "app")), 0o600); err != nil {
		t.Fatal(err)
	}
	all(follower, "topic", "create", "mine")
	all(follower, "topic", "create", "other")
	all(follower, "acl", "set", "app", "--topic", "mine", "--allow", "pub")

	app, err := keys.ReadCredentials(credentials)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(who client.Credentials, cmd *remoting.Command) *remoting.Command {
		t.Helper()
		ctx, cancel := context.WithTimeout(client.With(t.Context(), client.Options{Credentials: who}), 30*time.Second)
		defer cancel()
		conn, err := client.Dial(ctx, c.addr(follower))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		resp, err := conn.Invoke(ctx, cmd)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	user := client.Credentials{AccessKey: app.AccessKey, SecretKey: app.SecretKey}
	var sent *remoting.Command
	testkit.Eventually(t, "the follower forwards a permitted write", func() bool {
		sent = ask(user, sendCommand("mine", "x"))
		return sent.Code == remoting.ResponseSuccess
	})
	view := &remoting.Command{Code: remoting.RequestViewMessageByID}
	view.Set("offset", "0") // the first message of the log
	for _, test := range []struct {
		what string
		who  client.Credentials
		cmd  *remoting.Command
		says string
	}{
		{"a write without permission", user, sendCommand("other", "x"), "user app may not publish to topic other"},
		{"a write without a signature", client.Credentials{}, sendCommand("mine", "x"), "is not signed"},
		{"a write with a wrong secret", client.Credentials{AccessKey: "app", SecretKey: "x"}, sendCommand("mine", "x"),
			"there is no user app with this secret key"},
		{"a message of a topic that it may only send to", user, view, "user app has no permission for the topic"},
		{"the raw log", user, &remoting.Command{Code: remoting.RequestLogRange}, "needs an administrator"},
	} {
		if resp := ask(test.who, test.cmd); resp.Code != remoting.ResponseNoPermission ||
			!strings.Contains(resp.Remark, test.says) {
			t.Errorf("%s: %d %s", test.what, resp.Code, resp.Remark)
		}
	}
	if rows := all(follower, "topic", "list"); !strings.Contains(rows, "other") {
		t.Errorf("an administrator sees\n%s", rows)
	}
	if rows := mustRunRaftmq(t, "", "topic", "list", "--credentials", credentials, "--name-servers",
		c.addr(follower)); strings.Contains(rows, "other") || !strings.Contains(rows, "mine") {
		t.Errorf("the user sees\n%s", rows)
	}
	all(follower, "acl", "import", filepath.Join("testdata", "plain_acl.yml"))
	imported := client.Credentials{AccessKey: "imported", SecretKey: "012345670"}
	testkit.Eventually(t, "an imported user may send", func() bool {
		return ask(imported, sendCommand("other", "x")).Code == remoting.ResponseSuccess
	})
	if resp := ask(imported, sendCommand("mine", "x")); !strings.Contains(resp.Remark, "a permission denies it") {
		t.Errorf("an imported DENY: %d %s", resp.Code, resp.Remark)
	}
	for range 2 {
		all(follower, "acl", "import", "../../../transport/auth/policies/testdata/mqadmin-5.3.3.txt")
	}
	shop := client.Credentials{AccessKey: "shop", SecretKey: "shopsecret"}
	testkit.Eventually(t, "a denial of ACL 2.0 holds", func() bool {
		return strings.Contains(ask(shop, sendCommand("orders-archive", "x")).Remark, "a permission denies it")
	})
	mustRunRaftmq(t, "x\n", "produce", "--topic", "other", "--delay", "1h", "--credentials", tools, c.nameServers())
	testkit.Eventually(t, "the administrator counts the timer message", func() bool {
		return strings.Contains(all(follower, "timer", "list"), "1 pending")
	})
	rows := mustRunRaftmq(t, "", "timer", "list", "--credentials", credentials, c.nameServers())
	if !strings.Contains(rows, "0 pending") {
		t.Errorf("the user counts the timer messages of others:\n%s", rows)
	}
	log := ""
	for _, s := range c.servers {
		log += s.stderr.String()
	}
	if !strings.Contains(log, "audit: change requested: request=AUTH_CREATE_USER") {
		t.Errorf("no audit line:\n%s", tail(log))
	}
	if _, missing, found := strings.Cut(log, "requests without an access rule are refused"); found {
		t.Errorf("set For in transport/api, or add to guard/rules.go: %s", strings.SplitN(missing, "\n", 2)[0])
	}
}
