package processtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/transport/api"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"
)

// try runs a command line, and returns its output with its error.
func (c *groupsCluster) try(line string, flags ...string) (text string, ok bool) {
	out, _, err := runRaftmq(c.t, "", append(strings.Fields(line), flags...)...)
	if err != nil {
		out += err.Error()
	}
	return out, err == nil
}

// says repeats a command line until it succeeds or fails as wanted, with all the texts. White space counts as a blank.
func (c *groupsCluster) says(succeeds bool, line string, wants ...string) {
	c.t.Helper()
	c.await(func() string {
		text, ok := c.try(line)
		plain := strings.Join(strings.Fields(text), " ")
		lacks := func(want string) bool { return !strings.Contains(plain, want) }
		if ok != succeeds || slices.ContainsFunc(wants, lacks) {
			return fmt.Sprintf("%s: want success %t with %q:\n%s", line, succeeds, wants, text)
		}
		return ""
	})
}

// TestFurtherGroupStartsFirst: nodes that have found each other in gossip go on looking for their home group.
func TestFurtherGroupStartsFirst(t *testing.T) {
	t.Parallel()
	c := &groupsCluster{t: t}
	home := c.launch("a", 1)[0]
	home.kill()
	for _, n := range c.launch("b", 2) {
		n.awaitLog("member joined")
		n.awaitLog("has not admitted")
	}
	home.start(t)
	c.awaitGroup("b")
}

// TestCommandsCoverAllBrokerGroups holds All-Or-Aloud for the commands about nodes, and recovers one group.
func TestCommandsCoverAllBrokerGroups(t *testing.T) {
	t.Parallel()
	c := startGroups(t, []int{1, 2})
	a1, b1, b2 := c.nodes[0], c.nodes[1], c.nodes[2]
	at := " " + c.at("a")
	c.says(true, "cluster wait"+at, "all nodes serve")
	c.says(true, "cluster status"+at, "== broker group a", "broker group a (home)", "== broker group b", b2.addr())
	c.says(true, "cluster status --json"+at, `"brokerGroup": "b"`)
	c.says(true, "cluster peers"+at, a1.addr(), b1.addr(), b2.addr())
	c.says(true, "cluster transfer --to b2"+at, "b2 ")
	c.says(true, "cluster leader --all"+at, "a1 "+a1.addr()+" a b")
	c.says(false, "cluster transfer"+at, "name one of a, b with --broker-group")
	c.says(false, "cluster remove c1"+at, "none of the broker groups a, b knows a node c1")
	c.says(false, "cluster status --broker-group c"+at, "the cluster has a, b")
	c.says(true, "cluster add b1"+at, "b1 is a voter")
	c.says(true, "cluster verify"+at, "all 1 nodes hold", "all 2 nodes hold")
	c.says(true, "cluster verify --json"+at, `"brokerGroups": { "a": { "differ": false`)
	c.says(true, "cluster scrub"+at, "a1 verifies", "b1 verifies", "b2 verifies")
	c.says(true, "cluster upgrade"+at, "a1 ", "b1 ", "b2 ", "nothing to do")
	if answer := a1.ask(api.Upgrade.Code, []byte("{}")); !strings.Contains(answer.Remark, "has not asked") {
		t.Errorf("the upgrade command of an earlier release: %d %s", answer.Code, answer.Remark)
	}
	c.says(true, "config set file-reserved-time 100h"+at)
	c.says(true, "config get file-reserved-time"+at, "a/file-reserved-time 100h", "b/file-reserved-time 100h")
	a1.ask(remoting.RequestUpdateBrokerConfig, []byte("fileReservedTime=200\n"))
	c.putShare("a", "uneven", 1)
	c.putShare("b", "uneven", 2)
	c.says(true, "cluster status"+at, "the broker groups differ in the setting fileReservedTime: a has 200",
		"topic uneven has other settings in broker group b")
	for _, want := range []string{`raftmq_leader{broker_group="a"} 1`, `go_goroutines{broker_group="a"} `,
		`raftmq_directory_outdated_seconds{broker_group="a",of_group="b"} `} {
		if page := scrapeWithToken(t, a1.port, ""); !strings.Contains(page, "\n"+want) {
			t.Errorf("the metrics lack %s:\n%s", want, page)
		}
	}

	c.putShare("b", "kept", 1)
	b1.kill()
	b2.kill()
	const down = "broker group b: no leader takes writes: none of its nodes answers"
	for _, line := range []string{"cluster status", "cluster leader", "cluster peers", "cluster wait --timeout 1s",
		"cluster verify", "cluster upgrade", "cluster transfer --to b1", "cluster backup " + t.TempDir()} {
		c.says(false, line+at, down)
	}
	c.says(false, "cluster scrub"+at, "a1 verifies", "broker group b: b1: no answer")
	c.says(false, "cluster snapshot"+at, "b2 no answer")
	c.says(false, "debug bundle --cpu-profile 0 --output "+filepath.Join(t.TempDir(), "x")+at, "broker group b: none")
	c.says(false, "config set file-reserved-time 50h --timeout 1s"+at, down)
	for _, line := range []string{"status --broker-group a", "leader --broker-group a", "wait --nodes a1",
		"verify --broker-group a", "snapshot --broker-group a"} {
		c.says(true, "cluster "+line+at, "a1")
	}
	c.says(true, "cluster wait --broker-group a"+at, "all nodes serve")

	c.says(true, "cluster recover --yes --data-dir "+b2.dir, "done")
	b2.start(t)
	c.says(true, "cluster status"+at, "-2-")
	c.putShare("b", "later", 1)
	c.awaitShares(a1, "later", "b")
	c.awaitShares(a1, "kept", "b")
}

// restore replaces the folder of a killed node by one from a backup, and starts the node.
func (n *groupNode) restore(t *testing.T, place string, flags ...string) {
	t.Helper()
	if err := os.RemoveAll(n.dir); err != nil {
		t.Fatal(err)
	}
	mustRunRaftmq(t, "", slices.Concat([]string{"cluster", "restore", place}, n.args[1:], flags)...)
	n.start(t)
}

// TestBackupOfBrokerGroups restores a further group and the home group into the living cluster, and then all of it.
func TestBackupOfBrokerGroups(t *testing.T) {
	t.Parallel()
	bucket, once, alone := t.TempDir(), t.TempDir(), t.TempDir()
	c := startGroups(t, []int{1}, "--bucket", bucket, "--backup-interval=200ms", "--max-hash-slot-num=1000",
		"--max-index-num=4000")
	a := c.nodes[0]
	c.putShare("a", "old", 1)
	c.says(true, "cluster backup "+alone+" "+c.at("a"))
	c.says(true, "cluster backup "+once+" "+c.at("a"))
	b := c.launch("b", 1)[0]
	c.awaitGroup("b")
	a.args = append(a.args, fmt.Sprintf("--join=127.0.0.1:%d", b.port+2)) // Otherwise it waits until b calls.
	at := " " + c.at("a", "b")
	c.putShare("b", "orders", 1)
	mustRunRaftmq(t, "saved\n", "produce", "--topic=orders", c.at("b"))
	c.says(true, "cluster backup "+once+at, "== broker group a", filepath.Join(once, "groups", "b"))
	c.says(true, "cluster restore --check "+once, "broker group a,", "broker group b,")
	c.says(true, "cluster restore --list --json "+bucket, `"brokerGroups": { "b": { "points"`)
	c.putShare("b", "lost", 1)
	c.awaitShares(a, "lost", "b")

	// The copy for a drill, which an orchestrator restores here, does not get into the cluster.
	drill := slices.Concat(b.args, serverArgs(t.TempDir(), freePorts(t, 4))[1:],
		[]string{"--node-id=b-0", "--cluster-size-file", clitest.SettingsFile(t, "1"), "--bucket", t.TempDir()})
	mustRunRaftmq(t, "", slices.Concat([]string{"cluster", "first-start", once}, drill[1:])...)
	if s := startServer(t, drill...); s.exit() == 0 || !strings.Contains(s.stderr.String(), "group b already") {
		t.Errorf("the copy was not refused:\n%s", s.stderr.String())
	}
	if log := a.stderr.String(); strings.Contains(log, "node=b-0") {
		t.Errorf("the home group has met the copy, and so would have met the copy's empty nodes:\n%s", log)
	}
	c.awaitGroup("b")

	b.kill()
	c.says(false, fmt.Sprintf("cluster restore %s/groups/b --replace --broker-name b --data-dir %s", once, t.TempDir()),
		"use --home-group a")
	b.restore(t, once, "--replace")
	c.awaitShares(a, "lost", fmt.Sprint("answer ", remoting.ResponseTopicNotExist))
	c.says(true, "consume --topic orders --group first --from first --max 1 "+c.at("a"), "saved")

	a.kill()
	a.restore(t, alone, "--replace") // It has never heard of b.
	c.awaitShares(a, "orders", "b")
	c.putShare("a", "new", 1)
	c.awaitShares(b, "new", "a")
	c.says(true, "cluster wait"+at)

	// The continuous backup has all of that. Without --replace the groups get new ids, and join again.
	for _, flags := range [][]string{{"--replace"}, nil} {
		c.await(func() string {
			var nodes []survey.Node
			text, _ := c.try("cluster status --json" + at)
			if json.Unmarshal([]byte(text), &nodes) != nil || len(nodes) != 2 || slices.ContainsFunc(nodes,
				func(n survey.Node) bool { return n.Status == nil || n.Status.Backup.AgeMillis != 0 }) {
				return "the backups are not up to date: " + text
			}
			return ""
		})
		a.kill()
		b.kill()
		b.restore(t, bucket, flags...)
		a.restore(t, bucket, flags...)
		c.awaitGroup("a")
		c.awaitGroup("b")
		c.awaitShares(b, "new", "a")
		c.says(true, fmt.Sprint("consume --topic orders --from first --max 1 --group g", len(flags), " ", c.at("a")), "saved")
	}

	if err := os.RemoveAll(filepath.Join(once, "groups")); err != nil {
		t.Fatal(err)
	}
	c.says(false, "cluster restore --check "+once, "broker group b: no whole backup")
}

// TestSecuredBrokerGroups: with TLS and access control, users hold in both groups, and keys change in both.
func TestSecuredBrokerGroups(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "security")
	hosts := []string{"127.0.0.1"}
	if err := keys.Create(dir, []keys.Node{{ID: "a1", Hosts: hosts}, {ID: "b1", Hosts: hosts}}); err != nil {
		t.Fatal(err)
	}
	c := &groupsCluster{t: t, flags: []string{"--tls-mode=enforcing", "--access-control=enforcing"}}
	c.launch("a", 1, "--security-dir", filepath.Join(dir, "a1"))
	b := c.launch("b", 1, "--security-dir", filepath.Join(dir, "b1"))[0]
	as := func(file, group string) string {
		return fmt.Sprintf(" --tls-ca %s/ca.pem --credentials %[1]s/%s %s", dir, file, c.at(group))
	}
	admin := func(group string) string { return as("tools.yml", group) }
	c.says(true, "cluster wait"+admin("b"))
	c.says(true, "security mode"+admin("b"), "a1 enforcing enforcing enforcing b1 enforcing")
	for _, home := range []string{"a", "b"} { // Each group has a topic of its name.
		user, other := "made-at-"+home, map[string]string{"a": "b", "b": "a"}[home]
		c.says(true, fmt.Sprintf("user create %s --output %s/%[1]s.yml%[3]s", user, dir, admin(home)))
		c.says(false, "topic describe "+other+as(user+".yml", other), "access control: ")
		c.says(true, "acl set "+user+" --topic "+other+" --allow pub,sub,get"+admin(home))
		c.says(true, "topic describe "+other+as(user+".yml", other))
	}

	before, _ := keys.KeysIn(dir)
	b.kill()
	c.says(false, "security keys rotate "+dir+admin("a"), "nothing was changed", "broker group b: b1: no answer")
	b.start(t)
	c.says(true, "cluster wait"+admin("b"))
	c.says(true, "security keys rotate "+dir+admin("b"), "a1,b1 a1,b1")
	if list, _ := c.try("security keys list" + admin("a")); strings.Contains(list, before[0].ID) ||
		strings.Contains(list, before[1].ID) {
		t.Errorf("an old key is left:\n%s", list)
	}
	c.group("a")[0].kill() // b must have the secrets under the new key by now.
	b.kill()
	b.start(t)
	c.says(true, "cluster leader --broker-group b"+admin("b"), "b1")
}
