// Package clitest runs raftmq's commands in tests.
package clitest

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

// The tests of a package that imports this one, and the processes that they start, never read the contexts of the user
// who runs them.
func init() {
	const done = "TEST_HAS_OWN_CONTEXTS" // a test may name a file for a process that it starts
	if os.Getenv(done) == "" {
		_ = errors.Join(os.Setenv(done, "1"), os.Setenv("RAFTMQ_CONTEXTS_FILE", os.DevNull),
			os.Unsetenv("RAFTMQ_CONTEXT"))
	}
}

// Bubble is testkit.Bubble for a test that runs commands. Their timeouts pass in simulated time there, and they reach
// only the ports of testkit.Listen.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	// The first use of package signal starts goroutines that never end, so it must not happen in the bubble.
	_, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	stop()
	testkit.Bubble(t, test)
}

// dialInBubble knows no host names.
func dialInBubble(_ context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) == nil {
		unknown := &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		return nil, &net.OpError{Op: "dial", Net: network, Err: unknown}
	}
	return testkit.Dial(address)
}

// Run runs a command as from a shell, within a limit.
func Run(t *testing.T, root *cobra.Command, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return RunContext(t.Context(), t, root, stdin, args...)
}

// RunContext is Run for a command that is interrupted when ctx ends.
func RunContext(
	ctx context.Context, t *testing.T, root *cobra.Command, stdin string, args ...string,
) (stdout, stderr string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if testkit.InBubble() {
		ctx = client.With(ctx, client.Options{Dial: dialInBubble})
	}
	var out, errOut bytes.Buffer
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&out)
	root.SetErr(&errOut)
	root.SetArgs(args)
	err = root.ExecuteContext(ctx)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Fatalf("raftmq %s did not end", strings.Join(args, " "))
	}
	return out.String(), errOut.String(), err
}

// Patient makes the command that args name keep trying for a minute, unless they have a --timeout. Otherwise it gives
// up on a node that stands still for some seconds. It returns root.
func Patient(root *cobra.Command, args []string) *cobra.Command {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.Name() == "tail" || cmd.Name() == "bench" {
		return root
	}
	if timeout, err := cmd.Flags().GetDuration("timeout"); err == nil {
		if timeout != 0 || cmd.Name() == "consume" {
			timeout = max(timeout, time.Minute)
		}
		_ = cmd.Flags().Set("timeout", timeout.String())
	}
	return root
}

// MustRun is Run for a command that has to succeed, and is Patient.
func MustRun(t *testing.T, root *cobra.Command, stdin string, args ...string) string {
	t.Helper()
	out, errOut, err := Run(t, Patient(root, args), stdin, args...)
	if err != nil {
		t.Fatalf("raftmq %s: %v\n%s", strings.Join(args, " "), err, errOut)
	}
	return out
}

// SettingsFile writes a text to a new file raftmq.yaml, and returns its path.
func SettingsFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "raftmq.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
