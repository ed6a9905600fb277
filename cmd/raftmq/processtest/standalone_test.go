package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

// TestNodeWithoutAClusterSaysWhatToPass: a volume is not empty if it has lost+found, so the node starts and waits.
func TestNodeWithoutAClusterSaysWhatToPass(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), freePorts(t, 3)
	if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	const advice = "--bootstrap-expect 1 for a cluster of this node alone"
	startServer(t, serverArgs(dir, port, "--mapped-file-size-commit-log=1MiB")...).awaitLog(advice)
	testkit.Eventually(t, "the health page gives the advice", func() bool {
		return strings.Contains(health(port), advice)
	})
}

func TestServerRunsWithBrokerConf(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	startServer(t, serverArgs(t.TempDir(), port, "--config", "../app/testdata/broker.conf")...).ready(port)
	out := mustRunRaftmq(t, "", "cluster", "status", fmt.Sprintf("--name-servers=127.0.0.1:%d", port))
	if !strings.Contains(out, "cluster Shop") || !strings.Contains(out, "broker group broker-a") {
		t.Error(out)
	}
}
