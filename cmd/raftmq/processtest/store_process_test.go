package processtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/storetool"
	"raftmq/commitlog/golden"
	"raftmq/commitlog/inspect"
	"raftmq/fsm/command"
)

// runStore runs "raftmq store ..." and returns what it printed and its exit status.
func runStore(t *testing.T, args ...string) (stdout, stderr string, status int) {
	t.Helper()
	out, errs, err := runRaftmq(t, "", append([]string{"store"}, args...)...)
	if err != nil && !errors.Is(err, cli.ErrReported) {
		errs += err.Error()
	}
	return out, errs, storetool.ExitStatus(err)
}

// TestStoreExportConfig: the tables of a node that was killed, with the changes since its last snapshot.
func TestStoreExportConfig(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	s := startServer(t, serverArgs(dir, port, "--bootstrap-expect", "1")...)
	s.ready(port)
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	mustRunRaftmq(t, "", "topic", "create", "orders", "--queues", "1", at)
	mustRunRaftmq(t, "one\ntwo\nthree\n", "produce", "--topic", "orders", at)
	mustRunRaftmq(t, "", "consume", "--topic", "orders", "--group", "billing", "--from", "first", "--max", "2", at)
	out := filepath.Join(t.TempDir(), "config")
	if _, errs, status := runStore(t, "export-config", dir, "--out", out); status != 2 ||
		!strings.Contains(errs, "stop the node first") {
		t.Errorf("running node: status %d, %s", status, errs)
	}
	if err := s.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-s.done
	before := folderState(t, dir)
	text, errs, status := runStore(t, "export-config", dir, "--out", out)
	if status != 0 || errs != "" || !strings.Contains(text, "as of raft index") {
		t.Fatalf("status %d\n%s%s", status, text, errs)
	}
	if after := folderState(t, dir); !reflect.DeepEqual(before, after) {
		t.Errorf("the node's folder changed:\n%v\n%v", before, after)
	}
	var topics struct {
		TopicConfigTable map[string]command.TopicConfig
	}
	var groups struct{ SubscriptionGroupTable map[string]any }
	var offsets struct{ OffsetTable map[string]map[string]int64 }
	for file, v := range map[string]any{
		"topics.json":            &topics,
		"subscriptionGroup.json": &groups,
		"consumerOffset.json":    &offsets,
	} {
		b, err := os.ReadFile(filepath.Join(out, file))
		if err != nil {
			t.Fatal(err)
		}
		if b, err = inspect.StandardJSON(b); err == nil {
			err = json.Unmarshal(b, v)
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}
	if c := topics.TopicConfigTable["orders"]; c.ReadQueueNums != 1 ||
		topics.TopicConfigTable["TBW102"].TopicName != "TBW102" {
		t.Errorf("topics %+v", topics)
	}
	if groups.SubscriptionGroupTable["billing"] == nil {
		t.Errorf("groups %v", groups)
	}
	if got := offsets.OffsetTable["orders@billing"]["0"]; got != 2 {
		t.Errorf("offset %d, want 2: %v", got, offsets)
	}
	if _, errs, status := runStore(t, "export-config", filepath.Join(dir, "store"), "--out", out); status != 2 ||
		!strings.Contains(errs, "not a node's data folder") {
		t.Errorf("a store alone: status %d, %s", status, errs)
	}
}

// folderState is what a folder holds: path to size and time of change.
func folderState(t *testing.T, dir string) map[string]string {
	t.Helper()
	state := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			state[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// TestStoreCompare: a node serves its own store; what another folder holds it does not.
func TestStoreCompare(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	s := startServer(t, serverArgs(dir, port, "--bootstrap-expect", "1")...)
	s.ready(port)
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	broker := fmt.Sprintf("--broker=127.0.0.1:%d", port)
	mustRunRaftmq(t, strings.Repeat("message\n", 100), "produce", "--topic", "t", "--key", "k", at)
	eventually(t, func() string { // The node writes its consume queues a moment later.
		out, _, status := runStore(t, "compare", dir, broker, "--no-keys")
		return fmt.Sprint("status ", status, " ", out)
	}, "^status 0 .*serves all of it; 100 records: 100 by id, 0 by key, 100 by offset")
	out, _, status := runStore(t, "compare", dir, broker, "--no-keys", "--every", "7")
	if status != 0 || !strings.Contains(out, "15 by id") {
		t.Errorf("status %d\n%s", status, out)
	}
	// No consumer can pull a timer message while it waits.
	mustRunRaftmq(t, "later\n", "produce", "--topic", "t", "--delay", "24h", at)
	eventually(t, func() string {
		out, _, status := runStore(t, "compare", dir, broker, "--no-keys")
		return fmt.Sprint("status ", status, " ", out)
	}, "^status 0 .*serves all of it; 101 records: 101 by id, 0 by key, 100 by offset in 5 queues")
	out, _, status = runStore(t, "compare", golden.Unpack(t, "4.9.4-ext"),
		broker, "--no-keys")
	if status != 1 || !strings.Contains(out, "differences") || !strings.Contains(out, "by id") {
		t.Errorf("another store: status %d\n%s", status, out)
	}
	out, _, status = runStore(t, "compare", golden.Unpack(t, "4.9.4-ext"), broker, "--no-keys", "--json")
	if status != 1 || !strings.HasPrefix(out, `{"difference":"`) || !strings.Contains(lastLine(out), `"differences":`) {
		t.Errorf("another store, as JSON: status %d\n%s", status, out)
	}
	for _, args := range [][]string{{dir}, {dir, "--broker=127.0.0.1:1"}, {dir, broker, "--every", "0"}} {
		if _, errs, status := runStore(t, append([]string{"compare"}, args...)...); status != 2 || errs == "" {
			t.Errorf("%v: status %d, %q", args, status, errs)
		}
	}
}

func TestStoreCompareLeavesOutWhatTheFolderHasDeleted(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	startServer(t, serverArgs(dir, port, "--bootstrap-expect", "1")...).ready(port)
	run := func(line string) string {
		return mustRunRaftmq(t, "1\n2\n3\n", strings.Fields(fmt.Sprint(line, " --name-servers=127.0.0.1:", port))...)
	}
	run("produce --topic purged --key k")
	run("produce --topic purged --delay 1s")
	run("consume --topic purged --max 6")
	run("topic purge purged --yes")
	run("produce --topic purged --key k")
	run("produce --topic deleted")
	run("topic delete deleted --yes")
	eventually(t, func() string {
		out, notes, status := runStore(t, "compare", dir, fmt.Sprint("--broker=127.0.0.1:", port))
		return fmt.Sprint("status ", status, " ", out, notes)
	}, `^status 0 .*serves all of it; \d+ records: 3 by id, 6 by key, 3 by offset.* records were left out`)
}
