package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// tablesOf are a node's replicated tables as it answers them, by request.
func tablesOf(t *testing.T, n *cluster.Node) map[int32]string {
	t.Helper()
	c := dial(t, n.Addrs.Client)
	out := map[int32]string{}
	for _, code := range []int32{remoting.RequestGetAllTopicConfig, remoting.RequestGetAllSubscriptionGroupConfig} {
		resp := invoke(t, c, request(code, nil))
		if resp.Code != remoting.ResponseSuccess {
			t.Fatalf("%s: request %d: code %d %s", n.ID, code, resp.Code, resp.Remark)
		}
		var body map[string]any
		if err := json.Unmarshal(resp.Body, &body); err != nil {
			t.Fatalf("%s: request %d: %v", n.ID, code, err)
		}
		delete(body, "dataVersion")
		b, err := json.Marshal(body) // sorted
		if err != nil {
			t.Fatal(err)
		}
		out[code] = string(b)
	}
	return out
}

// F55: a snapshot of topics, groups, offsets, queue locks, pending delayed messages and a half
// message is restored when a node starts, before its services run. All nodes start, have their data,
// and continue with pending work.
func TestSnapshotAtBoot(t *testing.T) { // F55
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: catchUpFlags("--message-delay-level", "1s 20s")})
	topic, group := topicName(t), "f55"
	createTopic(t, c, topic, 2)
	fill(t, c, topic, 3<<20)
	leader := serving(t, c)
	conn := dial(t, leader.Addrs.Client)
	succeeds := func(what string, cmd *remoting.Command) *remoting.Command {
		t.Helper()
		resp := invoke(t, conn, cmd)
		if resp.Code != remoting.ResponseSuccess {
			t.Fatalf("%s: code %d %s", what, resp.Code, resp.Remark)
		}
		return resp
	}
	succeeds("group", request(remoting.RequestUpdateAndCreateSubscriptionGroup,
		[]byte(`{"groupName":"f55","consumeEnable":true,"retryQueueNums":1,"retryMaxTimes":7}`)))
	succeeds("offset", request(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", topic,
		"queueId", "1", "commitOffset", "3"))
	lock := func(client string) *remoting.Command {
		return request(remoting.RequestLockBatchMQ,
			[]byte(`{"consumerGroup":"f55","clientId":"`+client+`","mqSet":[{"topic":"`+topic+
				`","brokerName":"raftmq-a","queueId":0}]}`))
	}
	succeeds("lock", lock("f55-client"))
	delayed := maxOffset(t, conn, topic, 0)
	succeeds("delayed", sendRequest(topic, 0, "delayed", "DELAY\x012\x02"))
	half := sendRequest(topic, 1, "half", "TRAN_MSG\x01true\x02PGROUP\x01f55-producer\x02")
	half.Set("sysFlag", "4")
	succeeds("half", half)
	halfAt := maxOffset(t, conn, topic, 1)
	if _, err := c.WaitConverged(withTimeout(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	compact(t, c)
	before := tablesOf(t, leader)
	for _, want := range []string{topic, group} {
		if !strings.Contains(fmt.Sprint(before), want) {
			t.Fatalf("the tables lack %s: %v", want, before)
		}
	}
	for _, n := range c.Nodes() {
		if err := n.Stop(withTimeout(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes() {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	leader = serving(t, c)
	for _, n := range c.Nodes() {
		at := withTimeout(t, time.Minute)
		if _, err := n.WaitStatus(at, "caught up", func(s api.NodeStatus) bool {
			return s.CaughtUp && s.SnapshotIndex > 0
		}); err != nil {
			t.Fatal(err)
		}
		after := tablesOf(t, n)
		for code, want := range before {
			if got := after[code]; got != want {
				t.Errorf("%s: request %d: after the restart\n%s\nbefore\n%s", n.ID, code, got, want)
			}
		}
	}
	conn = dial(t, leader.Addrs.Client)
	if offset := number(t,
		invoke(t, conn, request(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", group, "topic", topic,
			"queueId", "1")), "offset"); offset != 3 {
		t.Errorf("the group's offset is %d, it was 3", offset)
	}
	if resp := invoke(t, conn, lock("another")); strings.Contains(string(resp.Body), topic) {
		t.Errorf("a queue that is locked is granted to another client: %s", resp.Body)
	}
	if got := maxOffset(t, conn, topic, 1); got != halfAt {
		t.Errorf("queue 1 ends at %d, before the restart at %d", got, halfAt)
	}
	eventually(t, time.Minute, "the delayed message came", func() bool {
		return maxOffset(t, conn, topic, 0) == delayed+1
	})
	fill(t, c, topic, 1<<20)
	if _, err := c.WaitConverged(withTimeout(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
}

// While a follower that is far behind fetches slowly, retention removes what it fetches from the
// log: consumers see it no longer, but the files stay until they are fetched, and one transfer is
// enough. No write fails in that time. Afterwards the files are deleted.
func TestRetentionAndWritesDuringCatchUp(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: catchUpFlags("--catch-up-rate", "2MiB", "--file-reserved-time", "1s")})
	topic := topicName(t)
	createTopic(t, c, topic, 2)
	n := followerOf(t, c)
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	const lacks = 24 << 20
	fill(t, c, topic, lacks)
	compact(t, c)
	leader := leaderOf(t, c)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	state, err := n.WaitStatus(withTimeout(t, time.Minute), "fetching", func(s api.NodeStatus) bool {
		return s.CatchUp != nil && s.CatchUp.State == "fetching" && s.CatchUp.At > s.CatchUp.From
	})
	if err != nil {
		t.Fatal(err)
	}

	stop, sent := make(chan struct{}), make(chan int, 1)
	conn := dial(t, leader.Addrs.Client)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		k := 0
		defer func() { sent <- k }()
		for ; ; k++ {
			select {
			case <-stop:
				return
			case <-t.Context().Done():
				return
			case <-time.After(20 * time.Millisecond): // the load's rate
			}
			resp, err := conn.Invoke(withTimeout(t, time.Minute), sendRequest(topic, k%2, "during the transfer", ""))
			if err != nil || resp.Code != remoting.ResponseSuccess {
				t.Errorf("send %d: %v %v", k, resp, err)
				return
			}
		}
	})

	expire := func() {
		if resp := invoke(t, dial(t, leader.Addrs.Client),
			request(remoting.RequestDeleteExpiredCommitLog, nil)); resp.Code != remoting.ResponseSuccess {
			t.Fatalf("delete expired: code %d %s", resp.Code, resp.Remark)
		}
	}
	segment := func(off int64) string {
		const size = 4 << 20
		return filepath.Join(leader.DataDir, "store", "commitlog", fmt.Sprintf("%020d", off/size*size))
	}
	expire()
	lead, err := leader.WaitStatus(withTimeout(t, time.Minute), "retention", func(s api.NodeStatus) bool {
		return s.LogMin > state.CatchUp.At
	})
	if err != nil {
		t.Fatal(err)
	}
	during := 0
	for {
		// The file is checked before the status, because the leader may delete it as soon as the last byte is fetched.
		_, missing := os.Stat(segment(state.CatchUp.To - 1))
		s, err := n.Status(withTimeout(t, 30*time.Second))
		if err != nil {
			t.Fatal(err)
		}
		if s.CatchUp == nil || s.CatchUp.State != "fetching" || s.CatchUp.At >= min(lead.LogMin, s.CatchUp.To) {
			break
		}
		if missing != nil {
			t.Errorf("at %d of %d: %v", s.CatchUp.At, s.CatchUp.To, missing)
		}
		during++
		time.Sleep(100 * time.Millisecond) // between two looks
	}
	if during == 0 {
		t.Error("nothing was expired during the transfer")
	}
	if _, err := n.WaitStatus(withTimeout(t, time.Minute), "installed", func(api.NodeStatus) bool {
		return countLines(n, lineStored) > 0
	}); err != nil {
		t.Fatalf("%v\n%s", err, n.LogTail(4000))
	}
	close(stop)
	wg.Wait()
	if k := <-sent; k < 10 {
		t.Errorf("%d messages were sent meanwhile", k)
	}
	waitCaughtUp(t, c, n, time.Minute)
	for _, line := range []string{lineBegun, lineFetched, lineStored} {
		if got := countLines(n, line); got != 1 {
			t.Errorf("%q %d times, want once\n%s", line, got, n.LogTail(6000))
		}
	}
	eventually(t, time.Minute, "what was fetched is removed", func() bool {
		_, err := os.Stat(segment(state.CatchUp.From))
		return os.IsNotExist(err)
	})
}

// measured is what raftmq bench --json says of its sends.
type measured struct {
	Produce struct {
		Acknowledged int64   `json:"acknowledged"`
		PerSecond    float64 `json:"messagesPerSecond"`
		Latency      struct {
			P50 float64 `json:"p50"`
			P99 float64 `json:"p99"`
			Max float64 `json:"max"`
		} `json:"latencyMillis"`
		Errors []struct {
			Name  string `json:"name"`
			Count int64  `json:"count"`
		} `json:"errors"`
	} `json:"produce"`
}

// bench sends to a topic and returns what came of it.
func bench(t *testing.T, c *cluster.Cluster, topic string, d time.Duration, args ...string) measured {
	t.Helper()
	cmd := exec.CommandContext(withTimeout(t, d+time.Minute), serverBin(t),
		append([]string{"bench", "--json", "--name-servers", strings.Join(c.ClientAddrs(), ";"),
			"--topic", topic, "--duration", d.String()}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("bench: %v\n%s%s", err, out, stderr.String())
	}
	var m measured
	if err := json.Unmarshal(out, &m); err != nil {
		t.Fatalf("bench: %v\n%s", err, out)
	}
	return m
}

// F85: a burst of ten times the normal rate, with snapshots and truncations of the Raft log in it,
// leaves nothing behind: no send fails, snapshots are taken by bytes, and the Raft log ends as small as
// its settings say. "scripts/bench burst" reports the latency before and after a burst of ten minutes
// (RAFTMQ_E2E_BURST: another time).
func TestLatencyAfterABurst(t *testing.T) { // F85
	nightly(t)
	normal, burst, rate, snapshotBytes := 3*time.Second, 5*time.Second, 100, int64(1<<20)
	if extended() {
		normal, burst, rate, snapshotBytes = 30*time.Second, 10*time.Minute, 500, 128<<20
		if text := os.Getenv("RAFTMQ_E2E_BURST"); text != "" {
			var err error
			if burst, err = time.ParseDuration(text); err != nil {
				t.Fatal(err)
			}
		}
	} else {
		t.Parallel()
	}
	c := startCluster(t, cluster.Config{
		Flags: []string{"--mapped-file-size-commit-log", "64MiB", "--raft-snapshot-bytes",
			strconv.FormatInt(snapshotBytes, 10), "--raft-trailing-bytes", strconv.FormatInt(snapshotBytes, 10),
			"--max-hash-slot-num", "100000", "--max-index-num", "400000"},
	})
	topic := topicName(t)
	createTopic(t, c, topic, 8)
	sent := int64(0)
	phase := func(name string, d time.Duration, rate int) measured {
		t.Helper()
		m := bench(t, c, topic, d, "--rate", strconv.Itoa(rate), "--warmup", "1s")
		t.Logf("%s: %.0f msg/s, p50 %.2f ms, p99 %.2f ms, at most %.0f ms", name, m.Produce.PerSecond,
			m.Produce.Latency.P50, m.Produce.Latency.P99, m.Produce.Latency.Max)
		if len(m.Produce.Errors) > 0 {
			t.Errorf("%s: %+v", name, m.Produce.Errors)
		}
		sent += m.Produce.Acknowledged
		return m
	}
	snapshots := func() (count int) {
		for _, n := range c.Nodes() {
			count += int(metric(t, n, "raftmq_raft_snapshots_total"))
		}
		return count
	}
	before := phase("before", normal, rate)
	taken := snapshots() // and those of the normal rate
	phase("burst", burst, 10*rate)
	if got, want := snapshots()-taken, 3*
		int(float64(burst/time.Second)*10*float64(rate)*1000/float64(2*snapshotBytes)); got < want || got > 10*want+6 {
		t.Errorf("%d snapshots were taken in the burst, want about %d", got, 2*want)
	}
	for _, n := range c.Nodes() {
		// What was written while a snapshot was taken comes on top, and a busy machine is late.
		eventually(t, 30*time.Second, n.ID+"'s Raft log is as small as its settings say", func() bool {
			return metric(t, n, "raftmq_raft_log_bytes") <= 3*float64(snapshotBytes)
		})
	}
	after := phase("after", normal, rate)
	t.Logf("the p99 after the burst is %.2f times the p99 before it",
		after.Produce.Latency.P99/before.Produce.Latency.P99)
	if _, err := c.WaitConverged(withTimeout(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		files, err := filepath.Glob(filepath.Join(n.DataDir, "raft", "snapshots", "*"))
		if err != nil || len(files) > 2 {
			t.Errorf("%s keeps %d snapshots: %v", n.ID, len(files), err)
		}
	}
	conn, stored := dial(t, serving(t, c).Addrs.Client), int64(0)
	for q := range 8 {
		stored += maxOffset(t, conn, topic, q)
	}
	if stored < sent {
		t.Errorf("%d messages are stored, %d were acknowledged", stored, sent)
	}
}

// How much a catch-up costs those who send meanwhile: both with two nodes that take the load, once
// without and once with a third one that fetches what it lacks. No send may fail.
func TestThroughputDuringCatchUp(t *testing.T) {
	nightly(t)
	if !extended() {
		t.Skip("it measures; scripts/bench catch-up runs it")
	}
	for _, rate := range []string{"0", "32MiB"} {
		t.Run("rate="+rate, func(t *testing.T) {
			c := startCluster(t, cluster.Config{
				Flags: []string{"--raft-snapshot-bytes", "32MiB", "--raft-trailing-bytes", "0", "--catch-up-rate",
					rate},
			})
			topic := topicName(t)
			createTopic(t, c, topic, 8)
			n := followerOf(t, c)
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
			bench(t, c, topic, 15*time.Second) // what it lacks
			compact(t, c)
			alone := bench(t, c, topic, 10*time.Second)
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			if _, err := n.WaitStatus(withTimeout(t, time.Minute), "fetching", func(s api.NodeStatus) bool {
				return s.CatchUp != nil && s.CatchUp.FetchedBytes > 0
			}); err != nil {
				t.Fatal(err)
			}
			began := metric(t, n, "raftmq_catch_up_fetched_bytes_total")
			during := bench(t, c, topic, 10*time.Second, "--warmup", "0s")
			fetched := metric(t, n, "raftmq_catch_up_fetched_bytes_total") - began
			waitCaughtUp(t, c, n, 2*time.Minute)
			again := bench(t, c, topic, 10*time.Second)
			ratio := during.Produce.PerSecond / alone.Produce.PerSecond
			t.Logf("alone %.0f msg/s, p99 %.1f ms; during the catch-up %.0f msg/s, p99 %.1f ms, %.0f bytes fetched "+
				"meanwhile: %.2f; afterwards, with three nodes, %.0f msg/s", alone.Produce.PerSecond,
				alone.Produce.Latency.P99,
				during.Produce.PerSecond, during.Produce.Latency.P99, fetched, ratio, again.Produce.PerSecond)
			if len(during.Produce.Errors) > 0 {
				t.Errorf("sends failed: %+v", during.Produce.Errors)
			}
		})
	}
}
