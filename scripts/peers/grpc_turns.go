package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"golang.org/x/sync/errgroup"
)

// shortWarmup precedes each turn, whose topic and connections are new.
const shortWarmup = time.Second

// grpcRun is a run of scripts/bench grpc.
type grpcRun struct {
	grpcOptions
	machine *machine
	java    *javaListeners // nil without the load javaListener
	topics  int            // that were created
}

// round runs a load for a time.
type round func(context.Context, time.Duration) (grpcResult, error)

func measureGRPC(ctx context.Context) error {
	o, err := parseGRPCFlags(os.Args[2:])
	if err != nil {
		return err
	}
	for _, r := range o.rows {
		o.systems = append(o.systems, r.system)
	}
	if slices.Contains(o.loads, javaListener) {
		o.systems = append(o.systems, system{name: "the Java SDK", fetch: javaSDKJars.fetch})
	}
	return withMachine(ctx, o.options, func(ctx context.Context, m *machine) error {
		err := (&grpcRun{grpcOptions: o, machine: m}).compare(ctx)
		for _, r := range o.rows {
			err = errors.Join(err, r.stop())
		}
		return errors.Join(err, printGRPCTables(os.Stdout, o.rows, o.loads))
	})
}

func (g *grpcRun) compare(ctx context.Context) (err error) {
	debug.SetGCPercent(800) // The SDK allocates much, and the heap is small.
	if err := os.Setenv(rocketmq.CLIENT_LOG_ROOT, g.machine.dir); err != nil {
		return err
	}
	rocketmq.ResetLogger()
	checkAcknowledgements()
	if slices.Contains(g.loads, javaListener) {
		if g.java, err = startJavaListeners(ctx, g.machine); err != nil {
			return err
		}
	}
	order := slices.Clone(g.rows)
	for number := 1; number <= g.turns; number++ {
		for i, r := range order {
			err := g.turn(ctx, r, number)
			if err != nil && r.cluster != nil && ctx.Err() == nil {
				err = errors.Join(err, r.cluster.logs())
			}
			if err == nil && i+1 < len(order) && order[i+1].grpcSystem != r.grpcSystem {
				err = r.suspend()
			}
			if err != nil {
				return fmt.Errorf("%s: %w", r.name, err)
			}
		}
		slices.Reverse(order) // The last system keeps running, and no system always follows the same system.
	}
	return nil
}

func (g *grpcRun) turn(ctx context.Context, r *grpcRow, number int) error {
	if err := r.resume(ctx, g.machine); err != nil {
		return err
	}
	if r.results == nil {
		r.results = map[grpcLoad][]grpcResult{}
	}
	for _, load := range g.loads {
		if !slices.Contains(r.loads, load) {
			continue
		}
		result, err := g.runLoad(ctx, r, load)
		if err != nil {
			return fmt.Errorf("%s: %w", load, err)
		}
		r.results[load] = append(r.results[load], result)
		fmt.Fprintf(os.Stderr, "%s turn %d: %s, %s: %s\n", time.Now().Format(time.TimeOnly), number, r.name, load,
			result.describe(load))
	}
	return nil
}

// runLoad measures a load with a new topic and new clients.
func (g *grpcRun) runLoad(ctx context.Context, r *grpcRow, load grpcLoad) (result grpcResult, err error) {
	app, err := g.connect(ctx, r)
	if err != nil {
		return result, err
	}
	defer app.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if load == wholeWay {
		return g.measure(ctx, r, load, (&threads{application: app, load: g.load}).round)
	}
	connect := func(_ context.Context, _ layout, book *ledger) (link, error) {
		l := &applicationLink{application: app, running: ctx, ledger: book}
		if load == javaListener {
			l.java = g.java
		}
		return l, nil
	}
	sender := must(newGenerator(ctx, connect, workload{Size: g.size, Body: g.body, Connections: 1}, load))
	if err := sender.consume(ctx); err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, sender.link.close()) }()
	return g.measure(ctx, r, load, func(ctx context.Context, d time.Duration) (grpcResult, error) {
		return scheduledRound(ctx, sender, g.rate, d)
	})
}

// connect waits until the system has recovered from its suspension.
func (g *grpcRun) connect(ctx context.Context, r *grpcRow) (app application, err error) {
	g.topics++
	err = r.cluster.await(ctx, func() (err error) {
		app, err = r.open(ctx, fmt.Sprint("turn-", g.topics), r.follower)
		return err
	})
	return app, err
}

func (g *grpcRun) measure(ctx context.Context, r *grpcRow, load grpcLoad, run round) (result grpcResult, err error) {
	if err := g.warmUp(ctx, r, load, run); err != nil {
		return result, fmt.Errorf("warm-up: %w", err)
	}
	before, err := g.processorTimes(r)
	if err != nil {
		return result, err
	}
	var profiling errgroup.Group
	profiling.Go(func() error { return g.profile(ctx, r, load) })
	began := time.Now()
	result, runErr := run(ctx, g.duration)
	after, err := g.processorTimes(r)
	result.cpu, result.took = after.since(before), time.Since(began)
	return result, errors.Join(runErr, err, profiling.Wait())
}

// warmUp runs a load without measuring it. Before a first turn, it continues until the JVMs' compilers are nearly idle.
func (g *grpcRun) warmUp(ctx context.Context, r *grpcRow, load grpcLoad, run round) error {
	piece := shortWarmup
	if r.jvm { // The periodic work that the suspension has delayed runs now.
		piece *= 2
	}
	for began := time.Now(); ; { // RocketMQ refuses sends until its slave is back.
		result, err := run(ctx, piece)
		if err == nil && result.failed == 0 {
			break
		}
		if ctx.Err() != nil || time.Since(began) > stallLimit {
			return err
		}
	}
	if len(r.results[load]) > 0 || !r.jvm && load != javaListener {
		return nil
	}
	wasIdle := false
	for end := time.Now().Add(g.jvmWarmup); time.Now().Before(end); {
		began, before := time.Now(), g.compilerTime(r)
		result, err := run(ctx, warmupPiece)
		if err != nil {
			return err
		}
		result.cpu.Compilers, result.took = g.compilerTime(r)-before, time.Since(began)
		fmt.Fprintf(os.Stderr, "warm-up: %s, %s: %s\n", r.name, load, result.describe(load))
		idle := result.compilers() < warmCompilers
		if idle && wasIdle {
			return nil
		}
		wasIdle = idle
	}
	fmt.Fprintf(os.Stderr, "warm-up: %s, %s: the JVMs are still compiling after --jvm-warmup\n", r.name, load)
	return nil
}

// processorTimes counts the compilers of the listeners' JVM too.
func (g *grpcRun) processorTimes(r *grpcRow) (processorTimes, error) {
	times, err := r.cluster.processorTimes()
	times.Compilers = g.compilerTime(r)
	return times, err
}

func (g *grpcRun) compilerTime(r *grpcRow) time.Duration {
	sum := r.cluster.compilerTime()
	if g.java != nil {
		sum += compilerTimeOf(g.java.cmd.Process.Pid)
	}
	return sum
}

func (g *grpcRun) profile(ctx context.Context, r *grpcRow, load grpcLoad) error {
	if g.out == "" || len(r.cluster.members) == 0 {
		return nil
	}
	dir := filepath.Join(inWorkTree(g.out), load, fmt.Sprint(r.name, "-", len(r.results[load])+1))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if load == wholeWay { // Receiving takes about as long as sending.
		return r.cluster.profile(ctx, 2*g.duration, dir)
	}
	return r.cluster.profile(ctx, g.duration, dir)
}
