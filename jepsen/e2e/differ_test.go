package e2e

import (
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// operate runs a command of raftmq against the cluster and returns what it prints, whatever its exit status.
func operate(t *testing.T, c *cluster.Cluster, args ...string) string {
	t.Helper()
	args = append(args, "--name-servers", strings.Join(c.ClientAddrs(), ","))
	out, _ := exec.CommandContext(withTimeout(t, time.Minute), serverBin(t), args...).CombinedOutput()
	return string(out)
}

func foldersAside(n *cluster.Node) []string {
	folders, _ := filepath.Glob(filepath.Join(n.DataDir, "aside", "*"))
	return folders
}

// All three nodes differ from each other. Nothing is thrown away, and the steps that the status names heal the cluster.
func TestNoMajorityForAnyVersion(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags()})
	kept, wiped, last := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
	for _, n := range []*cluster.Node{wiped, last} {
		createTopic(t, c, "topic-"+n.ID, 1)
	}
	makeDifferent(t, wiped, "topic-"+wiped.ID)
	makeDifferent(t, last, "topic-"+last.ID)
	for _, step := range []struct {
		start  *cluster.Node
		advice string
	}{{wiped, "start n3, then the majority decides"}, {last, "raftmq cluster transfer"}} {
		if err := step.start.Start(); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Minute, "the status says "+step.advice, func() bool {
			out := operate(t, c, "cluster", "status")
			return strings.Contains(out, "REPLICAS DIFFER") && strings.Contains(out, step.advice) &&
				metric(t, leaderOf(t, c), "raftmq_replicas_differ") > 0
		})
	}
	eventually(t, time.Minute, kept.ID+" leads", func() bool {
		operate(t, c, "cluster", "transfer", "--to", kept.ID)
		return leaderOf(t, c) == kept
	})
	awaitAlarm(t, c, "no majority agrees")
	for _, n := range c.Nodes() {
		if !n.Running() || len(foldersAside(n)) > 0 {
			t.Fatalf("%s has acted without a majority: %v", n.ID, foldersAside(n))
		}
	}
	if err := wiped.Stop(withTimeout(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	if err := wiped.Wipe(); err != nil {
		t.Fatal(err)
	}
	if err := wiped.Start(); err != nil {
		t.Fatal(err)
	}
	rejoined(t, c, last, "raft", "store")
	awaitEqual(t, c)
	out := operate(t, c, "cluster", "status", "--timeout=30s")
	if !strings.Contains(out, foldersAside(last)[0]) || !strings.Contains(out, "differs from the majority") ||
		strings.Contains(out, "REPLICAS DIFFER") {
		t.Errorf("the status after the healing:\n%s", out)
	}
	if got := metric(t, last, "raftmq_data_aside_folders"); got != 1 {
		t.Errorf("the metric counts %v folders", got)
	}
}

// The leader differs, and cannot be filled again since it was filled a moment ago. It serves nothing, however often it
// is started.
func TestLeaderThatDiffersServesNothing(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags("--replica-check-interval", "0")})
	topic, victim := topicName(t), c.Nodes()[0]
	createTopic(t, c, topic, 1)
	makeDifferent(t, victim, topic)
	earlier := filepath.Join(victim.DataDir, "aside", time.Now().UTC().Format("20060102T150405Z")+"-earlier")
	if err := os.MkdirAll(earlier, 0o755); err != nil {
		t.Fatal(err)
	}
	victim.Flags = []string{"--replica-check-interval", "1m"} // only this node compares
	start := func() {
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
	}
	start()
	eventually(t, time.Minute, "it leads, and ends", func() bool {
		operate(t, c, "cluster", "transfer", "--to", victim.ID)
		return !victim.Running()
	})
	eventually(t, time.Minute, "another node takes writes", func() bool {
		return slices.ContainsFunc(c.Nodes()[1:], func(n *cluster.Node) bool {
			return invoke(t, dial(t, n.Addrs.Client), sendRequest(topic, 0, "after", "")).Code == 0
		})
	})
	start()
	eventually(t, time.Minute, "it ends again", func() bool {
		if conn, err := net.Dial("tcp", victim.Addrs.Client); err == nil {
			t.Fatalf("it listens at %s", conn.RemoteAddr())
		}
		return !victim.Running()
	})
	if text := victim.LogTail(2048); !strings.Contains(text, "differs from the majority") {
		t.Errorf("its last words:\n%s", text)
	}
	if err := os.Remove(earlier); err != nil {
		t.Fatal(err)
	}
	start()
	rejoined(t, c, victim, "raft", "store")
}

// A node of the second release has a send in its Raft log where the others have another entry of the same term, as a
// deposed leader stored it. After the upgrade it is found and filled again.
func TestFoldersThatTheReleaseMadeDifferentAreHealed(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Binary: releasedBinary(t, secondRelease), Flags: steadyFlags()})
	topic := topicName(t)
	victim, want := makeLogDifferent(t, c, topic)
	invoke(t, dial(t, victim.Addrs.Client), request(api.TakeSnapshot.Code, nil))
	for _, n := range c.Nodes() {
		if err := n.Stop(withTimeout(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
		n.Binary = serverBin(t)
	}
	if err := c.StartAll(); err != nil {
		t.Fatal(err)
	}
	rejoined(t, c, victim, "raft", "store")
	awaitEqual(t, c)
	for _, n := range c.Nodes() {
		if got := bodySums(t, n, topic); !slices.Equal(got, want) {
			t.Errorf("%s has messages %x, want %x", n.ID, got, want)
		}
	}
	out, _ := exec.CommandContext(withTimeout(t, time.Minute), serverBin(t), "store", "compare",
		filepath.Join(foldersAside(victim)[0], "store"), "--broker", leaderOf(t, c).Addrs.Client).CombinedOutput()
	if !strings.Contains(string(out), topic) {
		t.Errorf("the comparison with the old data names no topic:\n%s", out)
	}
	t.Logf("%s", out)
}

// A node needs a snapshot, and its log differs from the leader's. The majority decides which of them gives way.
func TestDisputeWhileCatchingUp(t *testing.T) {
	nightly(t)
	t.Parallel()
	for _, leaderIsWrong := range []bool{false, true} {
		t.Run(fmt.Sprint("the leader is wrong: ", leaderIsWrong), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, cluster.Config{Flags: catchUpFlags("--replica-check-interval", "0")})
			topic := topicName(t)
			wrong, want := makeLogDifferent(t, c, topic)
			createTopic(t, c, "filler", 4)
			away := wrong
			if leaderIsWrong {
				eventually(t, time.Minute, "the wrong node leads", func() bool {
					operate(t, c, "cluster", "transfer", "--to", wrong.ID)
					return leaderOf(t, c) == wrong
				})
				away = followerOf(t, c)
			}
			if err := away.Stop(withTimeout(t, time.Minute)); err != nil {
				t.Fatal(err)
			}
			fill(t, c, "filler", 4<<20)
			compact(t, c)
			if err := away.Start(); err != nil {
				t.Fatal(err)
			}
			if !leaderIsWrong {
				rejoined(t, c, away, "raft", "store")
			}
			if _, err := away.WaitStatus(withTimeout(t, time.Minute), "it has caught up",
				func(st api.NodeStatus) bool { return st.CaughtUp }); err != nil {
				t.Fatal(err)
			}
			if got := bodySums(t, away, topic); !slices.Equal(got, want) || leaderOf(t, c) == wrong && leaderIsWrong {
				t.Errorf("%s has messages %x, want %x; %s leads", away.ID, got, want, leaderOf(t, c).ID)
			}
		})
	}
}

// makeLogDifferent makes a follower apply another send than its peers. It returns the checksums of the right bodies.
func makeLogDifferent(t *testing.T, c *cluster.Cluster, topic string) (victim *cluster.Node, want []uint32) {
	t.Helper()
	createTopic(t, c, topic, 1)
	leader := dial(t, leaderOf(t, c).Addrs.Client)
	victim = followerOf(t, c)
	acknowledged := []string{"first", "second", "third"}
	send := func(body string) {
		if resp := invoke(t, leader, sendRequest(topic, 0, body, "")); resp.Code != 0 {
			t.Fatalf("send: %d %s", resp.Code, resp.Remark)
		}
	}
	send(acknowledged[0])
	waitCaughtUp(t, c, victim, time.Minute)
	if err := victim.Stop(withTimeout(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	repeatLastEntry(t, victim)
	send(acknowledged[1])
	send(acknowledged[2])
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := victim.WaitStatus(withTimeout(t, time.Minute), "it has applied all",
		func(st api.NodeStatus) bool { return st.CaughtUp }); err != nil {
		t.Fatal(err)
	}
	for _, body := range acknowledged {
		want = append(want, crc32.ChecksumIEEE([]byte(body)))
	}
	if slices.Equal(bodySums(t, victim, topic), want) {
		t.Fatal("the node does not differ")
	}
	return victim, want
}

// repeatLastEntry appends the last entry of a stopped node's Raft log once more.
func repeatLastEntry(t *testing.T, n *cluster.Node) {
	t.Helper()
	log, err := wal.Open(filepath.Join(n.DataDir, "raft", "wal"))
	if err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	last, err := log.LastIndex()
	if err == nil {
		err = log.GetLog(last, &entry)
	}
	if err == nil {
		entry.Index, entry.Extensions = last+1, nil // without its checksum
		err = log.StoreLog(&entry)
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}

func bodySums(t *testing.T, n *cluster.Node, topic string) (sums []uint32) {
	t.Helper()
	if _, err := workload.ReadQueue(withTimeout(t, time.Minute), dial(t, n.Addrs.Client), "g", topic, 0,
		func(d workload.Delivery) { sums = append(sums, d.Sum) }); err != nil {
		t.Fatal(err)
	}
	return sums
}
