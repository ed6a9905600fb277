package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// coolDown is how long sending continues after the last measured message. Some brokers deliver a message to a
	// waiting consumer only when the next message arrives, and the end of a turn should not count as their latency.
	coolDown = 250 * time.Millisecond
	// mostInFlight is below the number of requests that RocketMQ and JetStream queue before they drop requests.
	mostInFlight = 8192
	// overtime limits the turn of a system that cannot keep the schedule.
	overtime = 10 * time.Second
)

// compareWorkloads measures the systems by turns, and reports all that the folder of results has.
func compareWorkloads(ctx context.Context, m *machine) error {
	debug.SetGCPercent(400) // The heap is small, so the clients that allocate would collect it very often.
	first, err := nextTurn(m.out, m.workloads)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "the results are in", m.out)
	for number := first; number < first+m.turns && err == nil; number++ {
		order := slices.All(m.systems)
		if number%2 == 0 { // so that no system always follows the same system
			order = slices.Backward(m.systems)
		}
		for position := range order {
			err = errors.Join(err, runWorkloads(ctx, m, position, number))
		}
	}
	return errors.Join(err, writeReport(os.Stdout, m.out), context.Cause(ctx))
}

// turn is the run of one workload on one system.
type turn struct {
	measurement
	cluster *cluster
	jvm     bool
	dir     string // of its results
}

// runWorkloads gives a system one turn at each workload, and leaves no process of it. A turn that fails is a result
// too, and does not end the run.
func runWorkloads(ctx context.Context, m *machine, position, number int) (err error) {
	r := &row{system: m.systems[position]}
	defer func() { err = errors.Join(err, r.stop()) }()
	for _, w := range m.workloads {
		if !w.runsOn(r.system) || ctx.Err() != nil {
			continue
		}
		t := &turn{jvm: r.jvm, dir: filepath.Join(m.out, w.Name, fmt.Sprint(r.name, "-", number))}
		t.measurement = measurement{System: r.name, Row: position, Turn: number, Workload: w, Flags: os.Args[1:]}
		if err := os.MkdirAll(t.dir, 0o755); err != nil {
			return err
		}
		var failure error
		if r.cluster == nil {
			failure = r.launch(ctx, m, w.Retention)
		}
		if r.cluster == nil {
			return failure
		}
		t.cluster = r.cluster
		if failure == nil {
			failure = t.run(ctx)
		}
		if failure != nil && ctx.Err() != nil {
			t.Interrupted = true
		} else if failure != nil {
			t.Failure = failure.Error()
		}
		if err := errors.Join(t.save(t.dir), r.cluster.copyLogs(t.dir)); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%s turn %d: %s, %s: %s\n", time.Now().Format(time.TimeOnly), number, r.name, w.Name,
			t.outcome())
		if r.jvm && failure == nil { // Warm JVMs stay for the next workload.
			continue
		}
		if err := r.stop(); err != nil {
			return err
		}
	}
	return nil
}

// run prepares the turn and measures it.
func (t *turn) run(ctx context.Context) (err error) {
	c, w := t.cluster, t.Workload
	live, err := newGenerator(ctx, c.connect, w, "live")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, live.link.close()) }()
	var runEvent func(context.Context) error
	if w.Event != "" {
		var old *generator
		if old, err = newGenerator(ctx, c.connect, w, "old"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, old.link.close()) }()
		if runEvent, err = prepareEvent(ctx, c, w, old); err != nil {
			return err
		}
	}
	if err := awaitQuietDisk(ctx, c.path("probe")); err != nil {
		return fmt.Errorf("wait for a quiet disk: %w", err)
	}
	if err := live.consume(ctx); err != nil {
		return err
	}
	if err := t.warmUp(ctx, live); err != nil {
		return fmt.Errorf("warm-up: %w", err)
	}
	runtime.GC()
	before, err := c.settled(ctx)
	if err != nil {
		return err
	}
	err = t.measure(ctx, live, runEvent)
	t.takeLatencies(live.ledger)
	if err != nil {
		return err
	}
	after, err := c.settled(ctx)
	if err != nil {
		return err
	}
	t.DiskBytes = after.written - before.written
	t.NetworkBytes = after.sent.since(before.sent)
	return nil
}

// measure runs the load, and beside it the event and the profiles.
func (t *turn) measure(ctx context.Context, live *generator, runEvent func(context.Context) error) error {
	parts, ctx := errgroup.WithContext(ctx)
	var lead time.Duration
	afterLead := func(part func() error) {
		parts.Go(func() error {
			select {
			case <-time.After(lead):
				return part()
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}
	if runEvent != nil {
		lead = t.Workload.eventLead()
		afterLead(func() error {
			t.EventBegan = time.Now()
			err := runEvent(ctx)
			t.EventTook = time.Since(t.EventBegan)
			live.ledger.endSoon()
			return err
		})
	}
	if t.cluster.profiles && len(t.cluster.members) > 0 {
		afterLead(func() error { return t.cluster.profile(ctx, t.Workload.Duration-lead, t.dir) })
	}
	parts.Go(func() error { return t.load(ctx, live) })
	return parts.Wait()
}

// load runs the schedule, and notes the processor time that it takes.
func (t *turn) load(ctx context.Context, live *generator) error {
	before, err := t.cluster.processorTimes()
	if err != nil {
		return err
	}
	w, began := t.Workload, time.Now()
	messages := messagesIn(w.Duration+coolDown, w.Rate)
	err = live.run(ctx, schedule{rate: w.Rate, messages: messages, inFlight: mostInFlight, overtime: overtime})
	if err != nil {
		return err
	}
	t.Took = time.Since(began)
	after, err := t.cluster.processorTimes()
	t.CPU = after.since(before)
	return err
}
