package processtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// An operator has a pass begin, whose progress the status shows; a node that is not there, or whose
// scrub is off, is said to be that.
func TestClusterScrub(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	s := startServer(t, serverArgs(dir, port, "--bootstrap-expect", "1")...)
	s.ready(port)
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	at := "--name-servers=" + addr
	mustRunRaftmq(t, "kept\n", "produce", "--topic", "t", at)
	passes := func(least int64) int64 {
		t.Helper()
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
			n := nodeStatusOf(addr)
			if n != nil && n.Scrub != nil && n.Scrub.Passes >= least {
				return n.Scrub.Passes
			}
			if time.Now().After(deadline) {
				t.Fatalf("%d passes have not ended: %+v", least, n)
			}
		}
	}
	before := passes(1) // the one that begins with the node; the next would begin in ten minutes
	if out := mustRunRaftmq(t, "", "cluster", "scrub", at); !strings.HasPrefix(out,
		"n1 verifies 0.0 MiB of commit log at 16MiB per second, which takes about 0s") {
		t.Errorf("printed %q", out)
	}
	before = passes(before + 1)
	mustRunRaftmq(t, "", "cluster", "scrub", "--node", "n1", at)
	passes(before + 1)
	if _, errOut, err := runPatiently(t, "", "cluster", "scrub", "--node", "n2", at); err == nil ||
		!strings.Contains(errOut+err.Error(), "no node n2 answers") {
		t.Errorf("a node that is not there: %v %s", err, errOut)
	}
	if name := remoting.RequestCodeName(api.Scrub.Code); name != "SCRUB" {
		t.Errorf("request %d is called %s", api.Scrub.Code, name)
	}
}
