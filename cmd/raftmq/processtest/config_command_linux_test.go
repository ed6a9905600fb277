package processtest

import (
	"strings"
	"testing"
)

func TestShorterRetentionAsks(t *testing.T) {
	t.Parallel()
	s := newShell(t, "--mapped-file-size-commit-log", "64KiB", "--file-reserved-time", "5d")
	s.run("", "topic create orders --queues 1")
	s.run(strings.Repeat(strings.Repeat("x", 1000)+"\n", 100), "produce --topic orders")
	s.run("", "consume --topic orders --group billing --from first --max 4")
	eventually(t, s.output("config set file-reserved-time 1s --dry-run"), `deletes 11\d.\d KiB of the 11\d.\d KiB`,
		`Unread among them: 96 of group billing in orders`, "nothing was changed")
	s.terminal("config set file-reserved-time 1s").shows("of group billing", "Change file-reserved-time").
		answer("n\n").ends(1)
	s.run("", "config get", "file-reserved-time 5d node while running 5d", "transaction-timeout")

	s.terminal("config set file-reserved-time=1w transactionCheckMax=3").ends(0)
	s.run("", "config get file-reserved-time transaction-check-max", "7d cluster while running 5d", "-max 3 cluster")
	s.terminal("config unset file-reserved-time").shows("None of the").answer("y\n").ends(0)
	s.run("", "config get file-reserved-time --json", `"value": "5d"`, `"source": "node"`, `"n1": "5d"`)
	s.run("", "config set fileReservedTime 48", "deleted sooner", "file-reserved-time is 2d on all nodes")
	s.run("", "config get --all", "node-id n1 node with a restart")

	for command, want := range map[string]string{
		"set file-reserved-time 48":                        "without a unit is ambiguous",
		"set file-reserved-time":                           "needs a value",
		"set file-reserve-time 1d":                         "file-reserved-time",
		"get retention":                                    `there is no setting "retention"`,
		"set flush-disk-type sync":                         "restart the nodes one by one",
		"unset mapped-file-size-commit-log":                "fixed when the cluster was bootstrapped",
		"set delete-when=3 deleteWhen=4":                   "named twice",
		"set delete-when=5 diskSpaceCleanForciblyRatio=95": "contradicts",
	} {
		s.refused("", "config "+command, want)
	}
	s.run("", "config get delete-when", "delete-when 04 node")
}

func TestSettingsNeedPermissionAndAreAudited(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	n.newUser("app")
	for _, line := range []string{"config get", "config set file-reserved-time 1h"} {
		if _, _, err := runPatiently(t, "", n.args("app", line)...); err == nil ||
			!strings.Contains(err.Error(), "app") {
			t.Errorf("%s: %v", line, err)
		}
	}
	if out := n.admin("config set file-reserved-time 9d"); !strings.Contains(out, "is 9d on all nodes") {
		t.Error(out)
	}
	eventually(t, n.stderr.String, `audit: .*UPDATE_BROKER_CONFIG.*fileReservedTime=216`)
}
