// Command lite measures lite topics on three nodes on this machine. scripts/bench lite runs it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"
)

const usage = `usage: scripts/bench lite [FLAGS] scale|fifo|rocketmq

scale     measures what idle names cost and the pause after a leader's kill, and then checks loss and order through
          leader changes, a wiped node that leads, and a kill of all nodes
fifo      compares throughput and latency with a FIFO topic that has as many message groups, by turns
rocketmq  compares the throughput with a running RocketMQ 5.5, by turns; scripts/README.md has its settings

`

type bench struct {
	names, subscriptions, changes      int
	turns, senders, consumers, size    int
	port                               int
	duration, warmUp                   time.Duration
	binary, dir, proxy, peerNameServer string
	cluster                            *cluster.Cluster
}

func main() {
	var b bench
	flag.IntVar(&b.names, "names", 0, "lite topics (1,000,000, and 100,000 for rocketmq)")
	flag.IntVar(&b.subscriptions, "subscriptions", 100_000, "names that have a subscriber during the faults of scale")
	flag.IntVar(&b.changes, "leader-changes", 1000, "transfers of the leadership in scale")
	flag.IntVar(&b.turns, "turns", 5, "how often each side is measured")
	flag.DurationVar(&b.duration, "duration", 3*time.Second, "how long each turn sends")
	flag.IntVar(&b.senders, "senders", 64, "sends that are under way at a time")
	flag.IntVar(&b.consumers, "consumers", 16, "consumers, which divide the names among themselves")
	flag.IntVar(&b.size, "size", 1024, "bytes of a body, except in the messages that only fill the names")
	flag.StringVar(&b.proxy, "proxy", "", "gRPC address of RocketMQ's proxy")
	flag.StringVar(&b.peerNameServer, "name-server", "", "address of RocketMQ's name server")
	flag.DurationVar(&b.warmUp, "warm-up", time.Minute, "least time for which RocketMQ works before it is measured")
	flag.IntVar(&b.port, "port", 0, "first port of the nodes (free ports)")
	flag.StringVar(&b.binary, "binary", "bin/raftmq", "the server")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()
	part := b.choosePart()
	if part == nil {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.run(ctx, part); err != nil {
		fmt.Fprintln(os.Stderr, "lite:", err)
		os.Exit(1)
	}
}

// choosePart completes the flags. It returns nil if the arguments are wrong.
func (b *bench) choosePart() func(context.Context) error {
	parts := map[string]func(context.Context) error{"scale": b.scale, "fifo": b.againstFIFO}
	if b.proxy != "" && b.peerNameServer != "" {
		parts["rocketmq"] = b.againstRocketMQ
		b.names = cmp.Or(b.names, 100_000)
	}
	b.names = cmp.Or(b.names, 1_000_000)
	b.subscriptions = min(b.subscriptions, b.names)
	if flag.NArg() != 1 || min(b.turns, b.senders, b.consumers) < 1 || b.subscriptions < max(b.senders, b.consumers) {
		return nil
	}
	return parts[flag.Arg(0)]
}

// run keeps the nodes' folders after a failure.
func (b *bench) run(ctx context.Context, part func(context.Context) error) (err error) {
	if b.dir, err = os.MkdirTemp("", "lite-"); err != nil {
		return err
	}
	cfg := cluster.Config{Dir: b.dir, Binary: b.binary}
	if b.port != 0 {
		cfg.Network = cluster.NewLoopbackAt(b.port, 3)
	}
	if b.cluster, err = cluster.Start(ctx, cfg); err != nil {
		return err
	}
	if _, err = b.cluster.WaitServing(ctx); err == nil {
		err = part(ctx)
	}
	if err = errors.Join(err, b.cluster.Close()); err != nil {
		return fmt.Errorf("%w; the nodes' logs and data are in %s", err, b.dir)
	}
	return os.RemoveAll(b.dir)
}

var began = time.Now()

func say(format string, args ...any) {
	fmt.Printf("%4.0fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
}

// patience is how long any step may make no progress.
const patience = 2 * time.Minute

// sleep reports whether the time has passed before the end of ctx.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// persist repeats a call until it succeeds.
func persist(ctx context.Context, call func() error) error {
	for first := time.Now(); ; {
		err := call()
		if err == nil || time.Since(first) > patience {
			return err
		}
		if !sleep(ctx, 10*time.Millisecond+time.Since(first)/20) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// inParallel calls work with the numbers below n, and returns the first error.
func inParallel(n int, work func(int) error) (err error) {
	results := make(chan error, n)
	for i := range n {
		go func() { results <- work(i) }()
	}
	for range n {
		err = cmp.Or(err, <-results)
	}
	return err
}
