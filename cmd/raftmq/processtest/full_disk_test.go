package processtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
)

// F27, one node: a full disk refuses sends, or takes the node down; within 10 s of space coming
// back it takes them again, and everything that was acknowledged is there.
func TestFullDiskComesBack(t *testing.T) { // F27
	t.Parallel()
	disk := filepath.Join(t.TempDir(), "disk")
	if err := os.Mkdir(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	testkit.SmallDisk(t, disk, 112)
	port := freePorts(t, 3)
	s := startServer(t, serverArgs(filepath.Join(disk, "data"), port, "--bootstrap-expect", "1",
		"--mapped-file-size-commit-log", "1MiB", "--max-message-size", "512KiB",
		"--max-hash-slot-num", "1000", "--max-index-num", "10000")...)
	s.ready(port)
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "1", at)

	padding, acked := strings.Repeat("x", 200*setting.KiB)+"\n", []string{"before"}
	mustRunRaftmq(t, acked[0]+padding, "produce", "--topic", "t", at)
	send := func(text string) bool {
		_, _, err := runRaftmq(t, text+padding, "produce", "--topic", "t", "--timeout", "2s", at)
		if err == nil {
			acked = append(acked, text)
		}
		return err == nil
	}
	fill(t, filepath.Join(disk, "ballast"), 4*setting.MiB)
	for i := 0; send(fmt.Sprint("filling-", i)); i++ {
		if i > 100 {
			t.Fatal("the disk does not get full")
		}
	}
	select {
	case <-s.done:
		t.Fatalf("the process ended: %v\n%s", s.err, s.stderr.String())
	case <-time.After(2 * time.Second): // it stays down, or refuses, for a while
	}
	if err := os.Remove(filepath.Join(disk, "ballast")); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for !send("after") {
		if time.Since(began) > 10*time.Second {
			t.Fatalf("not writable 10 s after space came back\n%s", s.stderr.String())
		}
	}
	t.Logf("writable again after %v, %d messages acknowledged", time.Since(began).Round(time.Millisecond), len(acked))
	out := consumeAll(t, "t", at)
	for _, text := range acked {
		if !strings.Contains(out, text+"x") {
			t.Errorf("%q was acknowledged and is lost", text)
		}
	}
}

// fill writes a file that leaves about so much room.
func fill(t *testing.T, path string, leave int64) {
	t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(filepath.Dir(path), &st); err != nil {
		t.Fatal(err)
	}
	n := int64(st.Bavail)*int64(st.Bsize) - leave
	if n < 0 {
		t.Fatalf("only %d bytes are left before the disk is filled", n+leave)
	}
	if err := os.WriteFile(path, bytes.Repeat([]byte{1}, int(n)), 0o600); err != nil {
		t.Fatal(err)
	}
}
