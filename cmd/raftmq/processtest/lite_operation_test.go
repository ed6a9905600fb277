package processtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

func bindAgents(s shell) {
	s.run("", "topic create sessions --message-type LITE --queues 2")
	s.run("", "group set agents --lite-parent sessions")
}

func awaitSeries(t *testing.T, port int, line string) {
	t.Helper()
	testkit.Eventually(t, line, func() bool { return strings.Contains(scrapeWithToken(t, port, ""), "\n"+line+"\n") })
}

// Subscriptions are in no snapshot, and their client does not repeat them here.
func TestLiteSubscriptionsSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	c := startTrio(t, [3]string{t.TempDir(), t.TempDir(), t.TempDir()}, "--replica-check-interval=0",
		"--max-lite-topics=1")
	leader := c.healthy()
	s := shell{t, c.addr(leader)}
	bindAgents(s)
	s.run("a\n", "produce --topic sessions --lite-topic alice")
	s.refused("b\n", "produce --topic sessions --lite-topic bob", "max-lite-topics")
	u := dialGRPC(t, &groupNode{port: c.ports[leader]}, "x", client.Credentials{})
	resp, err := u.SyncLiteSubscription(u.ctx, &pb.SyncLiteSubscriptionRequest{
		Action:       pb.LiteSubscriptionAction_PARTIAL_ADD,
		Topic:        &pb.Resource{Name: "sessions"},
		Group:        &pb.Resource{Name: "agents"},
		LiteTopicSet: []string{"alice"},
	})
	if resp.GetStatus().GetCode() != pb.Code_OK {
		t.Fatal(resp, err)
	}
	for i, port := range c.ports {
		awaitSeries(t, port, "raftmq_lite_subscriptions 1")
		wire.Want(t, (&groupNode{port: port}).ask(api.TakeSnapshot.Code, []byte("{}")), 0)
		c.kill(i)
		c.start(i)
		c.healthy()
		awaitSeries(t, port, "raftmq_lite_subscriptions 1")
	}
}

func TestLiteTopicsInBackupsAndStoreTools(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3))
	bindAgents(r.shell)
	for i, body := range []string{"a0", "a1", "a2"} {
		r.send("sessions", body, "__LITE_TOPIC=alice;UNIQ_KEY="+body, "queueId", []string{"1", "0"}[i%2])
	}
	r.run("", "group reset agents --topic sessions --lite-topic alice --to 1")
	awaitSeries(t, r.node.port, "raftmq_lite_recent_rows 0") // Only a note has the offset now.
	r.run("", "group describe agents", "2 messages behind", "lag in 1 lite topic of sessions", "sessions all 1 3 2")
	r.backUp()

	const consume = "consume --topic sessions --group agents --lite-topic alice --max "
	r.run("", "topic delete sessions --yes")
	r.restore("sessions", "")
	r.run("", consume+"3", "a0 a1 a2")

	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	sizes := []string{"--mapped-file-size-commit-log=256KiB", "--max-hash-slot-num=1000", "--max-index-num=10000"}
	mustRunRaftmq(t, "", append([]string{"cluster", "restore", r.place, "--data-dir", dir, "--node-id", "n1",
		"--raft-advertise", loopback(port + 1)}, sizes...)...)
	node := startServer(t, serverArgs(dir, port, slices.Concat(sizes, anyDisk)...)...)
	node.ready(port)
	restored := shell{t, loopback(port)}
	restored.run("a3\n", "produce --topic sessions --lite-topic alice")
	restored.run("", consume+"3", "a1 a2 a3")
	if err := node.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	node.exit()

	for command, want := range map[string]string{
		"verify":                             "",
		"stat":                               "",
		"dump":                               "RMQ_SYS_LITE",
		"export-config --out " + t.TempDir(): "only through their parent topics",
	} {
		out := mustRunRaftmq(t, "", append(strings.Fields("store "+command), dir)...)
		if !strings.Contains(out, want) {
			t.Errorf("store %s lacks %q:\n%s", command, want, out)
		}
	}
}

func TestSegmentsWithLinksAndNotesAreOffloaded(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3), "--bucket", t.TempDir(), "--tiered-storage", "--backup-interval=100ms")
	testkit.Eventually(t, "tiered storage", func() bool {
		_, _, err := runRaftmq(t, "", r.args("topic create kept --queues 1 --retention 30d")...)
		return err == nil
	})
	bindAgents(r.shell)
	const consume = "consume --topic sessions --group agents --lite-topic alice --max 1"
	r.run("a0\na1\n", "produce --topic sessions --lite-topic alice")
	r.run("", consume, "a0")
	awaitSeries(t, r.node.port, "raftmq_lite_recent_rows 0")
	r.run(numbered(0, 3, 150<<10), "produce --topic kept")
	r.setClock(5 * 24 * time.Hour)
	r.restart()
	eventually(t, r.output("group describe agents"), "lost: 1 message of sessions")
	r.run("", "bucket verify", "all tiered messages can be read")
	r.run("a2\n", "produce --topic sessions --lite-topic alice")
	r.run("", consume, "a2")
}

func TestAResendToALiteTopicNeedsThePermissionToSend(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	n.admin("topic create sessions --message-type LITE")
	n.admin("group set agents --lite-parent sessions")
	n.admin("topic create %DLQ%agents --queues 1")
	const produce = "produce --topic %DLQ%agents --property RETRY_TOPIC=sessions --property __LITE_TOPIC="
	for _, name := range []string{"a", "b"} { // These names belong to different queues.
		mustRunRaftmq(t, "dead\n", n.args("security/tools", produce+name)...)
	}
	n.newUser("team")
	n.admin("acl set team --group agents --allow get,sub,update")
	n.admin("acl set team --topic sessions --allow sub")
	_, _, err := runPatiently(t, "", n.args("team", "dlq resend agents")...)
	if err == nil || !strings.Contains(err.Error(), "no permission for the topic of this message") {
		t.Errorf("a resend without the permission: %v", err)
	}
	n.admin("acl set team --topic sessions --allow pub,sub")
	n.as("team", "dlq resend agents")
	if said := n.admin("group describe agents"); !strings.Contains(said, "lag in 2 lite topics") {
		t.Errorf("after the resend:\n%s", said)
	}
	var letter adminclient.Message
	if err := json.NewDecoder(strings.NewReader(n.admin("dlq export agents"))).Decode(&letter); err != nil {
		t.Fatal(err)
	}
	trace := func() string { return n.admin("message trace " + letter.ID) }
	eventually(t, trace, "agents +waiting")
}
