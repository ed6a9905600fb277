package app

import (
	"fmt"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
)

func TestHelpGroupsAllCommands(t *testing.T) {
	help := clitest.MustRun(t, NewRoot(), "", "--help")
	if !strings.Contains(help, "Secure a cluster:\n  acl ") || strings.Contains(help, "Additional Commands") {
		t.Errorf("each command needs a place in purposes:\n%s", help)
	}
}

func TestCommandsAtAnotherPlaceAreSuggested(t *testing.T) {
	for line, want := range map[string]string{
		"status":                   "did you mean raftmq cluster status?",
		"stauts":                   "did you mean raftmq cluster status?",
		"node status":              "did you mean raftmq cluster status?",
		"list topics":              "did you mean raftmq topic list?",
		"restore":                  "raftmq cluster restore or raftmq topic restore?",
		"zebra":                    "raftmq --help lists the commands",
		"produce clicks":           "write --topic clicks",
		"timer list clicks":        "write --topic clicks",
		"topic describe --topic t": "give it as an argument: raftmq topic describe TOPIC",
	} {
		_, _, err := clitest.Run(t, NewRoot(), "", strings.Fields(line)...)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}
