package processtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestTimerSlack: the process that was started serves under its own name, and all its threads have the same slack.
func TestTimerSlack(t *testing.T) {
	for name, c := range map[string]struct {
		processors    string
		inherited     uintptr
		setting, want string
	}{
		"small machine":     {"2", 50_000, "true", "1000000"},
		"large machine":     {"16", 50_000, "true", "50000"},
		"operator's choice": {"2", 60_000, "true", "60000"},
		"turned off":        {"2", 50_000, "false", "50000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GOMAXPROCS", c.processors)
			runtime.LockOSThread() // the thread ends with the test
			if err := unix.Prctl(unix.PR_SET_TIMERSLACK, c.inherited, 0, 0, 0); err != nil {
				t.Skip(err)
			}
			read := func(id any, file string) string {
				text, err := os.ReadFile(fmt.Sprintf("/proc/%v/%s", id, file))
				if errors.Is(err, os.ErrPermission) {
					t.Skip(err)
				}
				return strings.TrimSpace(string(text))
			}
			port := freePorts(t, 4)
			s := startServer(t, serverArgs(t.TempDir(), port, "--bootstrap-expect", "1", "--timer-slack="+c.setting)...)
			s.ready(port)
			threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", s.cmd.Process.Pid))
			if len(threads) < 2 {
				t.Fatalf("threads %v, %v", threads, err)
			}
			for _, thread := range threads {
				id := filepath.Base(thread)
				if got := read(id, "timerslack_ns"); got != c.want || read(id, "comm") != read("self", "comm") {
					t.Errorf("thread %s, %q, has a slack of %s ns, want %s", id, read(id, "comm"), got, c.want)
				}
			}
		})
	}
}
