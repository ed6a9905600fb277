package app

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/golden"
	"raftmq/fsm/datadir"
	"raftmq/transport/api"
	"raftmq/transport/survey"
)

// TestFirstStartNeedsEveryAnswer: a silent node may be the one with the data, and one node with data is enough.
func TestFirstStartNeedsEveryAnswer(t *testing.T) {
	node := func(s api.NodeStatus) survey.Node { return survey.Node{Status: &survey.Status{NodeStatus: s}} }
	silent, empty := survey.Node{Error: "refused"}, node(api.NodeStatus{NodeID: "a"})
	for name, tt := range map[string]struct {
		answers []survey.Node
		holder  string
		waits   bool
	}{
		"all empty":      {answers: []survey.Node{empty, empty}},
		"one silent":     {answers: []survey.Node{empty, silent}, waits: true},
		"the same twice": {answers: []survey.Node{empty}, waits: true},
		"a member":       {[]survey.Node{silent, node(api.NodeStatus{NodeID: "b", BrokerGroupID: "a"})}, "b", false},
		"not applied":    {[]survey.Node{empty, node(api.NodeStatus{NodeID: "b", LastRaftIndex: 1})}, "b", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			holder, err := awaitAnswers(ctx, io.Discard, 2, func() []survey.Node { return tt.answers })
			if holder != tt.holder || (err != nil) != tt.waits {
				t.Errorf("%s: %q, %v", name, holder, err)
			}
		})
	}
}

// TestFirstStartImportsOnce: only the first node imports, only once, and it leaves no second copy behind.
func TestFirstStartImportsOnce(t *testing.T) {
	t.Parallel()
	from, base := golden.Unpack(t, "4.9.4-upgraded"), t.TempDir()
	conf := filepath.Join(from, "broker.conf")
	settings := clitest.SettingsFile(t, mustRunRaftmq(t, "", "config", "convert", conf))
	for _, tt := range []struct {
		id, size, says string
		restored       bool
	}{
		{"mq-1", "3", "only mq-0 restores", false},
		{"mq-0", "3", "must contain the node's id", false},
		{"mq-0", "1", "as node mq-0 of the new cluster", true},
		{"mq-0", "3", "is a node's folder already", true},
	} {
		dir := filepath.Join(base, tt.id)
		out, _, err := runRaftmq(t, "", "cluster", "first-start", filepath.Join(from, "store"), "--config", settings,
			"--node-id", tt.id, "--data-dir", dir, "--cluster-size-file", clitest.SettingsFile(t, tt.size),
			"--advertise-host=127.0.0.1", "--import", "--", "--broker-conf", conf)
		if err != nil {
			out = err.Error()
		}
		if !strings.Contains(out, tt.says) || datadir.Dir(dir).BelongsToNode() != tt.restored {
			t.Errorf("%+v: %s", tt, out)
		}
		if _, err := os.Stat(dir + ".import"); err == nil {
			t.Errorf("%+v: the imported copy is left", tt)
		}
	}
}
