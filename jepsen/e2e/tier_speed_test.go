package e2e

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

var (
	tierTurns    = flag.Int("tier-turns", 5, "how often the benchmarks of tiered storage measure each case")
	tierRate     = flag.Int("tier-rate", 10_000, "the sends per second of TestTieredLatency")
	tierBacklog  = flag.Int64("tier-backlog", 256, "the MiB that each turn of TestTieredLatency adds to the history")
	tierSegments = flag.Int("tier-segments", 300, "the tiered segments of the smaller node of TestTieredGrowth")
)

// startMeasured starts nodes that keep the topics "history" and "live" in a bucket.
func startMeasured(t *testing.T, nodes int, flags ...string) *tieredCluster {
	if !extended() {
		t.Skip("it measures, so it needs scripts/bench tiered")
	}
	c := newTieredCluster(t)
	c.Cluster = startCluster(t, cluster.Config{Nodes: nodes, Flags: append(flags, "--bucket", c.bucket)})
	c.command("config", "set", "tiered-storage", "true")
	c.command("topic", "create", "history", "--retention", "365d")
	c.command("topic", "create", "live", "--retention", "365d")
	return c
}

func (c *tieredCluster) command(args ...string) {
	c.t.Helper()
	c.run(append(args, "--name-servers", strings.Join(c.NameServers(), ","), "--timeout", "1m")...)
}

func (c *tieredCluster) leaderStatus() api.NodeStatus {
	status, err := leaderOf(c.t, c.Cluster).Status(c.t.Context())
	c.must(err)
	return status
}

// compareTurns reports the median of the turns' ratios, and fails above a goal.
func compareTurns(t *testing.T, what string, base, other []float64, goal float64) {
	t.Helper()
	var ratios []float64
	for turn := range base {
		ratios = append(ratios, other[turn]/base[turn])
	}
	slices.Sort(ratios)
	median := ratios[len(ratios)/2]
	t.Logf("%s: %.2f times (goal: at most %v); the turns have %.1f against %.1f", what, median, goal, other, base)
	if median > goal {
		t.Errorf("%s misses its goal", what)
	}
}

// Three nodes take sends on a schedule: alone, while the leader offloads a backlog, and while a consumer reads that
// backlog from the bucket as fast as it can. The continuous backup runs in all cases.
func TestTieredLatency(t *testing.T) {
	const segmentBytes = 32 << 20
	c := startMeasured(t, 3, steady("--mapped-file-size-commit-log", fmt.Sprint(segmentBytes),
		"--backup-interval", "2s", "--backup-keep", "20s", "--disk-max-used-space-ratio", "95",
		"--memory-limit", "1GiB")...) // The cache is then smaller than the history.
	var alone, offloading, replaying []float64
	for range *tierTurns {
		c.addHistory(*tierBacklog << 20)
		alone = append(alone, c.sendP99("alone"))
		backlog := c.leaderStatus()
		c.command("config", "set", "file-reserved-time", "1s", "--yes")
		eventually(t, time.Minute, "a first segment", func() bool { return c.leaderStatus().LogMin > backlog.LogMin })
		offloading = append(offloading, c.sendP99("offloading"))
		eventually(t, 5*time.Minute, "offloading", func() bool { return c.leaderStatus().LogMin >= backlog.LogMax })
		c.command("config", "unset", "file-reserved-time", "--yes")
		stop := c.replay()
		replaying = append(replaying, c.sendP99("replay"))
		stop()
	}
	compareTurns(t, "the p99 in ms during offloading", alone, offloading, 2)
	compareTurns(t, "the p99 in ms during a replay", alone, replaying, 2)
}

// addHistory lets the log grow by at least so many bytes, and waits until the backup has them.
func (c *tieredCluster) addHistory(bytes int64) {
	for end := c.leaderStatus().LogMax + bytes; c.leaderStatus().LogMax < end; {
		bench(c.t, c.Cluster, "history", time.Second, "--body", "json", "--warmup", "0s")
	}
	c.awaitRestorePoint()
}

// sendP99 also reports how much work the leader has done beside the sends.
func (c *tieredCluster) sendP99(name string) float64 {
	leader := leaderOf(c.t, c.Cluster)
	work := func() (offloaded, downloaded float64) {
		return float64(c.leaderStatus().LogMin) / 1e6, metric(c.t, leader, "raftmq_tier_read_bytes_total") / 1e6
	}
	offloadedBefore, downloadedBefore := work()
	sends := bench(c.t, c.Cluster, "live", 4*time.Second, "--body", "json", "--warmup", "1s",
		"--rate", fmt.Sprint(*tierRate)).Produce
	offloaded, downloaded := work()
	offloaded, downloaded = offloaded-offloadedBefore, downloaded-downloadedBefore
	c.t.Logf("%-10s %.0f sends/s, p50 %.2f ms, p99 %.2f ms; %.0f MB offloaded, %.0f MB of compressed blocks read",
		name, sends.PerSecond, sends.Latency.P50, sends.Latency.P99, offloaded, downloaded)
	if len(sends.Errors) > 0 || name == "offloading" && offloaded == 0 || name == "replay" && downloaded == 0 {
		c.t.Errorf("the turn has not measured its case; failed sends: %v", sends.Errors)
	}
	return sends.Latency.P99
}

// replay reads the history again and again.
func (c *tieredCluster) replay() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			_, err = cluster.Output(c.Command(ctx, "bench", "--mode", "consume", "--topic", "history"))
		}
		ended <- err
	}()
	return func() {
		if len(ended) > 0 {
			c.t.Fatalf("the replay: %v", <-ended)
		}
		cancel()
		<-ended
	}
}

// Two nodes, of which the second has ten times as many tiered segments, start by turns.
func TestTieredGrowth(t *testing.T) {
	nodes := []*tieredCluster{stoppedWithSegments(t, *tierSegments), stoppedWithSegments(t, 10**tierSegments)}
	var millis, memory [2][]float64
	for range *tierTurns {
		for i, c := range nodes {
			millis[i] = append(millis[i], c.startMillis())
			n := serving(t, c.Cluster)
			c.command("consume", "history", "--max", "1")
			memory[i] = append(memory[i], c.peakMemory(n))
			c.must(n.Stop(t.Context()))
		}
	}
	compareTurns(t, "the start time in ms", millis[0], millis[1], 1.1)
	compareTurns(t, "the resident memory in MiB", memory[0], memory[1], 1.1)
}

// stoppedWithSegments returns a stopped node that has offloaded so many segments, each with two messages.
func stoppedWithSegments(t *testing.T, segments int) *tieredCluster {
	c := startMeasured(t, 1, "--mapped-file-size-commit-log", "64KiB", "--max-message-size", "24KiB",
		"--file-reserved-time", "1s", "--clean-resource-interval", "200ms", "--backup-interval", "500ms",
		"--backup-keep", "5s", "--raft-snapshot-bytes", "1MiB", "--raft-trailing-bytes", "0")
	n, body := c.Nodes()[0], strings.Repeat("x", 24<<10)
	connection := dial(t, n.Addrs.Client)
	for i := range 2 * segments {
		if response := invoke(t, connection, sendRequest("history", i%tierQueues, body, "")); response.Code != 0 {
			t.Fatalf("send %d: %s", i, response.Remark)
		}
	}
	eventually(t, time.Hour, "offloading", func() bool { return c.leaderStatus().Tiered.Segments >= segments })
	c.awaitRestorePoint()
	c.must(n.Admin(t.Context(), api.TakeSnapshot.Code, api.Empty{}, &api.SnapshotAnswer{})) // A start loads all rows.
	c.must(n.Stop(t.Context()))
	t.Logf("a node has %d tiered segments", segments)
	return c
}

// startMillis measures the time until the node responds with its tiered segments. The election that follows takes a
// random time, which would hide any growth.
func (c *tieredCluster) startMillis() float64 {
	ctx, began := withTimeout(c.t, time.Minute), time.Now()
	c.must(c.StartAll())
	for {
		status, err := c.Nodes()[0].Status(ctx)
		if err == nil && status.Tiered != nil && status.Tiered.Segments > 0 {
			return time.Since(began).Seconds() * 1000
		}
		c.must(sleep(ctx, time.Millisecond))
	}
}

// peakMemory samples the seconds in which a new leader compares its rows with the bucket.
func (c *tieredCluster) peakMemory(n *cluster.Node) (mib float64) {
	for range 25 {
		time.Sleep(100 * time.Millisecond)
		resident, err := n.RSS()
		c.must(err)
		mib = max(mib, float64(resident)/(1<<20))
	}
	return mib
}
