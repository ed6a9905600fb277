package tool

import (
	"strings"
	"testing"

	"raftmq/scripts/testkit/fakecluster"
)

// TestRefusedAtOnce: mistakes in what is typed are named without asking a cluster.
func TestRefusedAtOnce(t *testing.T) {
	c := fakecluster.Start(t, 1)
	for command, want := range map[string]string{
		"group describe":                              "name one group: raftmq group describe GROUP",
		"group describe a b":                          `takes GROUP, and got "a b"`,
		"group describe a/b":                          `group "a/b": allowed: letters`,
		"group reset g":                               "--topic is required",
		"group reset g --topic t":                     "--to first, last, an offset or a time, or --shift-by",
		"group reset g --topic t --to x":              `--to "x": allowed: first, last, an offset, or a time`,
		"group reset g --topic t --to=-5":             "--shift-by goes back",
		"group reset g --topic t --to 1 --shift-by=2": "--to contradicts --shift-by",
		"group reset g --topic t --to 1 --queue=-2":   "the id of a queue",
		"group set g --retry-max-times=-2":            "from -1 to",
		"message get":                                 "name one message id",
		"message find":                                "--topic is required",
		"message find k":                              "a key is given by --key",
		"message find --topic t":                      "--text, or a time with --from and --to",
		"message find --topic t --key k --max 0":      "1 to 10000",
		"message find --topic t --from 1h --to 2h":    "is after --to",
		"dlq show g --max 0":                          "1 to 10000",
		"dlq resend g --rate=-1":                      "0 and more",
		"dlq resend g --max=-1":                       "0 and more",
		"topic set t":                                 "say what to change",
		"topic set t --queues 2 --read-queue-nums 3":  "--queues contradicts",
	} {
		_, _, err := runTool(t, "", append(strings.Fields(command), "--name-servers="+c.Addrs())...)
		if routes := c.Routes.Swap(0); err == nil || !strings.Contains(err.Error(), want) || routes > 0 {
			t.Errorf("%s: %v after %d requests for routes, want %q", command, err, routes, want)
		}
	}
	// Flags may come from the environment.
	t.Setenv("RAFTMQ_TOPIC", "t")
	if _, _, err := runTool(t, "", "message", "find", "--name-servers=127.0.0.1:1"); err == nil ||
		!strings.Contains(err.Error(), "--text, or a time") {
		t.Errorf("topic from the environment: %v", err)
	}
}
