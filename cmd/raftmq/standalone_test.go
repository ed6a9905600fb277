package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

// TestStandaloneYieldsToACluster: the image's command changes nothing for containers that belong to a cluster.
func TestStandaloneYieldsToACluster(t *testing.T) {
	member := t.TempDir()
	if err := os.WriteFile(filepath.Join(member, "node.json"), []byte(`{"nodeId": "n2"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, arg := range []string{"--join=10.0.0.1:9878", "--bootstrap-expect=1", "--data-dir=" + member} {
		c, err := parse(t, "--standalone", arg)
		if err != nil || c.Standalone || c.AdvertiseHost != "" || c.External().Address != "" {
			t.Errorf("with %s: %+v, %v", arg, c, err)
		}
	}
}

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
