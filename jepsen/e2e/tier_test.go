package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"

	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

var tierDisks = flag.Int("tier-disks", 3, "how many times the size of a disk TestTieredStorage sends")

const (
	tierDiskBytes = 192 << 20
	tierBodyBytes = 32 << 10
	tierQueues    = 8
)

// tieredCluster has small disks, and a folder behind a link as its bucket. The body of each message begins with its
// number in its queue.
type tieredCluster struct {
	*cluster.Cluster
	t              *testing.T
	bucket, folder string

	acknowledged [tierQueues]int
	refused      atomic.Int64
}

// A consumer group is stopped while the nodes take many times the size of their disks, under faults. It then gets every
// acknowledged message in order, and so does another consumer group after all nodes were lost.
func TestTieredStorage(t *testing.T) {
	nightly(t)
	c := newTieredCluster(t)
	flags := steadyFlags("--bucket", c.bucket, "--tiered-storage", "--backup-interval", "1s", "--backup-keep", "20s")
	c.Cluster = startPrepared(t, cluster.Config{Flags: flags}, func(c *cluster.Cluster) {
		limitDisksTo(t, c, tierDiskBytes)
	})
	c.run("topic", "create", "history", "--queues", strconv.Itoa(tierQueues), "--keep-unread=true",
		"--name-servers", strings.Join(c.ClientAddrs(), ","))

	began := time.Now()
	c.send(2*tierDiskBytes, 10e6)()
	t.Logf("without faults: %.1f MB/s, %d sends refused", 2*tierDiskBytes/1e6/time.Since(began).Seconds(),
		c.refused.Load())
	faults := []func(){c.killLeader, c.loseBucket, c.wipeFollower}
	rounds := max(*tierDisks-2, len(faults))
	for round := range rounds {
		sent := c.send((*tierDisks-2)*tierDiskBytes/rounds, 1e9)
		faults[round%len(faults)]()
		sent()
	}
	t.Logf("acknowledged: %v", c.acknowledged)
	c.consumeAll("stopped")
	c.loseAllNodes()
	c.consumeAll("restored")
}

func (c *tieredCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *tieredCluster) run(args ...string) {
	c.t.Helper()
	if out, err := c.LocalCommand(c.t.Context(), args...).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %v: %s", args[:2], err, out)
	}
}

// send starts a producer for each queue, and returns a function that waits until all bytes are acknowledged.
func (c *tieredCluster) send(bytes int, bytesPerSecond float64) (wait func()) {
	ctx := withTimeout(c.t, 5*time.Minute)
	every := time.Duration(tierQueues * tierBodyBytes / bytesPerSecond * float64(time.Second))
	var producers sync.WaitGroup
	for queue := range tierQueues {
		producers.Go(func() { c.produce(ctx, queue, bytes/tierQueues/tierBodyBytes, every) })
	}
	return func() {
		producers.Wait()
		c.must(ctx.Err())
	}
}

// produce repeats each message until it is acknowledged.
func (c *tieredCluster) produce(ctx context.Context, queue, count int, every time.Duration) {
	due, end := time.Now(), c.acknowledged[queue]+count
	untilRefused := func(leader *client.Client) {
		defer leader.Close()
		for c.acknowledged[queue] < end {
			time.Sleep(time.Until(due))
			body := fmt.Sprintf("%-*d", tierBodyBytes, c.acknowledged[queue])
			response, err := leader.Invoke(ctx, sendRequest("history", queue, body, ""))
			if err != nil || response.Code != remoting.ResponseSuccess {
				c.refused.Add(1)
				return
			}
			c.acknowledged[queue]++
			due = due.Add(every)
		}
	}
	for ; c.acknowledged[queue] < end && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		leader, err := c.Leader(ctx)
		if err != nil {
			continue
		}
		if connection, err := leader.Dial(ctx); err == nil {
			untilRefused(connection)
		}
	}
}

func (c *tieredCluster) killLeader() {
	uploaded := folderSize(filepath.Join(c.folder, "tier"))
	eventually(c.t, time.Minute, "an upload", func() bool {
		return folderSize(filepath.Join(c.folder, "tier")) != uploaded
	})
	leader := leaderOf(c.t, c.Cluster)
	c.must(leader.Kill())
	c.must(leader.Start())
}

// loseBucket lasts until the disks are so full that sends are refused.
func (c *tieredCluster) loseBucket() {
	c.unmountBucket()
	refused := c.refused.Load()
	eventually(c.t, time.Minute, "refused sends", func() bool { return c.refused.Load() > refused+200 })
	c.mountBucket()
}

func (c *tieredCluster) wipeFollower() {
	follower := followerOf(c.t, c.Cluster)
	c.wipe(follower)
	c.must(follower.Start())
	_, err := c.WaitServing(withTimeout(c.t, 5*time.Minute))
	c.must(err)
}

// wipe empties a data folder. The folder itself is a mount point.
func (c *tieredCluster) wipe(n *cluster.Node) {
	c.must(n.Kill())
	entries, err := os.ReadDir(n.DataDir)
	c.must(err)
	for _, entry := range entries {
		c.must(os.RemoveAll(filepath.Join(n.DataDir, entry.Name())))
	}
}

func (c *tieredCluster) awaitRestorePoint() {
	since := time.Now()
	eventually(c.t, time.Minute, "a restore point", func() bool {
		status, err := leaderOf(c.t, c.Cluster).Status(c.t.Context())
		return err == nil && status.Backup.AgeMillis >= 0 && status.Backup.AgeMillis < time.Since(since).Milliseconds()
	})
}

// loseAllNodes restores onto the same small disks, so the restore cannot download the history.
func (c *tieredCluster) loseAllNodes() {
	c.awaitRestorePoint()
	var members []string
	for _, n := range c.Nodes() {
		c.wipe(n)
		members = append(members, n.ID+"="+n.Addrs.Raft)
	}
	restore := []string{"cluster", "restore", c.bucket, "--replace", "--token", "once"}
	for _, n := range c.Nodes() {
		c.run(slices.Concat(restore, []string{"--members", strings.Join(members, ",")}, n.Args()[1:])...)
	}
	c.must(c.StartAll())
	serving(c.t, c.Cluster)
}

// consumeAll counts at the listener of a stock orderly consumer. A send that was repeated may arrive twice in a row.
func (c *tieredCluster) consumeAll(group string) {
	var mu sync.Mutex
	var next [tierQueues]int
	listen := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		mu.Lock()
		defer mu.Unlock()
		for _, m := range messages {
			queue := m.Queue.QueueId
			number, err := strconv.Atoi(strings.TrimSpace(string(m.Body)))
			if err != nil || number != next[queue] && number != next[queue]-1 {
				c.t.Errorf("%s gets message %d of queue %d instead of %d: %v", group, number, queue, next[queue], err)
			}
			next[queue] = number + 1
		}
		return consumer.ConsumeSuccess, nil
	}
	names := primitive.NewPassthroughResolver(c.ClientAddrs())
	_, stop := startPush(c.t, names, group, pushInstance(group), "history", consumer.MessageSelector{}, listen,
		consumer.WithConsumerOrder(true))
	defer stop()
	eventually(c.t, 10*time.Minute, "all messages", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return next == c.acknowledged
	})
}
