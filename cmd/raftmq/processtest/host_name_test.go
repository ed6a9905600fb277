package processtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/commitlog/record"
)

// TestAdvertiseHostName: routes contain the name that was given, message ids the IP address behind it.
func TestAdvertiseHostName(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 4)
	s := startServer(t, serverArgs(filepath.Join(t.TempDir(), "data"), port, "--bootstrap-expect", "1",
		"--advertise-host", "localhost")...)
	s.ready(port)
	if status := nodeStatusOf(fmt.Sprintf("127.0.0.1:%d", port)); status == nil || len(status.Peers) != 1 ||
		status.Peers[0].ClientAddr != fmt.Sprintf("localhost:%d", port) {
		t.Errorf("%+v", status)
	}
	at := fmt.Sprintf("--name-servers=localhost:%d", port)
	sent := mustRunRaftmq(t, "by name\n", "produce", "--topic", "t", "--verbose", at)
	_, id, _ := strings.Cut(strings.TrimSpace(sent), " id ")
	if host, _, err := record.ParseMessageID(id); err != nil || !host.Addr().IsLoopback() || int(host.Port()) != port {
		t.Errorf("%q has the host %s, %v", sent, host, err)
	}
	if got := mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--from", "first", "--max", "1",
		at); got != "by name\n" {
		t.Errorf("consumed %q", got)
	}
}
