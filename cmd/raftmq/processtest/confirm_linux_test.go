package processtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/transport/adminclient"
)

func (s shell) terminal(command string) *terminal {
	s.t.Helper()
	return onTerminal(s.t, s.args(command)...)
}

// TestListsKeepTheirReleasedColumns: a script reads the columns of 0.3, and a person sees the later ones too.
func TestListsKeepTheirReleasedColumns(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create orders --message-type fifo")
	s.run("", "group set billing --retry-max-times 3")
	for _, list := range []struct{ command, released, later string }{
		{"topic list", `SIZE\norders .* 0 B\n$`, `SIZE +TYPE\s+orders .* 0 B +FIFO\s+$`},
		{"group list", `TROUBLE\nbilling .* 0 +-\n$`, `TROUBLE +PROTOCOL\s+billing .* 0 +- +-\s+$`},
	} {
		if out := s.run("", list.command); !regexp.MustCompile(list.released).MatchString(out) {
			t.Errorf("%s gives a script\n%s", list.command, out)
		}
		toScreen := append([]string{"-c", `exec "$@" >&2`, "sh", os.Args[0]}, s.args(list.command)...)
		term := runOnTerminal(t, exec.Command("sh", toScreen...))
		if term.ends(0); !regexp.MustCompile(list.later).MatchString(term.screen.String()) {
			t.Errorf("%s shows\n%s", list.command, term.screen.String())
		}
	}
}

func TestDestructiveCommandsAsk(t *testing.T) {
	t.Parallel()
	s, contexts := newShell(t), filepath.Join(t.TempDir(), "contexts.yaml")
	s.run("", "topic create orders --queues 2")
	s.run(strings.Repeat("m\n", 10), "produce --topic orders")
	s.run("", "consume --topic orders --group billing --max 3")
	s.run("", "topic create %DLQ%billing --queues 1")
	s.run("a\nb\n", "produce --topic %DLQ%billing --property RETRY_TOPIC=orders")
	const reset = "group reset billing --topic orders "

	tomorrow := time.Now().AddDate(0, 0, 1).Format(time.DateOnly)
	s.terminal(reset+"--to "+tomorrow).shows("in the future", "Skip 7 messages at "+s.address).answer("\n").ends(1)
	s.terminal(reset+"--to 20261225").shows("write --to 2026-12-25", "never get 7 messages").answer("no\n").ends(1)
	s.terminal(reset + "--to last").answer("\x04").shows("nothing was changed").ends(1)
	s.terminal(reset + "--to last").answer("\x03").ends(-1)
	s.terminal(reset + "--to last --dry-run").ends(0)
	s.terminal("dlq discard billing --offset 1").shows("never get 1 of its 2 waiting").answer("n\n").ends(1)
	s.terminal("group delete billing").shows("2 dead letters", "7 messages behind").answer("n\n").ends(1)
	s.terminal("topic delete orders").shows("holds 10 messages", "billing has not consumed 7").answer("n\n").ends(1)
	s.terminal("topic set orders --queues 1").shows("hold 5 messages").answer("n\n").ends(1)
	s.terminal("topic purge orders").shows("lose 10 messages", "billing would lose 7").answer("n\n").ends(1)
	none := writeText(t, filepath.Join(t.TempDir(), "none.yaml"), "{topics: {}, groups: {}}")
	s.terminal("apply --prune "+none).shows("holds 10", "2 dead letters", "Delete 1 topic, 1 group").answer("n\n").ends(1)
	s.terminal("node leave").shows("Remove n1").answer("n\n").ends(1)
	s.terminal("cluster remove n7").shows("Remove n7").answer("n\n").ends(1)
	s.terminal("user delete app").shows("Delete user app").answer("n\n").ends(1)
	s.run("", "topic describe orders", "2 read queues", "10 messages", "billing 7")

	inContext := func(args ...string) *terminal {
		cmd := exec.Command(os.Args[0], args...)
		cmd.Env = []string{cli.ContextsFileVariable + "=" + contexts, "RAFTMQ_NAME_SERVERS=", "NAMESRV_ADDR="}
		return runOnTerminal(t, cmd)
	}
	inContext(s.args("context add production --use")...).ends(0)
	inContext("topic", "delete", "orders").shows("holds 10", "in context production ("+s.address).answer("\n").ends(1)

	inContext("context", "add", "two", "-n", s.address+";"+s.address).ends(0)
	inContext("node", "drain", "--context", "two").shows("acts on one node").ends(1)
	inContext("context", "add", "far", "-n", "mq1.invalid:9876", "--use").ends(0)
	inContext("node", "drain").shows("may be another machine").ends(1)

	// What arrives during the question is not skipped, and standard output holds only the JSON.
	term := s.terminal(reset + "--to last --json").answer("perhaps\n").shows("Answer y or n.")
	s.run("late\n", "produce --topic orders")
	var r adminclient.Reset
	if err := json.Unmarshal([]byte(term.answer(" Yes\n").ends(0)), &r); err != nil || !r.Applied {
		t.Errorf("%+v, %v", r, err)
	}
	s.run("", "topic describe orders", "billing 1")

	// Nothing asks when no message is skipped, with --yes, in the background, and without a terminal.
	s.terminal(reset + "--to first").ends(0)
	s.terminal(reset + "--shift-by 1 --yes").ends(0)
	job := append([]string{"-c", `set -m; "$@" & wait $!`, "sh", os.Args[0]}, s.args(reset+"--shift-by 1")...)
	runOnTerminal(t, exec.Command("bash", job...)).ends(0)
	s.run("", "topic describe orders", "billing 7")
	if _, errOut, err := runRaftmq(t, "n\n", s.args(reset+"--to 20261225")...); err != nil ||
		!strings.Contains(errOut, "is an offset") {
		t.Errorf("without a terminal: %s%v", errOut, err)
	}
	s.run("", "topic describe orders", "billing 0")

	s.terminal("topic set orders --queues 1").answer("y\n").ends(0)
	s.run("", "topic describe orders", "1 read queues")
	s.terminal("group delete billing").answer("y\n").ends(0)
	s.terminal("topic delete orders").answer("y\n").ends(0)
	s.terminal("topic delete orders").shows("does not exist").ends(1)
	s.refused("", "group describe billing", "does not exist")
}

func TestChangesThatLoseMessagesOrTheirOrderAsk(t *testing.T) {
	t.Parallel()
	s, path := newShell(t), filepath.Join(t.TempDir(), "mq.yaml")
	apply := func(orders string) string { return "apply " + writeText(t, path, "topics: {orders: "+orders+"}") }
	s.terminal("topic create orders --queues 2 --message-type FIFO --retention 1h").ends(0)
	s.terminal(apply("{queues: 3, message-type: FIFO}")).ends(0)
	s.run("a\nb\nc\nd\n", "produce --topic orders")

	const expired, order = "lose 4 messages", "keys move to other queues"
	short := apply("{queues: 3, retention: 1s}")
	eventually(t, s.output(short+" --dry-run"), expired)
	s.terminal(short).shows(expired).answer("n\n").ends(1)
	s.terminal("topic set orders --retention 1s").shows(expired).answer("n\n").ends(1)
	s.terminal("topic set orders --retention 1h").ends(0)

	more := apply("{queues: 5, message-type: FIFO}")
	s.run("", more+" --dry-run --json", order)
	s.terminal(more).shows(order).answer("n\n").ends(1)
	s.run("", "topic describe orders", "3 read queues", "4 messages, about", "retention 1h")
	s.terminal("topic set orders --retention 1s").shows(expired).answer("y\n").ends(0)
	eventually(t, s.output("topic describe orders"), "retention 1s")
}
