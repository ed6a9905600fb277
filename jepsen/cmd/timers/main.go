// Command timers measures timer messages on three nodes on this machine: the nodes' memory while many messages are
// pending, and how long a burst takes that is due within one second. scripts/bench timers runs it.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	topic    = "timers"
	queues   = 8
	inFlight = 1024
)

type bench struct {
	pending, due, size int
	kill               bool
	cluster            *cluster.Cluster
	leader             *cluster.Node
	conn               *client.Client
}

func main() {
	var b bench
	flag.IntVar(&b.pending, "pending", 10_000_000, "messages that stay pending")
	flag.IntVar(&b.due, "due", 1_000_000, "messages that are due within one second")
	flag.IntVar(&b.size, "size", 64, "bytes per body")
	flag.BoolVar(&b.kill, "kill", false, "kill the leader in that second")
	binary := flag.String("binary", "bin/raftmq", "the server")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.run(ctx, *binary); err != nil {
		fmt.Fprintln(os.Stderr, "timers:", err)
		os.Exit(1)
	}
}

func (b *bench) run(ctx context.Context, binary string) (err error) {
	dir, err := os.MkdirTemp("", "timers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if b.cluster, err = cluster.Start(ctx, cluster.Config{Dir: dir, Binary: binary}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.cluster.Close()) }()
	if _, err = b.cluster.WaitServing(ctx); err != nil {
		return err
	}
	err = errors.Join(workload.CreateTopic(ctx, b.cluster.ClientAddrs(), topic, queues), b.connect(ctx))
	if err != nil {
		return err
	}
	began, steps := time.Now(), 10
	for step := range steps {
		err := b.send(ctx, "p", b.pending/steps, func() int64 {
			return time.Now().Add(time.Hour + rand.N(48*time.Hour)).UnixMilli()
		})
		if err != nil {
			return err
		}
		fmt.Printf("%10d pending; heap and stacks of each node: %s\n", b.pending/steps*(step+1), b.memory())
	}
	rate := 10_000.0 // it decides how long before its time the burst is sent
	if b.pending >= 100_000 {
		rate = float64(b.pending) / time.Since(began).Seconds()
		fmt.Printf("%.0f timer messages were stored per second\n", rate)
	}
	if err := b.calm(ctx); err != nil {
		return err
	}
	return b.burst(ctx, time.Now().Add(time.Duration(2*float64(b.due)/rate+3)*time.Second))
}

func (b *bench) connect(ctx context.Context) (err error) {
	if b.leader, err = b.cluster.Leader(ctx); err == nil {
		b.conn, err = b.leader.Dial(ctx)
	}
	return err
}

// send sends n messages whose bodies begin with their numbers.
func (b *bench) send(ctx context.Context, prefix string, n int, due func() int64) error {
	slots := make(chan struct{}, inFlight)
	var failed atomic.Pointer[error]
	for i := 0; i < n && ctx.Err() == nil && failed.Load() == nil; i++ {
		slots <- struct{}{}
		cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: fmt.Appendf(nil, "%-*d", b.size, i)}
		props := fmt.Sprintf("UNIQ_KEY\x01%s%d\x02%s\x01%d", prefix, i, record.PropertyTimerDeliverMillis, due())
		for _, f := range [][2]string{{"a", "g"}, {"b", topic}, {"c", record.AutoCreateTopic}, {"d", "4"},
			{"e", strconv.Itoa(i % queues)}, {"f", "0"}, {"g", "1"}, {"h", "0"}, {"i", props}} {
			cmd.Set(f[0], f[1])
		}
		b.conn.Go(cmd, func(resp *remoting.Command, err error) {
			if err == nil && resp.Code != remoting.ResponseSuccess {
				err = fmt.Errorf("a send got code %d: %s", resp.Code, resp.Remark)
			}
			if err != nil {
				failed.Store(&err)
			}
			<-slots
		})
	}
	for range inFlight {
		slots <- struct{}{}
	}
	if err := failed.Load(); err != nil {
		return *err
	}
	return ctx.Err()
}

// memory is the anonymous memory of each node. The rest of a node's resident set is the kernel's cache of its files.
func (b *bench) memory() (text string) {
	for _, n := range b.cluster.Nodes() {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		if _, rest, ok := bytes.Cut(status, []byte("RssAnon:")); ok {
			kib, _ := strconv.Atoi(string(bytes.Fields(rest)[0]))
			text += fmt.Sprintf(" %s %d MiB", n.ID, kib>>10)
		}
	}
	return text
}

func (b *bench) burst(ctx context.Context, at time.Time) error {
	if err := b.send(ctx, "d", b.due, func() int64 { return at.UnixMilli() + rand.Int64N(1000) }); err != nil {
		return err
	}
	if time.Now().After(at) {
		return errors.New("sending the burst took longer than planned")
	}
	select {
	case <-time.After(time.Until(at) + 500*time.Millisecond):
	case <-ctx.Done():
	}
	if b.kill {
		if err := errors.Join(b.leader.Kill(), b.connect(ctx)); err != nil {
			return err
		}
	}
	// Reading the messages would compete with their delivery, so it begins when none is left.
	for page := (api.TimerPage{Pending: 1 << 62}); page.Pending > int64(b.pending); time.Sleep(time.Second / 4) {
		if err := b.leader.Admin(ctx, api.ListTimers.Code, api.TimersRequest{}, &page); err != nil {
			return err
		}
	}
	fmt.Printf("after the burst, heap and stacks of each node: %s\n", b.memory())
	return b.check(ctx, at)
}

// check reads the topic. Each message of the burst must be there once, and none before its time.
func (b *bench) check(ctx context.Context, at time.Time) error {
	seen, count, last := make([]bool, b.due), 0, int64(0)
	for q := range queues {
		for offset, more := int64(0), true; more; {
			records, err := b.pull(ctx, q, offset)
			if err != nil {
				return err
			}
			for more = len(records) > 0; len(records) > 0; offset++ {
				v := record.View(records)
				i, err := strconv.Atoi(string(bytes.TrimSpace(v.Body())))
				if err != nil || i >= b.due || seen[i] || v.StoreTimestamp() < record.TimerOf(v.Properties()).Millis {
					return fmt.Errorf("message %.20q came twice, or before its time", v.Body())
				}
				seen[i], count, last, records = true, count+1, max(last, v.StoreTimestamp()), records[v.Size():]
			}
		}
	}
	if count != b.due {
		return fmt.Errorf("%d of %d messages came", count, b.due)
	}
	fmt.Printf("%d messages came once each, the last %v after their second began\n", count,
		time.UnixMilli(last).Sub(at).Round(time.Millisecond))
	return nil
}

// pull returns records from an offset on, and none at the end of the queue.
func (b *bench) pull(ctx context.Context, queue int, offset int64) ([]byte, error) {
	cmd := &remoting.Command{Code: remoting.RequestPullMessage}
	for _, f := range [][2]string{{"consumerGroup", "TOOLS_CONSUMER"}, {"topic", topic}, {"sysFlag", "4"},
		{"queueId", strconv.Itoa(queue)}, {"queueOffset", strconv.FormatInt(offset, 10)}, {"maxMsgNums", "1024"},
		{"commitOffset", "0"}, {"suspendTimeoutMillis", "0"}, {"subscription", "*"}, {"subVersion", "0"}} {
		cmd.Set(f[0], f[1])
	}
	for {
		switch resp, err := b.conn.Invoke(ctx, cmd); {
		case err != nil:
			return nil, err
		case resp.Code == remoting.ResponseSuccess, resp.Code == remoting.ResponsePullNotFound:
			return resp.Body, nil
		case resp.Code != remoting.ResponsePullRetryImmediately:
			return nil, fmt.Errorf("a pull got code %d: %s", resp.Code, resp.Remark)
		}
	}
}
