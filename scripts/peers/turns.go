package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	warmup = 2 * time.Second
	// mostData is what a cluster may store before it is started anew, so that a run does not fill the disk.
	mostData = 4 << 30
)

// result is what one turn has measured; 0 where a figure is not measured.
type result struct {
	rate      float64 // messages a second
	p99Millis float64
	readRate  float64 // of the consumer of a backlog
	// These are for one message, and of all nodes together.
	cpuMicros, diskBytes, networkBytes float64
}

// row is a system during a run. In a run for throughput without --alone, its nodes keep running between its turns.
type row struct {
	system
	cluster *cluster // nil while it does not run
	send    sender
	results []result
}

// compare measures the systems by turns and prints the table.
func compare(ctx context.Context, m *machine) (err error) {
	var rows, order []*row
	for _, s := range m.systems {
		rows = append(rows, &row{system: s})
	}
	defer func() {
		for _, r := range rows {
			err = errors.Join(err, r.stop())
		}
	}()
	for _, r := range rows {
		if !r.jvm || m.alone {
			continue
		}
		if err := r.start(ctx, m); err != nil { // first, since this warms the Java client too
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	order = slices.Clone(rows)
	for turn := range m.turns {
		slices.Reverse(order) // so that no system always follows the same one
		for _, r := range order {
			if err := r.turn(ctx, m); err != nil {
				return fmt.Errorf("%s: %w", r.name, err)
			}
			fmt.Fprintf(os.Stderr, "turn %d: %s %.0f messages/s\n", turn+1, r.name, r.results[turn].rate)
		}
	}
	return printTable(os.Stdout, rows)
}

// launch starts the nodes.
func (r *row) launch(ctx context.Context, m *machine, retention time.Duration) (err error) {
	if r.cluster, err = m.newCluster(); err != nil {
		return err
	}
	r.cluster.retention = retention
	if r.send, err = r.system.start(ctx, r.cluster); err != nil {
		return errors.Join(err, r.cluster.logs())
	}
	return nil
}

// start starts the nodes and warms them up.
func (r *row) start(ctx context.Context, m *machine) error {
	if err := r.launch(ctx, m, 0); err != nil {
		return err
	}
	if r.fresh || len(r.cluster.nodes) == 0 {
		return nil
	}
	l, total := m.load, warmup
	l.duration = warmup
	if r.jvm || m.load.java && !m.warmJava {
		total, m.warmJava = max(m.jvmWarmup, warmup), m.load.java
	}
	for left := total / warmup; left > 0; left-- {
		res, err := r.send(ctx, l)
		if err != nil {
			return errors.Join(err, r.cluster.logs())
		}
		if total > warmup { // it shows whether the JVMs are still getting faster
			fmt.Fprintf(os.Stderr, "warm-up: %s %.0f messages/s\n", r.name, res.rate)
		}
		if left%5 != 1 { // to tidy takes time, so it follows only each fifth part and the last
			continue
		}
		if err := r.cluster.tidy(); err != nil {
			return err
		}
	}
	return nil
}

func (r *row) stop() error {
	c := r.cluster
	if r.cluster = nil; c == nil {
		return nil
	}
	return c.stop()
}

func (r *row) turn(ctx context.Context, m *machine) error {
	if r.cluster == nil {
		if err := r.start(ctx, m); err != nil {
			return err
		}
	}
	res, err := r.measure(ctx, m)
	if err != nil {
		return errors.Join(err, r.cluster.logs())
	}
	r.results = append(r.results, res)
	if m.alone || r.fresh || !r.jvm && r.cluster.size() > mostData {
		return r.stop()
	}
	return r.cluster.tidy()
}

// measure sends once. What the nodes leave in the page cache counts as written.
func (r *row) measure(ctx context.Context, m *machine) (result, error) {
	before, err := r.cluster.settled(ctx)
	if err != nil {
		return result{}, err
	}
	res, err := r.send(ctx, m.load)
	if err != nil || len(r.cluster.nodes) == 0 {
		return res, err
	}
	if res.rate == 0 {
		return res, errors.New("no message was stored")
	}
	after, err := r.cluster.settled(ctx)
	if err != nil {
		return res, err
	}
	messages := res.rate * m.duration.Seconds()
	res.cpuMicros = float64((after.cpu - before.cpu).Microseconds()) / messages
	res.diskBytes = float64(after.written-before.written) / messages
	res.networkBytes = float64(after.sent.since(before.sent)) / messages
	// The page cache takes all that a short turn writes, and version 1 of cgroups does not limit its writeback. In the
	// long run, no system is faster than its bytes reach the disk.
	if most := float64(m.diskLimit) * 1e6 / res.diskBytes; m.diskLimit > 0 && res.rate > most {
		fmt.Fprintf(os.Stderr, "%s sent %.0f messages/s, but the disk takes only %.0f\n", r.name, res.rate, most)
		res.rate = most
	}
	return res, nil
}
