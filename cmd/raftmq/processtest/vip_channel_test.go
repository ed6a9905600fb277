package processtest

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestVipChannel: Java clients up to 4.5.0 are served at the client port - 2, or where the operator wants them.
func TestVipChannel(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 4)
	at := func(p int) string { return fmt.Sprintf("127.0.0.1:%d", p) }
	dir := filepath.Join(t.TempDir(), "data")
	serves := func(p int) bool { return nodeStatusOf(at(p)) != nil }
	run := func(args ...string) *server {
		s := startServer(t, serverArgs(dir, port, append(args, "--bootstrap-expect", "1")...)...)
		s.ready(port)
		return s
	}
	stop := func(s *server) {
		if err := s.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		<-s.done
	}
	await := func(s *server, what string, ok func() bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s\n%s", what, s.stderr.String())
			}
		}
	}

	s := run()
	await(s, "nothing serves at the client port - 2", func() bool { return serves(port - 2) })
	stop(s)

	s = run("--vip-channel-address", at(port+4))
	if !serves(port+4) || serves(port-2) {
		t.Errorf("moved: serves at the new port %t, at the usual one %t", serves(port+4), serves(port-2))
	}
	stop(s)

	// The node does without a port that something else has.
	other, err := net.Listen("tcp", at(port-2))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	s = run()
	await(s, "nothing is logged about the port in use", func() bool {
		return strings.Contains(s.stderr.String(), "port is not free") &&
			strings.Contains(s.stderr.String(), at(port-2))
	})
	stop(s)

	// A port that the operator wants is missed.
	s = startServer(t, serverArgs(dir, port, "--vip-channel-address", at(port-2))...)
	if status := s.exit(); status != 1 || !strings.Contains(lastLine(s.stderr.String()), "--vip-channel-address") {
		t.Errorf("a port in use: status %d\n%s", status, s.stderr.String())
	}
}
