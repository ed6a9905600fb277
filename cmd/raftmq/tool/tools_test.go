package tool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/accesstool"
	"raftmq/cmd/raftmq/applytool"
	"raftmq/cmd/raftmq/benchtool"
	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/cmd/raftmq/clustertool"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// runTool runs a tool as from a shell, within a limit.
func runTool(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return clitest.Run(t, toolRoot(), stdin, args...)
}

func mustRun(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	return clitest.MustRun(t, toolRoot(), stdin, args...)
}

func toolRoot() *cobra.Command {
	return cli.AsRoot(&cobra.Command{Use: "raftmq"}, slices.Concat(Commands(), clustertool.Commands(),
		accesstool.Commands(), applytool.Commands(), []*cobra.Command{benchtool.NewCommand()})...)
}

func TestTopicCommands(t *testing.T) {
	c := fakecluster.Start(t, 2)
	c.SetLeader(1)
	at := "--name-servers=" + c.Addrs()
	if out := mustRun(t, "", "topic", "create", "orders", "--queues", "3", "--perm", "r", "--order", at); out !=
		"topic orders: 3 queues, r\n" {
		t.Errorf("create: %q", out)
	}
	c.Mu.Lock()
	if got, want := c.Topics["orders"], fakecluster.Topic("orders", 3, 3, 4, true); got != want {
		t.Errorf("created %+v, want %+v", got, want)
	}
	c.Mu.Unlock()
	mustRun(t, "", "topic", "create", "%RETRY%g", at)
	want := "TOPIC   BROKER  WRITE QUEUES  READ QUEUES  PERM  MESSAGES  SENT/S  SIZE\n" +
		"orders  fake-a  3             3            r     -         -       -\n"
	if out := mustRun(t, "", "topic", "list", at); out != want {
		t.Errorf("list: %q, want %q", out, want)
	}
	if out := mustRun(t, "", "topic", "list", "--all", at); strings.Count(out, "\n") != 5 ||
		!strings.Contains(out, "TBW102") {
		t.Errorf("list --all: %q", out)
	}
	var rows []topicRow
	if err := json.Unmarshal([]byte(mustRun(t, "", "topic", "list", "--json", at)), &rows); err != nil ||
		len(rows) != 1 || rows[0].Topic != "orders" {
		t.Errorf("list --json: %v, %v", rows, err)
	}
	c.AddTopic("orders", 3)
	mustRun(t, "a\nb\nc\nd\n", "produce", "--topic", "orders", at)
	out := mustRun(t, "", "topic", "describe", "orders", at)
	if !strings.HasPrefix(out,
		"orders on fake-a: 3 write and 3 read queues, rw; leader "+c.Nodes[1].Addr+", replicas "+c.Nodes[0].Addr+
			" (id 1)\n") {
		t.Errorf("describe: %q", out)
	}
	if got := strings.Fields(out[strings.Index(out, "QUEUE"):]); strings.Join(got, " ") !=
		"QUEUE MIN MAX MESSAGES NEWEST 0 0 2 2 - 1 0 1 1 - 2 0 1 1 - all 4" {
		t.Errorf("describe: %q", got)
	}
	if out := mustRun(t, "", "topic", "delete", "orders", at); out != "topic orders deleted\n" {
		t.Errorf("delete: %q", out)
	}
	for _, args := range [][]string{{"topic", "describe", "orders", at}, {"topic", "delete", "orders", at},
		{"consume", "--topic", "orders", "--group", "g", at}} {
		if _, _, err := runTool(t, "", args...); err == nil || !strings.Contains(err.Error(), "orders does not exist") {
			t.Errorf("%s: %v", args, err)
		}
	}
	if _, _, err := runTool(t, "", "topic", "create", "a!", at); err == nil ||
		err.Error() != `topic "a!": allowed: letters, digits and % | _ -` {
		t.Errorf("illegal name: %v", err)
	}
}

// What a command does not say it does not change, and messages do not vanish from consumers' sight by mistake.
func TestTopicCreateKeepsWhatIsNotGiven(t *testing.T) {
	c := fakecluster.Start(t, 1)
	at := "--name-servers=" + c.Addrs()
	topic := func(want fakecluster.TopicConfig, out string, args ...string) {
		t.Helper()
		got := mustRun(t, "", append([]string{"topic", "create", "orders", at}, args...)...)
		if got != "topic orders: "+out+"\n" {
			t.Errorf("%v: %q", args, got)
		}
		c.Mu.Lock()
		defer c.Mu.Unlock()
		if want.TopicName = "orders"; c.Topics["orders"] != want {
			t.Errorf("%v: the topic is %+v, want %+v", args, c.Topics["orders"], want)
		}
	}
	const rw, r = 6, 4
	topic(fakecluster.Topic("", 8, 8, rw, false), "8 queues, rw")
	topic(fakecluster.Topic("", 12, 12, rw, true), "12 queues, rw", "--queues", "12", "--order")
	topic(fakecluster.Topic("", 12, 12, rw, true), "12 queues, rw")
	topic(fakecluster.Topic("", 12, 12, r, true), "12 queues, r", "--perm", "r")
	topic(fakecluster.Topic("", 12, 12, rw, true), "12 queues, rw", "--perm", "rw")
	topic(fakecluster.Topic("", 10, 10, rw, true), "10 queues, rw", "--queues", "10") // the others were empty
	topic(fakecluster.Topic("", 10, 10, rw, false), "10 queues, rw", "--order=false")

	c.Mu.Lock()
	c.Topics["orders"] = fakecluster.Topic("orders", 10, 4, rw, false)
	c.Mu.Unlock()
	topic(fakecluster.Topic("", 10, 4, r, false), "4 write and 10 read queues, r", "--perm", "r")
	topic(fakecluster.Topic("", 10, 10, rw, false), "10 queues, rw", "--perm", "rw", "--queues", "10")

	mustRun(t, strings.Repeat("x\n", 13), "produce", "--topic", "orders", at)
	_, _, err := runTool(t, "", "topic", "create", "orders", "--queues", "7", at)
	if err == nil || !strings.Contains(err.Error(), "queues 7 to 9 on fake-a hold 3 messages") {
		t.Errorf("fewer queues than hold messages: %v", err)
	}
	topic(fakecluster.Topic("", 10, 10, rw, false), "10 queues, rw")
	topic(fakecluster.Topic("", 7, 7, rw, false), "7 queues, rw", "--queues", "7", "--yes")
}

func TestProduceConsume(t *testing.T) {
	c := fakecluster.Start(t, 1)
	at := "--name-servers=" + c.Addrs()
	// The topic does not exist: the first send makes it, with at most four queues.
	out, errOut, err := runTool(t, "one\n\r\ntwo\r\nthree\n\n\nfour", "produce", "--topic", "lines", "--tag", "en",
		"--key", "k1 k2", "--property", "color=red", "-v", at)
	if err != nil || errOut != "4 messages sent to lines, 3 empty lines skipped\n" {
		t.Fatalf("produce: %v, %q", err, errOut)
	}
	if lines := strings.Split(out, "\n"); len(lines) != 5 || !strings.HasPrefix(lines[1], "fake-a/1 offset 0 id 7F00") {
		t.Errorf("produce --verbose: %q", out)
	}
	for k, n := range c.Keys {
		if n != 1 {
			t.Errorf("UNIQ_KEY %s was used %d times", k, n)
		}
	}
	if len(c.Keys) != 4 {
		t.Errorf("%d different UNIQ_KEYs of 4", len(c.Keys))
	}
	mustRun(t, "trois\n", "produce", "--topic", "lines", "--tag", "fr", at)

	// take waits for some messages, and all also shows that no further one comes.
	take := func(n int, args ...string) []string {
		out := mustRun(t, "", append([]string{"consume", "--topic", "lines", "--max", fmt.Sprint(n), at}, args...)...)
		return strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	}
	none := func(args ...string) {
		t.Helper()
		if out := mustRun(t, "", append([]string{"consume", "--topic", "lines", "--timeout", "400ms", at},
			args...)...); out != "" {
			t.Errorf("%q: %q, want nothing", args, out)
		}
	}
	all := func(n int, args ...string) []string {
		defer none(args...)
		return take(n, args...)
	}
	if got := all(1, "--group", "g1", "--tag", "fr"); got[0] != "trois" {
		t.Errorf("tag fr: %q", got)
	}
	if got := all(5, "--group", "g2", "--tag", "fr || de || en"); len(got) != 5 {
		t.Errorf("tags: %q", got)
	}
	// Three of the five, then the other two: what was not printed was not committed.
	first, rest := take(3, "--group", "g3"), all(2, "--group", "g3")
	if got := slices.Sorted(slices.Values(slices.Concat(first, rest))); len(first) != 3 ||
		strings.Join(got, " ") != "four one three trois two" {
		t.Errorf("in two parts: %q, %q", first, rest)
	}
	none("--group", "g4", "--from", "last")
	none("--group", "g4", "--from", "first") // The group has kept where it began, although it printed nothing.
	take(5, "--group", "g5", "--no-commit")
	if got := all(5, "--group", "g5"); len(got) != 5 {
		t.Errorf("after a run without commits: %q", got)
	}
	if got := take(1, "--group", "g6", "--verbose"); len(got) != 1 ||
		!strings.Contains(got[0], " keys=k1 k2 tags=en: ") {
		t.Errorf("verbose: %q", got)
	}
	var m adminclient.Message
	if err := json.Unmarshal([]byte(take(1, "--group", "g7", "--json")[0]),
		&m); err != nil || m.Properties["color"] != "red" || m.Tag != "en" || m.Topic != "lines" {
		t.Errorf("json: %+v, %v", m, err)
	}
}

func TestProduceFollowsTheLeader(t *testing.T) {
	c := fakecluster.Start(t, 3)
	c.AddTopic("t", 1)
	c.SetLeader(-1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		fakecluster.Reaches(t, &c.Routes, 3) // no leader is elected before the tool has tried again
		c.SetLeader(2)
	}()
	mustRun(t, "x\n", "produce", "--topic", "t", "--name-servers="+c.Addrs())
	<-done
	if n := c.Nodes[2].Stored.Load(); n != 1 {
		t.Errorf("%d messages at the leader", n)
	}
}

func TestProduceErrors(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 1)
	c.Nodes[0].Failing.Store(&cli.AnswerError{
		Code:   remoting.ResponseMessageIllegal,
		Remark: "the message body size over max value\nmore",
	})
	_, errOut, err := runTool(t, "a\nb\n", "produce", "--topic", "t", "--name-servers="+c.Addrs())
	if want := "line 1: send to t: the message body size over max value"; err == nil ||
		err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if errOut != "0 messages sent to t\n" {
		t.Errorf("%q", errOut)
	}
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"produce"}, "--topic is required"},
		{[]string{"produce", "--topic", "t", "--property", "x"}, `--property "x": allowed: name=value`},
		{[]string{"produce", "--topic", "t", "--tag", "a\x01b"}, "separators"},
		{[]string{"produce", "--topic", "t", "--name-servers", "localhost"},
			`--name-servers "localhost" is not a host:port`},
		{[]string{"produce", "--topic", "t", "--name-servers", ";"}, `--name-servers ";"`},
		{[]string{"consume", "t", "--topic", "u"}, "name the topic once"},
		{[]string{"consume", "--topic", "t", "--group", "a b"},
			`--group "a b": allowed: letters, digits and % | _ -`},
		{[]string{"consume", "--topic", "t", "--group", strings.Repeat("g", 256)},
			"allowed: 255 characters, it has 256"},
		{[]string{"consume", "--topic", "a/b", "--group", "g"},
			`--topic "a/b": allowed: letters, digits and % | _ -`},
		{[]string{"consume", "--topic", "t", "--group", "g", "--from", "middle"},
			`--from "middle": allowed: first (or earliest) and last (or latest)`},
		{[]string{"consume", "--topic", "t", "--group", "g", "-v", "--json"}, "--verbose contradicts --json"},
		{[]string{"topic", "create", "t", "--queues", "-1"}, `--queues "-1": allowed: a whole number from 0 to 65535`},
		{[]string{"topic", "create", "t", "--perm", "x"}, `--perm "x": allowed: rw, r, w, none`},
		{[]string{"topic", "create"}, "raftmq topic create TOPIC"},
		{[]string{"cluster", "status", "extra"}, "takes no argument"},
	} {
		if _, _, err := runTool(t, "", test.args...); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: %v, want %q", test.args, err, test.want)
		}
	}
}

func TestNameServersFromTheEnvironment(t *testing.T) {
	c := fakecluster.Start(t, 1)
	t.Setenv("NAMESRV_ADDR", c.Addrs())
	mustRun(t, "", "topic", "list")
	t.Setenv("RAFTMQ_NAME_SERVERS", "127.0.0.1:1")
	t.Setenv("RAFTMQ_TIMEOUT", "200ms")
	if _, _, err := runTool(t, "", "topic", "list"); err == nil || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("RAFTMQ_NAME_SERVERS does not come first: %v", err)
	}
}

func TestClusterCommands(t *testing.T) {
	c := fakecluster.Start(t, 3)
	c.SetLeader(1)
	one := "--name-servers=" + c.Nodes[0].Addr
	out := mustRun(t, "", "cluster", "status", one)
	lines := strings.Split(out, "\n")
	for i, want := range map[int]string{
		0:  "NODE ROLE TERM APPLIED BEHIND CONTACT MODE VERSION UP CLIENT",
		2:  "n2 leader 3 7 0 - durable 1 1m1s " + c.Nodes[1].Addr,
		5:  "NODE LOG SIZE NOT FLUSHED QUEUES DISK SCRUB REPAIR CATCH-UP",
		7:  "n2 0-100 100 B 10 B 4 - - - -",
		11: "durability: none at all",
		12: "nothing is known to be wrong",
	} {
		if len(lines) != 14 || strings.Join(strings.Fields(lines[i]), " ") != want {
			t.Fatalf("status, line %d, want %q:\n%s", i, want, out)
		}
	}
	var nodes []survey.Node
	if err := json.Unmarshal([]byte(mustRun(t, "", "cluster", "status", "--json", one)), &nodes); err != nil ||
		len(nodes) != 3 || nodes[2].Status.NodeID != "n3" {
		t.Errorf("status --json: %+v, %v", nodes, err)
	}
	if out := mustRun(t, "", "cluster", "leader", one); out != "n2\t"+c.Nodes[1].Addr+"\n" {
		t.Errorf("leader: %q", out)
	}
	mustRun(t, "", "cluster", "leader", "--all", "--name-servers="+c.Addrs())
	if out := mustRun(t, "", "cluster", "peers", one); strings.Count(out, "voter") != 3 ||
		!strings.Contains(out, "voter, leader") {
		t.Errorf("peers: %q", out)
	}

	c.SetLeader(-1)
	out, _, err := runTool(t, "", "cluster", "status", one)
	if !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "no leader takes writes") {
		t.Errorf("status without a leader: %v, %q", err, out)
	}
	mustRun(t, "", "cluster", "status", "--only", one)
	if _, _, err := runTool(t, "", "cluster", "leader", one); err == nil ||
		!strings.Contains(err.Error(), "no leader") {
		t.Errorf("leader without one: %v", err)
	}

	c.SetLeader(0)
	c.Nodes[2].Server.CloseConns()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_ = c.Nodes[2].Server.Shutdown(ctx)
	out, _, err = runTool(t, "", "cluster", "status", one)
	if !errors.Is(err, cli.ErrReported) || !strings.Contains(out, "n3    no answer") ||
		!strings.Contains(out, "refused") || !strings.Contains(out, "raftmq cluster remove n3") {
		t.Errorf("status with a node down: %v, %q", err, out)
	}
	if out := mustRun(t, "", "cluster", "leader", one); !strings.HasPrefix(out, "n1\t") {
		t.Errorf("leader with a node down: %q", out)
	}
	if _, _, err := runTool(t, "", "cluster", "leader", "--all", "--name-servers="+c.Addrs()); err == nil ||
		!strings.Contains(err.Error(), "does not answer") {
		t.Errorf("leader --all with a node down: %v", err)
	}
}
