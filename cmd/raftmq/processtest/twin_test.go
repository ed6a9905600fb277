package processtest

import (
	"path/filepath"
	"strings"
	"testing"
)

// Copy-Harms-Nothing: copies of a majority would elect a leader, which would overwrite the third node's log.
func TestACopyOfARunningNodeDoesNotStart(t *testing.T) {
	t.Parallel()
	s := startSite(t, "--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000", "--max-index-num", "2000")
	s.kill(0)
	clone := *s.trio
	clone.dirs[0] = copyFolder(t, s.dirs[0], filepath.Join(t.TempDir(), "copy"))
	clone.ports[0] = freePorts(t, 3)
	s.start(0)
	s.settle()
	clone.start(0)
	if refused := clone.servers[0]; refused.exit() != 1 ||
		!strings.Contains(refused.stderr.String(), "is a copy of the folder of node n1, which is running") {
		t.Error(tail(refused.stderr.String()))
	}
}
