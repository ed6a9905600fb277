package processtest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/golden"
)

// importedNode imports a store of RocketMQ with its broker.conf, and restores it into dir with the converted file. It
// returns the server's arguments.
func importedNode(t *testing.T, name, dir string, port int, flags ...string) []string {
	t.Helper()
	from, backup := golden.Unpack(t, name), filepath.Join(t.TempDir(), "backup")
	conf := filepath.Join(from, "broker.conf")
	mustRunRaftmq(t, "", append([]string{"cluster", "import", filepath.Join(from, "store"), backup, "--broker-conf",
		conf}, flags...)...)
	args := serverArgs(dir, port, "--config", clitest.SettingsFile(t, mustRunRaftmq(t, "", "config", "convert", conf)),
		"--file-reserved-time=36500d", "--clean-file-forcibly-enable=false")
	mustRunRaftmq(t, "", append([]string{"cluster", "restore", backup}, args[1:]...)...)
	return args
}

// TestImportedGroupGetsNextMessage: a group whose offset was beyond its queue's end gets what is sent after the move.
func TestImportedGroupGetsNextMessage(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	args := importedNode(t, "5.3.3-pop", t.TempDir(), port, "--ignore-timer-messages", "--ignore", "pop")
	startServer(t, args...).ready(port)
	names := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	mustRunRaftmq(t, "after the move\n", "produce", "--topic=Orders", names)
	for range 5 { // the store's two delayed messages and its two timer messages may come first
		got := mustRunRaftmq(t, "", "consume", "--topic=Orders", "--group=billing", "--max=1", "--timeout=1m", names)
		if got == "after the move\n" {
			return
		} else if !strings.HasPrefix(got, "level ") && got != "timer 7200\n" && got != "timer 9000\n" {
			t.Fatalf("the group got %q", got)
		}
	}
	t.Error("the group did not get the message")
}

func TestImportRefusesWhatNoNodeStartsWith(t *testing.T) {
	store := filepath.Join(golden.Unpack(t, "4.9.4-upgraded"), "store")
	for flag, says := range map[string]string{
		"--broker-name=mq1.example.com": "Choose another name with --broker-name",
		"--broker-name=Shop":            "both named Shop",
		"--ignore=everything":           "allowed: timer-messages, pop",
	} {
		_, _, err := runRaftmq(t, "", "cluster", "import", store, filepath.Join(t.TempDir(), "backup"), flag)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

// TestRestoredFolderBelongsToTheService: root restores into the folder of another user, and a node that has lost its
// data-dir does not begin an empty cluster in that folder.
func TestRestoredFolderBelongsToTheService(t *testing.T) {
	dir, uid := t.TempDir(), os.Geteuid()
	if uid == 0 && os.Chown(dir, 4711, 4711) == nil { // a user namespace may have no other user
		uid = 4711
	}
	importedNode(t, "4.9.4-upgraded", dir, freePorts(t, 3))
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && int(info.Sys().(*syscall.Stat_t).Uid) != uid {
			t.Errorf("%s does not belong to user %d", path, uid)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	_, _, err = runRaftmq(t, "", "server", "--bootstrap-expect=1", "--check")
	if err == nil || !strings.Contains(err.Error(), "set data-dir to "+dir) {
		t.Errorf("a server without data-dir: %v", err)
	}
}
