package processtest

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// A restart takes the users back to the last snapshot. A node that is started alone cannot apply the later deletion,
// but its operator must still be able to examine it and to restart it.
func TestARestartGivesADeletedAdministratorNoRights(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t, "--raft-snapshot-bytes", "1MiB", "--raft-trailing-bytes", "1MiB")
	administer := func(stdin string, args ...string) string {
		t.Helper()
		args = append(args, "--credentials", filepath.Join(dir, "tools.yml"), c.nameServers())
		return mustRunRaftmq(t, stdin, args...)
	}
	administer("", "cluster", "wait", "--timeout", "60s")
	administer("", "topic", "create", "orders")
	file := filepath.Join(t.TempDir(), "former.yml")
	administer("", "user", "create", "former", "--administrator", "--output", file)
	former, err := keys.ReadCredentials(file)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	ctx = client.With(ctx, client.Options{Credentials: client.Credentials(former)})
	awaitStatus := func() (status *api.NodeStatus) {
		t.Helper()
		testkit.Eventually(t, "n1 knows the administrator", func() bool {
			status, err = client.NodeStatus(ctx, c.addr(0))
			return err == nil
		})
		return status
	}
	created := awaitStatus().AppliedIndex
	testkit.Eventually(t, "a snapshot of n1 has the administrator", func() bool {
		administer(strings.Repeat("x", 256<<10)+"\n", "produce", "--topic", "orders")
		return awaitStatus().SnapshotIndex >= created
	})

	// The other nodes delete the administrator, so that no further snapshot of n1 can have the deletion.
	c.kill(0)
	testkit.Eventually(t, "the other nodes have a leader", func() bool {
		status, err := client.NodeStatus(ctx, c.addr(1))
		return err == nil && status.LeaderID != "" && status.LeaderID != "n1"
	})
	administer("", "user", "delete", "former")
	c.kill(1)
	c.kill(2)
	c.start(0)
	awaitStatus()

	lookupGets := func(want int32) bool {
		conn, err := client.Dial(ctx, c.addr(0))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		view := &remoting.Command{Code: remoting.RequestViewMessageByID}
		view.Set("offset", "0") // the first message of the log
		response, err := conn.Invoke(ctx, view)
		if err == nil && response.Code == remoting.ResponseSuccess {
			t.Fatal("the deleted administrator has read a message")
		}
		return err == nil && response.Code == want
	}
	testkit.Eventually(t, "n1 says that it cannot decide yet", func() bool {
		return lookupGets(remoting.ResponseServiceNotAvailable)
	})
	bundle := administer("", "debug", "bundle", "--cpu-profile", "0", "-o", filepath.Join(t.TempDir(), "bundle.tar.gz"))
	if strings.Contains(bundle, "has not caught up") {
		t.Errorf("the bundle lacks the files of n1:\n%s", bundle)
	}
	administer("", "node", "drain", "--force", "--detach")
	administer("", "node", "drain", "--cancel")
	c.start(1)
	testkit.Eventually(t, "n1 refuses the deleted administrator", func() bool {
		return lookupGets(remoting.ResponseNoPermission)
	})
}
