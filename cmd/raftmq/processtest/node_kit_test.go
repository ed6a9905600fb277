package processtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
)

// Ports that freePorts takes: above those of jepsen/cluster, whose tests run at the same time, and below those that the
// system gives to outgoing connections. A test owns a block of them by listening at its first port, so that no other
// test of this machine takes the block while a node is down.
const firstPort, lastPort, portBlock = 25100, 32000, 30

// givenBlocks is how many blocks freePorts has looked at. A block that was given back rests as long as possible.
var givenBlocks atomic.Int64

// freePorts finds a port P so that P-2, where a node with client port P listens too, to P+width are the test's own.
func freePorts(t *testing.T, width int) int {
	t.Helper()
	testkit.Slow(t, startsProcesses)
	if 3+width >= portBlock {
		t.Fatalf("a block of %d ports has no room for a width of %d", portBlock, width)
	}
	const blocks = (lastPort - firstPort) / portBlock
	for range blocks {
		base := firstPort + (os.Getpid()+int(givenBlocks.Add(1)))%blocks*portBlock
		guard, err := net.Listen("tcp", loopback(base))
		if err != nil {
			continue
		}
		if portsFree(base+1, 2+width) {
			t.Cleanup(func() { _ = guard.Close() })
			return base + 3
		}
		_ = guard.Close()
	}
	t.Fatal("no free ports")
	return 0
}

func portsFree(base, width int) bool {
	for p := base; p <= base+width; p++ {
		l, err := net.Listen("tcp", loopback(p))
		if err != nil {
			return false
		}
		// A process that another test starts has a copy of the socket until its exec, and would go on listening.
		if raw, err := l.(*net.TCPListener).SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
		}
		_ = l.Close()
	}
	return true
}

// output gathers what a process prints; safe to read while it runs.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// startsProcesses is why the quick layer skips the tests of this package.
const startsProcesses = "it starts processes"

// server is a running "raftmq server".
type server struct {
	t              *testing.T
	cmd            *exec.Cmd
	stdout, stderr output
	done           chan struct{}
	err            error // after done
}

// steady are flags with which a busy machine causes no election. They make each election take longer, so a cluster of
// one node does without them.
var steady = []string{"--raft-heartbeat-timeout=3s", "--raft-election-timeout=3s"}

// serverArgs are those of a node that does not take a busy machine for a bad disk. A later flag wins.
func serverArgs(dir string, port int, more ...string) []string {
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", port+i) }
	return append([]string{"server", "--node-id", "n1", "--data-dir", dir, "--client-address", at(0), "--raft-address",
		at(1), "--gossip-address", at(2), "--http-address", at(3), "--disk-stall-timeout=5m",
		"--os-page-cache-busy-timeout=1m"}, more...)
}

func startServer(t *testing.T, args ...string) *server {
	t.Helper()
	return startProcess(t, exec.Command(os.Args[0], args...))
}

// startProcess runs a command that ends in this test binary as raftmq.
func startProcess(t *testing.T, cmd *exec.Cmd) *server {
	t.Helper()
	testkit.Slow(t, startsProcesses)
	s := &server{t: t, cmd: cmd, done: make(chan struct{})}
	s.cmd.Env = processEnv()
	s.cmd.Stdout, s.cmd.Stderr = &s.stdout, &s.stderr
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		s.err = s.cmd.Wait()
		close(s.done)
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		<-s.done
	})
	return s
}

// ready waits until the node leads.
func (s *server) ready(port int) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		select {
		case <-s.done:
			s.t.Fatalf("ended: %v\n%s%s", s.err, s.stdout.String(), s.stderr.String())
		default:
		}
		n := nodeStatusOf(fmt.Sprintf("127.0.0.1:%d", port))
		if n != nil && n.Ready {
			return
		}
	}
	s.t.Fatalf("not ready\n%s%s", s.stdout.String(), s.stderr.String())
}

// nodeStatusOf is a node's status, nil when it does not answer.
func nodeStatusOf(addr string) *api.NodeStatus {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	s, err := client.NodeStatus(ctx, addr)
	if err != nil {
		return nil
	}
	return s
}

// exit waits for the end and returns the status.
func (s *server) exit() int {
	s.t.Helper()
	select {
	case <-s.done:
	case <-time.After(time.Minute):
		s.t.Fatalf("did not end\n%s%s", s.stdout.String(), s.stderr.String())
	}
	var e *exec.ExitError
	if errors.As(s.err, &e) {
		return e.ExitCode()
	}
	if s.err != nil {
		s.t.Fatal(s.err)
	}
	return 0
}

// anyDisk keeps a node from warning about the machine's disk, unless that is nearly full.
var anyDisk = []string{"--disk-space-clean-forcibly-ratio", "95", "--disk-space-warning-level-ratio", "98"}
