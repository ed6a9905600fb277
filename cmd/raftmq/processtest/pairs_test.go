package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/golden"
	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// These tests fill cells of jepsen/PAIRS.md.

func TestWorkOutlastsARestore(t *testing.T) {
	c, place := startPairs(t, "a"), t.TempDir()
	w := c.beginWork()
	c.does("cluster backup " + place)

	// A file deletes too much. First single topics come back with their settings, and then the whole cluster.
	c.reads("{topics: {}, quotas: {}}", "apply - --prune", "5 deleted")
	c.does("topic restore keyed "+place, "3 messages copied")
	c.does("topic restore jobs "+place, "4 messages copied")
	c.reads(w.file, "apply - --dry-run", `\+ topic later`, "3 to create, 1 to change, 0 to delete, 3 unchanged")
	c.does("group set new")
	c.does("group reset new --topic keyed --to first")
	if m := c.receives("new", "new", "keyed", "k1"); m.SystemProperties.GetMessageGroup() != "k" {
		t.Errorf("the copy is %v", m)
	}
	c.nodes[0].kill()
	c.nodes[0].restore(t, place)
	c.awaitGroup("a")
	w.finish()
}

// The topic later loses the queue for which its timer message and its transaction wait.
func TestWorkOutlastsApply(t *testing.T) {
	c := startPairs(t, "a")
	w := c.beginWork()
	c.refusesFile(strings.Replace(w.file, "queues: 3", "queues: 2", 1), "", "queues 2 to 2 on a hold 1 mess")
	c.refusesFile("groups: {}", "--prune", "group g .* has consumers online")
	w.file = strings.NewReplacer("queues: 3", "queues: 4", "queues: 2", "queues: 1", "FIFO}", "FIFO, retention: 2d}",
		"30m", "20m", "times: 3", "times: 4", "2000}", "2000, max-queues: 1}").Replace(w.file)
	c.reads(w.file, "apply - --prune", "0 created, 6 changed, 0 deleted")
	w.finish()
}

// The commands and the gRPC clients are at the home group.
func TestWorkInAFurtherGroupOutlastsItsLeader(t *testing.T) {
	c := newPairs(t)
	c.launch("a", 1)
	c.launch("b", 2)
	c.on = "b"
	c.awaitGroup("b")
	w, former := c.beginWork(), c.leader("b")
	c.does("cluster transfer --broker-group b")
	if c.awaitGroup("b"); c.leader("b") == former {
		t.Fatal("the leader has not changed")
	}
	w.finish()
}

// Only what stores a message is refused, and only in the broker group whose disk is full.
func TestWorkOutlastsAFullDisk(t *testing.T) {
	c, disk, place := newPairs(t), t.TempDir(), t.TempDir()
	testkit.SmallDisk(t, disk, 64)
	c.launch("a", 1)
	c.launch("b", 1, "--data-dir", filepath.Join(disk, "data"), "--clean-file-forcibly-enable=false",
		"--disk-space-clean-forcibly-ratio=85", "--disk-space-warning-level-ratio=90")
	c.on = "b"
	c.awaitGroup("b")
	w := c.beginWork()
	c.does("topic create T --on all --queues 1")
	c.does("topic create filler --on b --queues 1")
	c.put("filler", 0, "plain", "")
	c.pops("v", "filler", "plain")
	full := func(want bool) {
		c.await(func() string {
			if answer := c.offer("T", 0, "x", ""); (answer.Code == remoting.ResponseServiceNotAvailable) != want {
				return fmt.Sprint("a send gets ", answer.Code, " ", answer.Remark)
			}
			return ""
		})
	}
	fill(t, filepath.Join(disk, "ballast"), 3*setting.MiB)
	full(true)

	user := dialGRPC(t, c.nodes[0], "producer", client.Credentials{})
	for i := range 8 {
		if r, err := user.send(fmt.Sprint(i), pb.MessageType_NORMAL); r.GetStatus().GetCode() != pb.Code_OK {
			t.Errorf("a send to the spread topic: %v, %v", r, err)
		}
	}
	c.refusesSend("jobs", "priority=2", remoting.ResponseServiceNotAvailable, "disk is full")
	c.pops("z", "jobs", "high middle low")
	c.refuses("group dead-letter v --id "+c.unfinished("v", 1)[0].ID, "disk is full")
	c.does("group release v --id "+c.unfinished("v", 1)[0].ID, "1 message released")
	c.does("topic purge T", "frees no disk")
	c.reads("{topics: {T: {queues: 1, retention: 1h}}, quotas: {T: {max-stored: 1}}}", "apply -", "1 created, 1 changed")
	c.does("cluster backup " + place)
	c.does("topic create copy --on b --queues 1")
	timeout := time.Second / 2
	c.await(func() string { // It tries until its time is over, which on a busy machine may be before its first send.
		timeout *= 2
		said, err := c.try("", fmt.Sprint("topic restore filler --into copy --timeout ", timeout, " ", place))
		if err == nil || !strings.Contains(said, "disk is full") {
			return "the copy does not end at the full disk: " + said
		}
		return ""
	})

	if err := os.Remove(filepath.Join(disk, "ballast")); err != nil {
		t.Fatal(err)
	}
	full(false)
	c.refusesSend("T", "", codeForbidden, "quota T is used up")
	c.pops("v", "filler", "plain")
	c.does("topic restore filler --into copy "+place, "1 message copied")
	c.reads(w.file, "apply - --prune", "0 changed, 6 deleted")
	w.finish()
}

// A file within the limit is applied whichever broker group gives queues up, and one above it changes nothing.
func TestApplyUnderALimitOfQueuesInTwoGroups(t *testing.T) {
	c := startPairs(t, "a", "b")
	file := func(x int, xOn string, y, limit int) string {
		return fmt.Sprintf("topics: {qx: {queues: %d, on: [%s]}, qy: {queues: %d, on: [b]}}\nquotas: {q*: {max-queues: %d}}",
			x, xOn, y, limit)
	}
	c.reads(file(2, "a", 6, 8), "apply -", "3 created")
	c.reads(file(2, "a", 8, 10), "apply -", "2 changed")
	c.reads(file(8, "a", 2, 10), "apply -", "2 changed")
	c.reads(file(2, "a", 8, 10), "apply -", "2 changed")

	// The share that a topic leaves keeps its queues until it is deleted.
	c.refusesFile(file(2, "b", 8, 11), "", "input:1: topic qx: with its 4 queues the topics of quota q. have 12")
	c.reads(file(2, "b", 8, 12), "apply -", "2 changed")
	c.refusesFile(file(2, "b", 9, 12), "", "topic qy: with its 9 queues the topics of quota q. have 13")
	c.does("quota list", "12 of 12")
}

// The topic of a team is in the further broker group, and its commands are at the home group.
func TestNewFeaturesWithAccessControl(t *testing.T) {
	t.Parallel()
	secured := startSecuredGroups(t)
	c := &sharesCluster{groupsCluster: secured.groupsCluster}
	root, team := " --credentials="+secured.dir+"/s/tools.yml", " --credentials="+secured.dir+"/team.yml"
	c.comesTo("topic create T --on b --queues 2 --message-type priority"+root, "on b")
	c.does("topic create Theirs --on b --queues 1" + root)
	keys := secured.user("team", "acl set --topic T --allow pub,sub,get", "acl set --group G --allow sub,get")

	c.does("quota set T --max-stored 1MiB" + root)
	c.does("quota set T* --max-stored 2MiB" + root)
	if said := c.does("quota list"+team, "1.0 MiB"); strings.Contains(said, "2.0 MiB") {
		t.Errorf("the team sees a quota that counts another's topic:\n%s", said)
	}
	c.refuses("quota set T --max-stored 1GiB"+team, "administrator")
	file := writeText(t, filepath.Join(t.TempDir(), "mq.yaml"), "quotas: {T: {max-stored: 1GiB}}")
	c.refuses("apply --dry-run "+file+team, "administrator", "nothing was changed")

	c.does("group set G" + root)
	for _, topic := range []string{"T", "Theirs"} {
		c.does("group reset G --to first --topic " + topic + root)
	}
	c.reads("low\n", "produce --topic T --priority 0"+team)
	c.reads("high\n", "produce --topic T --priority 1"+team)
	c.reads("secret\n", "produce --topic Theirs"+root)
	c.refuses("group set G --priority-factor 0"+team, "may not")
	if m, code := dialGRPC(t, c.nodes[0], "team", keys).receive("G", "T"); string(m.GetBody()) != "high" {
		t.Fatalf("the team receives %v, %s", m, code)
	}
	dialGRPC(t, c.nodes[0], "root", secured.credentials("s/tools")).receive("G", "Theirs")

	c.does("group in-flight G"+root, " T ", " Theirs ")
	if said := c.does("group in-flight G"+team, " T "); strings.Contains(said, "Theirs") {
		t.Errorf("the team sees another's message:\n%s", said)
	}
	c.refuses("group release G --client team"+team, "may not")
	c.does("acl set team --group G --allow sub,get,update" + root)
	c.comesTo("group release G --client team"+team, "1 message released")
	c.refuses("group release G --client root"+team, "has no popped message")
	c.does("group release G --client root"+root, "1 message released")
}

// In the store, RocketMQ has made two retries of Jobs for group slow, and the import makes three for group workers.
func TestNewFeaturesOnAnImportedStore(t *testing.T) {
	c, from, place := newPairs(t), golden.Unpack(t, "5.3.3-pop"), t.TempDir()
	conf := filepath.Join(from, "broker.conf")
	n := &groupNode{id: "n1", group: "a", dir: t.TempDir(), port: freePorts(t, 4)}
	mustRunRaftmq(t, "", "cluster", "import", filepath.Join(from, "store"), place, "--broker-conf", conf)
	n.args = serverArgs(n.dir, n.port, "--config",
		clitest.SettingsFile(t, mustRunRaftmq(t, "", "config", "convert", conf)),
		"--file-reserved-time=36500d", "--clean-file-forcibly-enable=false")
	n.restore(t, place)
	c.nodes = append(c.nodes, n)
	c.leader("a")

	file := c.does("export", "message-type: FIFO", `modes: \{Jobs: pop\}`)
	c.reads(file, "apply - --prune", "^0 created, 0 changed, 0 deleted, 7 unchanged")
	c.does("quota set Payments --max-stored 2000", `1\.1 KiB of`)
	c.refusesSend("Payments", "", codeForbidden, "quota Payments is used up")
	c.does("topic restore Payments --into copy "+place, "1 queue of type FIFO", "3 messages copied")

	c.does("topic set Jobs --queues 2 --message-type priority")
	c.put("Jobs", 0, "high", "priority=1")
	c.comesTo("topic describe Jobs", "\n9 messages")
	c.pops("billing", "Jobs", "high job")
	c.does("group release billing --id "+c.unfinished("billing", 2)[0].ID, "1 message released")
	c.deadLettersAndResends("billing", c.unfinished("billing", 2)[0].ID, "Jobs", "job")

	c.comesTo("group describe workers", "3 messages for a retry")
	c.does("topic purge Jobs", "slow has lost 9 ", "workers has lost 7 ")
	c.put("Jobs", 0, "new", "priority=0")
	for _, group := range []string{"slow", "workers"} {
		c.pops(group, "Jobs", "new")
		c.await(func() string { // Retries have their turn in some receives.
			c.put("Jobs", 0, "more", "priority=0")
			c.pops(group, "Jobs", "more")
			if said := c.does("group describe " + group); strings.Contains(said, "messages for a retry") &&
				!strings.Contains(said, "\n0 messages for a retry") {
				return said
			}
			return ""
		})
	}
}
