package processtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/adminclient"
)

// contents describes the messages of JSON lines, queue by queue, without what a broker gives them.
func contents(t *testing.T, lines string) (list []string) {
	t.Helper()
	for line := range strings.Lines(lines) {
		var m adminclient.Message
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			t.Fatal(err)
		}
		delete(m.Properties, "UNIQ_KEY")
		list = append(list, fmt.Sprintf("%d %d %q %x %q %d gbk=%t", m.Queue, m.Offset, m.Body, m.BodyBase64,
			m.Properties, m.Flag, strings.Contains(string(m.PropertiesBase64), "\xb6\xa9")))
	}
	slices.Sort(list)
	return list
}

func TestProduceReadsWhatConsumeWrites(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create from --queues 2 --dedup-window 10m")
	s.run("", "topic create to --queues 2")
	s.run(`{"body":"two\nlines\r\n","tag":"订单","keys":"a b","properties":{"own":"x=1, y"},"flag":5}
{"bodyBase64":"AP8KgA==","queue":1,"flag":-1}

{"body":"gbk","queue":1,"properties":{"n":"\ufffd\ufffd"},"propertiesBase64":"bgG2qQ=="}
{"body":" ","queue":1,"properties":{"DELAY":"18","TRAN_MSG":"true","TIMER_DELAY_SEC":"600"}}`,
		"produce --topic from --input json")
	const read = "consume --group peek --no-commit --json --max 4 --topic "
	lines := s.run("", read+"from", `"body":"two\nlines\r\n"`, `"bodyBase64":"AP8KgA=="`, `"flag":5`, `"flag":-1`,
		`"tag":"订单"`, `"keys":"a b"`, `"own":"x=1, y"`, "propertiesBase64")
	file := filepath.Join(t.TempDir(), "saved.jsonl")
	if err := os.WriteFile(file, []byte("\uFEFF"+strings.ReplaceAll(lines, "\n", "\r\n")+"{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.refused("", "produce --topic to --input json "+file, file+": line 5: the message has no body")
	if want, got := contents(t, lines), contents(t, s.run("", read+"to")); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}

	// Copies pass the dedup window of their own topic, unless they keep their ids.
	s.run(lines, "produce --topic from --input json")
	s.run("", "topic describe from", "8 messages")
	first, _, _ := strings.Cut(s.run("", "tail from --key a --last 1 --max 1 --json"), "\n")
	for range 2 {
		s.run(strings.Replace(first, `"UNIQ_KEY":"`, `"UNIQ_KEY":"0`, 1), "produce --topic from --input json --keep-ids")
	}
	s.run("", "topic describe from", "9 messages")
	if groups := s.run("", "group list --json"); groups != "[]\n" {
		t.Errorf("reading without commits has left groups: %s", groups)
	}
	s.refused("", "tail missing", "topic missing does not exist")
}

func TestTailFollowsThroughALeaderChange(t *testing.T) {
	t.Parallel()
	c := &trio{t: t}
	for i := range c.dirs {
		c.dirs[i] = filepath.Join(t.TempDir(), "data")
	}
	c.startAll()
	s := shell{t, strings.TrimPrefix(c.nameServers(), "--name-servers=")}
	s.run("", "cluster wait --timeout 60s")
	s.run("", "topic create t --queues 1 --timeout 60s")
	send := func(flags, lines string) { s.run(lines, "produce --topic t --timeout 60s "+flags) }
	send("--tag a", "hit 1\nhit 2\nmiss\nhit 3\n")
	tail := startServer(t, s.args("tail t --last 2 --tag a --text HIT")...)
	shows := func(want ...string) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprint("tail prints ", want), func() bool {
			return slices.Equal(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(tail.stdout.String(), "hit", ""))),
				want)
		})
	}
	shows("2", "3")
	s.run("", "topic set t --queues 3 --timeout 60s")
	send("--tag b", "hit 0\n")
	send("--tag a", "hit 4\nhit 5\nhit 6\n")
	leader := s.run("", "cluster leader")
	for i, node := range c.servers {
		if strings.Contains(leader, c.addr(i)) {
			_ = node.cmd.Process.Kill()
			node.exit()
		}
	}
	s.run("", "topic list --timeout 60s")
	send("--tag a", "hit 7\nmiss\nhit 8\n")
	shows("2", "3", "4", "5", "6", "7", "8")
	if err := tail.cmd.Process.Signal(os.Interrupt); err != nil || tail.exit() != 0 {
		t.Errorf("%v: %s", err, tail.stderr.String())
	}
}
