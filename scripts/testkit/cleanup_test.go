package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestCleanupCommandRunsBeforeTheTestHasEnded(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a name with $blanks")
	t.Run("test", func(t *testing.T) {
		CleanupCommand(t, "touch", file)
		if exists(file) {
			t.Error("the command ran during the test")
		}
	})
	if !exists(file) {
		t.Error("the test has ended, but its command has not run")
	}
}

func TestCleanupCommandRunsAfterTheProcessGroupIsKilled(t *testing.T) {
	const fileVariable = "TESTKIT_CLEANUP_FILE"
	if file := os.Getenv(fileVariable); file != "" {
		CleanupCommand(t, "touch", file)
		t.Fatal(syscall.Kill(0, syscall.SIGKILL))
	}
	file := filepath.Join(t.TempDir(), "file")
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), fileVariable+"="+file)
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if out, err := child.CombinedOutput(); err == nil || child.ProcessState.Exited() {
		t.Fatalf("the test's process was not killed: %v\n%s", err, out)
	}
	Eventually(t, "the command has run", func() bool { return exists(file) })
}
