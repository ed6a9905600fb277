package processtest

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestRecoverKnowsLogStore: recover takes the kind of Raft log from the folder. Otherwise a forgotten flag would make
// it advise to wipe the last node that has the cluster's data.
func TestRecoverKnowsLogStore(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"bolt", "wal"} {
		dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
		s := startServer(t, serverArgs(dir, port, "--bootstrap-expect", "1", "--raft-log-store", kind)...)
		s.ready(port)
		s.signal(syscall.SIGTERM)
		s.exit()
		for _, flags := range [][]string{nil, {"--raft-log-store", "Bolt"}, {"--raft-log-store", "wal"}} {
			out, _, err := runRaftmq(t, "", append([]string{"cluster", "recover", "--data-dir", dir}, flags...)...)
			if err != nil || !strings.Contains(out, "is the only member already") {
				t.Errorf("%s, %q: %s%v", kind, flags, out, err)
			}
		}
	}
}
