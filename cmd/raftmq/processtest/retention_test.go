package processtest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sendCommand is a SEND_MESSAGE to queue 0.
func sendCommand(topic, body string) *remoting.Command {
	cmd := &remoting.Command{Code: remoting.RequestSendMessage, Body: []byte(body)}
	for _, f := range [][2]string{{"producerGroup", "pg"}, {"topic", topic}, {"defaultTopic", "TBW102"},
		{"defaultTopicQueueNums", "4"}, {"queueId", "0"},
		{"sysFlag", "0"}, {"bornTimestamp", "1700000000000"}, {"flag", "0"}, {"properties", ""},
		{"reconsumeTimes", "0"}, {"unitMode", "false"}} {
		cmd.Set(f[0], f[1])
	}
	return cmd
}

// call asks a node until it does not answer 14, as clients do of one that has just started, and wants success.
func (c *trio) call(i int, cmd *remoting.Command) *remoting.Command {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		resp := c.ask(i, cmd)
		if resp.Code == remoting.ResponseServiceNotAvailable && time.Now().Before(deadline) {
			continue
		}
		if resp.Code != remoting.ResponseSuccess {
			c.t.Fatalf("%s: %d %s", remoting.RequestCodeName(cmd.Code), resp.Code, resp.Remark)
		}
		return resp
	}
}

func (c *trio) ask(i int, cmd *remoting.Command) *remoting.Command {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	conn, err := client.Dial(ctx, c.addr(i))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Invoke(ctx, cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// offset asks for a queue's minimum or maximum.
func (c *trio) offset(code int32, topic string) (n int64) {
	c.t.Helper()
	cmd := &remoting.Command{Code: code}
	cmd.Set("topic", topic)
	cmd.Set("queueId", "0")
	if _, err := fmt.Sscan(c.call(0, cmd).GetString("offset"), &n); err != nil {
		c.t.Fatal(err)
	}
	return n
}

// TestRetentionOfACluster: old segments are deleted through one node, and all delete the same range and
// report the same minimum. A queue without messages left continues at its offset, also after all
// nodes were killed; a node that comes back empty gets what is left, and consumers begin there.
func TestRetentionOfACluster(t *testing.T) { // F09
	t.Parallel()
	dir := t.TempDir()
	c := startTrio(t, [3]string{filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")},
		"--mapped-file-size-commit-log", "64KiB", "--mapped-file-size-consume-queue", "2000", "--max-message-size",
		"16KiB", "--file-reserved-time", "1s",
		"--raft-snapshot-bytes", "1MiB", "--raft-trailing-bytes", "0")
	c.healthy()
	at := c.nameServers()
	const queueFile = 100
	mustRunRaftmq(t, "", "topic", "create", "gone", "--queues", "1", at)
	mustRunRaftmq(t, "", "topic", "create", "kept", "--queues", "1", at)
	mustRunRaftmq(t, "expires\n", "produce", "--topic", "kept", at)
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 2000)+"\n", 250), "produce", "--topic", "gone", at)
	leader := c.healthy()
	c.await("all messages to be deleted", func(s [3]*api.NodeStatus) bool {
		c.call((leader+1)%3, &remoting.Command{Code: remoting.RequestDeleteExpiredCommitLog}) // any node
		for i := range s {
			if s[i].LogMin == 0 || s[i].LogMax-s[i].LogMin >= 2000 || s[i].LogFileMin != s[i].LogMin {
				return false
			}
		}
		return true
	})
	mustRunRaftmq(t, "", "config", "set", "file-reserved-time", "1h", at)
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("y", 2000)+"\n", 40), "produce", "--topic", "kept", at)
	s := c.await("all nodes to have the new messages", func(s [3]*api.NodeStatus) bool {
		return s[0].LogMax == s[1].LogMax && s[0].LogMax == s[2].LogMax
	})
	old := c.offset(remoting.RequestGetMaxOffset, "gone") // more than were sent when the producer had to send one again
	if old < 250 {
		t.Errorf("%d messages were stored", old)
	}
	end, low := s[0].LogMax, s[0].LogMin
	sums := map[string]bool{}
	for i := range c.servers {
		if segments, _ := filepath.Glob(filepath.Join(c.dirs[i], "store", "commitlog",
			"0*")); filepath.Base(segments[0]) != fmt.Sprintf("%020d", low) {
			t.Errorf("n%d: segments %v, minimum %d", i+1, segments, low)
		}
		files, _ := filepath.Glob(filepath.Join(c.dirs[i], "store", "consumequeue", "gone", "0", "*"))
		if len(files) != 1 || filepath.Base(files[0]) != fmt.Sprintf("%020d", old/queueFile*queueFile*20) {
			t.Errorf("n%d: queue files %v", i+1, files)
		}
		ask := &remoting.Command{Code: api.GetStatus.Code}
		ask.Set("checksumTo", fmt.Sprint(end))
		var status api.NodeStatus
		if err := json.Unmarshal(c.call(i, ask).Body, &status); err != nil || status.LogChecksum == "" {
			t.Fatalf("n%d: %+v %v", i+1, status, err)
		}
		sums[status.LogChecksum] = true
	}
	if len(sums) != 1 {
		t.Errorf("checksums %v", sums)
	}
	if low, end := c.offset(remoting.RequestGetMinOffset, "gone"), c.offset(remoting.RequestGetMaxOffset,
		"gone"); low != old || end != old {
		t.Errorf("the empty queue is [%d, %d), want [%d, %d)", low, end, old, old)
	}
	kept, keptTo := c.offset(remoting.RequestGetMinOffset, "kept"), c.offset(remoting.RequestGetMaxOffset, "kept")
	out := consumeAll(t, "kept", at)
	if n := strings.Count(out, "\n"); kept <= 0 || n < 40 || n != int(keptTo-kept) {
		t.Errorf("%d messages were consumed, the queue is [%d, %d)", n, kept, keptTo)
	}

	// All are killed; one of them comes back empty.
	for i := range c.servers {
		c.kill(i)
	}
	if err := os.RemoveAll(c.dirs[2]); err != nil {
		t.Fatal(err)
	}
	for i := range c.servers {
		c.start(i)
	}
	c.await("the empty node to be filled", func(s [3]*api.NodeStatus) bool {
		for i := range s {
			if s[i].LeaderID == "" || s[i].LogMin != low || s[i].LogMax < end || s[i].LogMax != s[0].LogMax {
				return false
			}
		}
		return true
	})
	mustRunRaftmq(t, "after\n", "produce", "--topic", "gone", at)
	if low, end := c.offset(remoting.RequestGetMinOffset, "gone"), c.offset(remoting.RequestGetMaxOffset,
		"gone"); low != old || end != old+1 {
		t.Errorf("the queue is [%d, %d), want [%d, %d)", low, end, old, old+1)
	}
	if out := consumeAll(t, "gone", at); !strings.Contains(out, "after") || strings.Contains(out, "x") {
		t.Errorf("consumed %q", out)
	}
}

// TestLeaderLeavesItsFullDisk: the leader whose disk fills up hands leadership to a node that
// has space; messages are still accepted, and none is lost. When it has space again, it can lead again.
func TestLeaderLeavesItsFullDisk(t *testing.T) { // F27
	t.Parallel()
	dir := t.TempDir()
	var dirs [3]string
	for i := range dirs {
		disk := filepath.Join(dir, fmt.Sprint(i))
		if err := os.Mkdir(disk, 0o755); err != nil {
			t.Fatal(err)
		}
		testkit.SmallDisk(t, disk, 96)
		dirs[i] = filepath.Join(disk, "data")
	}
	c := startTrio(t, dirs, "--mapped-file-size-commit-log", "1MiB", "--max-message-size", "256KiB",
		"--max-hash-slot-num", "1000", "--max-index-num", "10000")
	leader := c.healthy()
	at := c.nameServers()
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "1", at)
	const each = 20
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 1000)+"\n", each), "produce", "--topic", "t", at)
	// It keeps leading while no other node has space, so that its refusal is seen however long that takes.
	ballast := func(i int) string { return filepath.Join(filepath.Dir(c.dirs[i%3]), "ballast") }
	free := func(i int) {
		if err := os.Remove(ballast(i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{leader + 1, leader + 2, leader} {
		fill(t, ballast(i), 2*setting.MiB)
		c.await("a full disk", func(s [3]*api.NodeStatus) bool { return s[i%3].RunningFlags != "" })
	}
	if resp := c.ask(leader, sendCommand("t", "refused")); resp.Code != remoting.ResponseServiceNotAvailable ||
		!strings.Contains(resp.Remark, "the broker's disk is full [CL:  ") {
		t.Fatalf("a send on a full disk: %d %q", resp.Code, resp.Remark)
	}
	free(leader + 1)
	free(leader + 2)
	began := time.Now()
	c.await("another leader", func(s [3]*api.NodeStatus) bool {
		// While leadership moves, the missing leader is the problem that is named.
		if f := s[leader]; f.RunningFlags != "" && f.LeaderID != "" && !strings.Contains(f.Problem, "disk") {
			t.Errorf("problem %q with %q", s[leader].Problem, s[leader].RunningFlags)
		}
		return !s[leader].Ready && (s[(leader+1)%3].Ready || s[(leader+2)%3].Ready)
	})
	t.Logf("leadership moved after %v", time.Since(began).Round(10*time.Millisecond))
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("y", 1000)+"\n", each), "produce", "--topic", "t", at)
	free(leader)
	began = time.Now()
	c.await("the full node to be well", func(s [3]*api.NodeStatus) bool {
		return s[leader].RunningFlags == "" && s[leader].LogMax == s[(leader+1)%3].LogMax &&
			s[leader].LogMax == s[(leader+2)%3].LogMax
	})
	t.Logf("well again after %v", time.Since(began).Round(10*time.Millisecond))
	if d := time.Since(began); d > 10*time.Second {
		t.Errorf("not well for %v", d)
	}
	out := consumeAll(t, "t", at)
	if x, y := strings.Count(out, strings.Repeat("x", 1000)), strings.Count(out, strings.Repeat("y", 1000)); x < each ||
		y < each {
		t.Errorf("%d and %d messages of %d each", x, y, each)
	}
	for i, s := range c.servers {
		select {
		case <-s.done:
			t.Errorf("n%d ended: %v", i+1, s.err)
		default:
		}
	}
}
