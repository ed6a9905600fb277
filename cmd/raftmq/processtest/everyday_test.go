package processtest

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/transport/adminclient"
)

// TestEverydayCommands: what people ask and change every day, at a real node.
func TestEverydayCommands(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	s := startServer(t, serverArgs(filepath.Join(t.TempDir(), "data"), port, "--bootstrap-expect", "1")...)
	s.ready(port)
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	run := func(stdin, command string, wants ...string) string {
		t.Helper()
		out := mustRunRaftmq(t, stdin, append(strings.Fields(command), at)...)
		for _, want := range wants {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("%s: %q is missing:\n%s", command, want, out)
			}
		}
		return out
	}
	refused := func(command, want string) {
		t.Helper()
		if out, _, err := runPatiently(t, "", append(strings.Fields(command), at)...); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %s%v, want %q", command, out, err, want)
		}
	}
	run("", "topic create orders --queues 2")
	sent := run("{\"order\": 1}\nplain\x1b[2J\n", "produce --topic orders --key k1 --tag new --verbose")
	run("", "consume --topic orders --group billing --max 2")

	if out := run("", "consume --topic orders --group late --from last --timeout 300ms"); out != "" {
		t.Errorf("a new group that begins at the end gets %q", out)
	}

	run("", "topic list", "orders raftmq-a 2 2 rw 2")
	run("", "topic describe orders", "2 messages, about ", "billing 0", "all 2")
	run("", "topic set orders --order --message-type fifo --perm r", "2 queues, r")
	run("", "topic list --json", `"order": true`)
	run("", "topic set orders --order=false --perm rw")
	refused("topic set orders", "say what to change")
	refused("topic set order --perm r", "topic order does not exist")

	run("", "group list", "billing 0 - 1 0 0 0")
	run("", "group describe billing", "0 consumers", "orders 0 1 1 0 - -", "orders 1 1 1 0 - -")
	refused("group describe bill", "group bill does not exist; did you mean billing?")
	run("", "group reset billing --topic orders --to first --dry-run", "orders raftmq-a/1 1 0 -1", "nothing was changed")
	run("", "group reset billing --topic orders --to last", "nothing changes")
	run("", "group reset billing --topic orders --queue 1 --shift-by -7", "orders raftmq-a/1 1 0 -1 *", "are stored")
	run("", "topic create empty --queues 1")
	run("", "group reset billing --topic empty --to first", "empty raftmq-a/0 0 0 new", "are stored")
	run("", "group reset billing --topic empty --to first", "nothing changes")
	run("", "topic delete empty --yes")
	refused("group reset billing --topic orders --queue 2 --to first", "no queue 2")
	refused("group reset billing --topic order --to first", "topic order does not exist; did you mean orders?")
	var g adminclient.Group
	if err := json.Unmarshal([]byte(run("", "group describe billing --json")), &g); err != nil || g.Lag != 1 ||
		g.LagMillis <= 0 || len(g.Queues) != 2 || g.Queues[1].Lag != 1 || g.Settings.RetryMaxTimes != 16 {
		t.Errorf("%+v, %v", g, err)
	}
	run("", "group set billing --retry-max-times 3", "retryMaxTimes 3, retryQueueNums 1, consumeEnable true")
	run("", "group set fresh", "group fresh created")
	run("", "group set fresh --retry-delays 20s,1m", "retry delays 20s,1m0s")
	run("", "group describe fresh", "retry delays 20s,1m0s")
	refused("group set fresh --retry-delays 20s,13h", "from 0s to 12h")
	if out := run("", "group set fresh --retry-delays default"); strings.Contains(out, "retry delays") {
		t.Errorf("after the default was set: %s", out)
	}
	run("", "group set fresh --retry-queue-nums 2 --json", `"retryQueueNums": 2`)

	_, id, _ := strings.Cut(strings.Split(sent, "\n")[0], " id ")
	run("", "message get "+id, "topic orders", "KEYS k1", "body JSON, 12 bytes", `"order": 1`)
	refused("message get 7F0000010000000000000000FFFFFFFF", "no such message")
	refused("message find --topic order --key k1", "topic order does not exist")
	var found []adminclient.Message
	if err := json.Unmarshal([]byte(run("", "message find --topic orders --key k1 --json")), &found); err != nil ||
		len(found) != 2 {
		t.Fatalf("%+v, %v", found, err)
	}
	run("", "message get "+found[1].UniqueKey(), `plain\x1b[2J`)
	run("", "message find --topic orders --from 1h --max 1", "there may be more")
	run("", "message find --topic orders --to 1h", "no message found")
	if out := run("", "message find --topic orders --to 1h --json"); out != "[]\n" {
		t.Errorf("no message as JSON: %q", out)
	}
	run("", "message trace "+found[0].ID, "billing consumed 0")
	run("", "message trace "+found[1].ID, "billing waiting 0")

	// A dead letter as a client leaves it that sends back by itself.
	run("broken\n", "produce --topic %DLQ%billing --property RETRY_TOPIC=orders")
	run("", "dlq list", "billing 1 1 ")
	run("", "dlq show billing", "orders 0", "broken")
	run("", "dlq export billing", `"body":"broken"`)
	run("", "dlq resend billing --json", `"resent": 1`)
	run("", "dlq resend billing", "0 dead letters of billing resent")
	run("", "dlq list", "billing 1 0 ")
	run("", "group describe billing", "%RETRY%billing 0 0 1 1", "1 message for a retry, 0 dead letters")
	if out := run("", "consume --topic %RETRY%billing --group billing --max 1"); out != "broken\n" {
		t.Errorf("resent: %q", out)
	}
	run("", "group delete billing", "deleted")
	refused("group delete billing", "group billing does not exist")
	refused("dlq show billing", "group billing does not exist")
}
