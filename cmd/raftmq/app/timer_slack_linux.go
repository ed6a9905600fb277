package app

import (
	"os"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// While a node works, Go's monitor thread wakes up every 20 µs plus its timer slack, and takes the processor from each
// thread that it finds in a system call. On a small machine that is a large part of the node's CPU time
// (docs/operations/tuning.md). The thread starts before main and inherits its slack, so a server raises the slack
// and executes itself again, with the same process id.
const (
	defaultTimerSlack = 50 * time.Microsecond // Linux's; another value is the operator's choice, and stays
	serverTimerSlack  = time.Millisecond
	// With one processor, all work waits for the monitor during a sync. With many, its cost does not matter.
	minSlackProcessors, maxSlackProcessors = 2, 4
	// slackVariable prevents a loop on a system that forgets the slack.
	slackVariable = "_RAFTMQ_TIMER_SLACK_RAISED"
)

// Only init is certain to run on the main thread, whose attributes (the parent-death signal) must survive the exec.
func init() {
	if len(os.Args) > 1 && os.Args[1] == "server" {
		runtime.LockOSThread()
	}
}

// raiseTimerSlack returns if that is not wanted, needed or possible. The next process must read configFile again, which
// a pipe does not allow.
func raiseTimerSlack(wanted bool, configFile string) {
	if len(os.Args) < 2 || os.Args[1] != "server" {
		return
	}
	defer runtime.UnlockOSThread()
	if info, err := os.Stat(configFile); !wanted || err == nil && !info.Mode().IsRegular() {
		return
	}
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if n := runtime.GOMAXPROCS(0); err != nil || slack != int(defaultTimerSlack) || os.Getenv(slackVariable) != "" ||
		n < minSlackProcessors || n > maxSlackProcessors {
		return
	}
	path, err := exec.LookPath(os.Args[0]) // not /proc/self/exe, which would rename the process
	if err != nil || !isThisProgram(path) {
		return
	}
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil ||
		unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(serverTimerSlack), 0, 0, 0) != nil {
		return
	}
	_ = unix.Exec(path, os.Args, append(os.Environ(), slackVariable+"=1"))
	// It was refused, and the server runs as it was started. Exec has lowered the limit that Go had raised.
	_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &files)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(defaultTimerSlack), 0, 0, 0)
}

func isThisProgram(path string) bool {
	named, err := os.Stat(path)
	running, runningErr := os.Stat("/proc/self/exe")
	return err == nil && runningErr == nil && os.SameFile(named, running)
}
