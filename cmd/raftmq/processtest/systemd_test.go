package processtest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// supervise starts raftmq as systemd does, and waits for a notification that contains a text.
func supervise(t *testing.T, text string, args ...string) *server {
	t.Helper()
	folder, err := os.MkdirTemp("", "notify") // The path of a socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "socket")
	socket, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	s := startProcess(t, exec.Command("env", append([]string{"NOTIFY_SOCKET=" + path, os.Args[0]}, args...)...))
	_ = socket.SetReadDeadline(time.Now().Add(time.Minute))
	buffer := make([]byte, 4096)
	for {
		n, _, err := socket.ReadFrom(buffer)
		if err != nil {
			t.Fatalf("%v: no notification has %q: %v", args, text, err)
		}
		if strings.Contains(string(buffer[:n]), text) {
			return s
		}
	}
}

func TestOnlySystemdGetsTheStatusOfAWrongSetting(t *testing.T) {
	t.Parallel()
	port, empty := freePorts(t, 8), t.TempDir()
	gateway := []string{"gateway", "--name-servers", loopback(port)}
	for text, c := range map[string]struct {
		args   []string
		status int
	}{
		"--joins":        {serverArgs(empty, port, "--joins=x"), 78},
		"--listn":        {append(gateway, "--listn=x"), 78},
		"--name-servers": {[]string{"gateway"}, 78},
		"--http-address": {append(gateway, "--http-address=9879"), 78},
		"--listen":       {append(gateway, "--listen=127.0.0.1:65535"), 78},
		"--tls-key":      {append(gateway, "--tls-ca=ca.pem", "--tls-cert=my.pem"), 78},
		"holds no data":  {serverArgs(empty, port), 1},
		"--config":       {serverArgs(empty, port, "--config", filepath.Join(empty, "missing")), 1},
		"--tls-ca":       {append(gateway, "--tls-ca", filepath.Join(empty, "missing")), 1},
	} {
		for s, want := range map[*server]int{supervise(t, text, c.args...): c.status, startServer(t, c.args...): 1} {
			<-s.done
			if got := s.cmd.ProcessState.ExitCode(); got != want {
				t.Errorf("%v: exit status %d, want %d", s.cmd.Args, got, want)
			}
		}
	}
}

func TestServicesBecomeReadyWithoutACluster(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 8)
	supervise(t, "READY=1", "gateway", "--name-servers", loopback(port), "--listen", loopback(freePorts(t, 8)))
	supervise(t, "READY=1\nSTATUS=waiting for the other nodes",
		serverArgs(t.TempDir(), port, "--bootstrap-expect=3", "--mapped-file-size-commit-log=4MiB")...)
}
