package processtest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/adminclient"
)

// exported returns the dead letters of the group billing, and their bodies with the first letter of their state.
func (s shell) exported(flags string) (letters []adminclient.DeadLetter, summary string) {
	s.t.Helper()
	for line := range strings.Lines(s.run("", "dlq export billing "+flags)) {
		var d adminclient.DeadLetter
		if err := json.Unmarshal([]byte(line), &d); err != nil {
			s.t.Fatal(err)
		}
		letters, summary = append(letters, d), summary+d.Body+":"+d.State[:1]+" "
	}
	return letters, strings.TrimSpace(summary)
}

// httpPage reads a page of the node with a client port.
func httpPage(t *testing.T, port int, path string) []byte {
	t.Helper()
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d%s", port+3, path))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestChosenDeadLetters(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	args := serverArgs(filepath.Join(t.TempDir(), "data"), port, "--bootstrap-expect", "1")
	node, s := startServer(t, args...), shell{t, fmt.Sprint("127.0.0.1:", port)}
	node.ready(port)
	s.run("", "group set billing")
	s.run("", "topic create orders --dedup-window 10m")
	s.run("", "topic create %DLQ%billing --queues 1")
	const dead = "produce --topic %DLQ%billing --property RETRY_TOPIC="
	s.run("a\nb\nc\n", dead+"orders --tag new")
	s.run("d\ne\n", dead+"refunds --key k7")
	s.run("f\nPoison\nh\ni\nj\n", dead+"orders")
	letters, _ := s.exported("")

	s.refused("", "dlq discard billing", "say which dead letters")
	s.refused("", "dlq discard billing --id=", "needs a value")
	s.refused("", "dlq discard billing --offset 5-3", "ascending ranges")
	for _, verb := range []string{"show", "export", "resend", "discard"} {
		s.refused("", "dlq "+verb+" billing --broker-group nope", "the cluster has no such broker group")
	}
	s.refused("", "dlq discard billing --id "+letters[0].ID+",C0FFEE", `no such message among the selected`)
	s.run("", "dlq discard billing --all --dry-run", "10 dead letters of billing would be discarded")
	s.run("", "dlq discard billing --to 1h", "0 dead letters")
	s.run("", "dlq discard billing --text poison --json", `"discarded": 1`)
	s.run("", "dlq discard billing --id "+strings.ToLower(letters[1].UniqueKey()), "1 dead letter of billing discarded")
	s.run("", "dlq resend billing --id "+letters[1].ID, "0 dead letters")
	s.run("", "dlq resend billing --topic refunds --key k7 --max 1", "1 dead letter of billing resent")
	s.run("", "dlq resend billing --offset 3,6-7,99", "1 dead letter of billing resent")
	agree := func(want string, total, waiting, discarded int) {
		t.Helper()
		if _, got := s.exported(""); got != want {
			t.Errorf("exported %q, want %q", got, want)
		}
		s.run("", "dlq list --json", fmt.Sprintf(`"total": %d, "waiting": %d, "resent": %d, "discarded": %d`, total,
			waiting, total-waiting, discarded))
		for _, command := range []string{"group list --json", "group describe billing --json"} {
			s.run("", command, fmt.Sprintf(`"deadLetters": %d`, waiting))
		}
		metric := regexp.MustCompile(fmt.Sprintf(`(?m)^raftmq_consumer_dead_letters\{.*"billing".*\} %d$`, waiting))
		testkit.Eventually(t, "the metric agrees", func() bool { return metric.Match(httpPage(t, port, "/metrics")) })
		if page := httpPage(t, port, "/v1/dead-letters/billing"); !regexp.MustCompile(
			fmt.Sprintf(`"waiting": ?%d,`, waiting)).Match(page) {
			t.Errorf("the console has %s", page)
		}
	}
	agree("a:w c:w d:r e:w f:w h:r i:w j:w", 8, 6, 2)

	// One change is in a snapshot, and the other only in the Raft log, when the node is killed.
	s.run("", "cluster snapshot")
	s.run("", "dlq discard billing --offset 8")
	if err := node.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	node.exit()
	startServer(t, args...).ready(port)
	agree("a:w c:w d:r e:w f:w h:r j:w", 7, 5, 3)

	s.run("", "dlq resend billing --max 3", "3 dead letters")
	s.run("", "dlq show billing --max 3", " f 20", " h (resent) 20", " j")
	s.run("", "dlq resend billing", "2 dead letters")
	agree("a:r c:r d:r e:r f:r h:r j:r", 7, 0, 3)
	if _, got := s.exported("--state discarded"); got != "b:d Poison:d i:d" {
		t.Errorf("discarded: %q", got)
	}
	if got := s.run("", "consume --topic %RETRY%billing --group billing --max 7"); got != "d\nh\na\nc\ne\nf\nj\n" {
		t.Errorf("resent: %q", got)
	}
	s.run("", "topic describe %RETRY%billing", "7 messages")

	// A message that the dedup window knows arrives each time that it is resent.
	s.run("again\n", "produce --topic orders")
	var sent adminclient.Message
	if err := json.Unmarshal([]byte(s.run("", "consume --topic orders --group billing --max 1 --json")),
		&sent); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s.run("again\n", dead+"orders --property UNIQ_KEY="+sent.UniqueKey())
		s.run("", "dlq resend billing --text again", "1 dead letter")
		s.run("", "consume --topic %RETRY%billing --group billing --max 1", "again")
	}
}
