package testkit

import (
	"os/exec"
	"syscall"
	"testing"
)

// CleanupCommand runs a program when the test ends, and ignores its result. Unlike a function of t.Cleanup, the program
// also runs if a signal or a timeout ends the test's process. Use it to stop processes that outlive their parent,
// such as the nodes of scripts/cluster.
func CleanupCommand(t testing.TB, argv ...string) {
	t.Helper()
	// The shell waits for the end of its input. The kernel closes that pipe if the test's process dies.
	cmd := exec.Command("sh", append([]string{"-c", `read -r line; exec "$@"`, "sh"}, argv...)...)
	// In a session of its own, the shell does not get the signal that ends the test's process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait()
	})
}
