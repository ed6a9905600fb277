package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"raftmq/jepsen/cluster"
)

// The commits whose stores and nodes every later version works with.
const (
	firstRelease  = "9a09031"
	secondRelease = "ac4ea71"
	thirdRelease  = "88ee2c3"
)

// releasedBinary builds raftmq as it was released; the test is skipped in a clone without history.
func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	source, err := cluster.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	tree, bin := t.TempDir(), filepath.Join(t.TempDir(), "raftmq")
	for _, step := range []string{
		fmt.Sprintf("git -C %q archive -o %q %s", source, filepath.Join(tree, "source.tar"), commit),
		fmt.Sprintf("tar -xf %q -C %q", filepath.Join(tree, "source.tar"), tree),
		fmt.Sprintf("go build -C %q -o %q ./cmd/raftmq", tree, bin),
	} {
		if out, err := exec.CommandContext(t.Context(), "bash", "-c", step).CombinedOutput(); err != nil {
			if strings.Contains(step, "archive") {
				t.Skipf("%s is not in this clone: %v, %s", commit, err, out)
			}
			t.Fatalf("%s: %v, %s", step, err, out)
		}
	}
	if _, err := os.Stat(bin); err != nil {
		t.Fatal(err)
	}
	return bin
}

// TestUpgradeFromFirstRelease: three nodes of the first release are restarted one after another with
// this version under ordered sends, and the feature level is raised. No send fails, and each
// producer's messages are stored in the order sent.
func TestUpgradeFromFirstRelease(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startScript(t, releasedBinary(t, firstRelease), "--mapped-file-size-commit-log", "16MiB")
	topic := topicName(t)
	const queues = 4
	s.tool("topic", "create", topic, "--queues", strconv.Itoa(queues))
	l := startLoad(t, s.addrs(), topic, 0)
	s.roll(serverBin(t), "1", "2", "3")
	if out := s.tool("cluster", "upgrade"); !strings.Contains(out, "now") {
		t.Errorf("upgrade says %s", out)
	}
	s.roll(s.bin, "3", "2", "1")
	s.tool("cluster", "wait", "--timeout", "60s")
	l.check(t, s, topic, queues)
}
