package processtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRestoreOfAnOldPointOffersToKeepUnreadMessages(t *testing.T) {
	t.Parallel()
	n, place, clock := newLoneNode(t), t.TempDir(), filepath.Join(t.TempDir(), "clock")
	if err := os.WriteFile(clock, []byte("raftmq-test-clock -7h"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.start("--test-clock-offset-file", clock)
	n.run("", "topic create short --queues 1 --retention 6h")
	for _, topic := range []string{"short", "plain", "consumed"} {
		n.run("a\nb\n", "produce --topic "+topic)
	}
	n.run("", "consume --topic consumed --group g --from first --max 2")
	for topic, expiration := range map[string]string{"sessions": "2h", "devices": "30d"} {
		n.run("", "topic create "+topic+" --message-type LITE --lite-expiration "+expiration)
		n.run("a\nb\n", "produce --lite-topic alice --topic "+topic)
	}
	n.run("", "cluster backup "+place)
	n.kill()

	said := n.restore(place) + n.restore(place, "--check", "--file-reserved-time=6h30m")
	for _, want := range []string{
		"short has up to 2 unread messages, and its retention of 6h deletes all of them",
		"plain has up to 2 unread messages, and its retention of 3d deletes those from before",
		"plain has up to 2 unread messages, and its retention of 6h30m deletes all of them",
		"sessions has up to 2 unread messages, and its lite-expiration of 2h deletes all of them",
		"--extend-retention 31h",
	} {
		if !strings.Contains(said, want) || strings.Contains(said, "consumed has") {
			t.Fatalf("want %q, and nothing about the consumed topic:\n%s", want, said)
		}
	}

	said = n.restore(place, "--extend-retention=31h")
	if strings.Contains(said, "unread") {
		t.Errorf("the command still warns:\n%s", said)
	}
	n.start()
	n.run("", "topic describe short", "37h")
	n.run("", "config get file-reserved-time", "103h")
	n.run("", "consume --topic short --group g --from first --max 2", "a b")
	n.run("", "topic describe sessions", "33h")
	if described := n.run("", "topic describe devices"); strings.Contains(described, "lite-expiration") {
		t.Errorf("the longest expiration still applies:\n%s", described)
	}
	n.run("", "group set agents --lite-parent sessions")
	n.run("", "consume --topic sessions --lite-topic alice --group agents --max 2", "a b")
	for _, undo := range strings.Split(said, "\n  raftmq ")[1:] {
		n.run("", undo)
	}
	n.run("", "topic describe short", " 6h")
	n.run("", "topic describe sessions", " 2h")
	n.run("", "topic describe devices", "lite-expiration 30 days")
	n.run("", "config get file-reserved-time", "3d")
}
