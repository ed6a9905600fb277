package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

const (
	topic, group = "orders", "billing"
	queues       = 4
	// The consumer is slower than the producers, so that every point has a backlog.
	producers, sendPause, popPause = 2, 20 * time.Millisecond, 80 * time.Millisecond
	// patience is for a whole run on a busy machine.
	patience = 8 * time.Minute
)

// run is one life, loss and restore of a cluster.
type run struct {
	*options
	name     string
	length   time.Duration // of the load
	failover bool          // the leader is killed some time before the others
	rollBack bool          // the cluster returns from a snapshot of a data folder, and not from the bucket
	copied   *cluster.Node // whose folder that is
	copiedAt time.Duration
	restored int64 // bytes of log
	cluster  *cluster.Cluster
	rec      *history.Recorder
}

func (r *run) backup() string { return r.place + "/" + r.name }

func (r *run) run(ctx context.Context) (v verdict, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	dir := filepath.Join(r.dir, r.name)
	// The segments are small, so that a run has several.
	flags := append([]string{"--bucket", r.backup(), "--backup-interval", interval.String(),
		"--mapped-file-size-commit-log=1MiB", "--max-hash-slot-num=1000", "--max-index-num=20000",
		"--clean-file-forcibly-enable=false"}, r.bucketFlags...)
	if r.cluster, err = cluster.Start(ctx, cluster.Config{Dir: dir, Binary: r.binary, Flags: flags}); err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, r.cluster.Close()) }()
	if r.rec, err = history.Create(filepath.Join(dir, "history.jsonl")); err != nil {
		return v, err
	}
	defer r.rec.Close()
	if err := workload.CreateTopic(ctx, r.cluster.ClientAddrs(), topic, queues); err != nil {
		return v, err
	}
	books := workload.Books{Cluster: r.cluster, Rec: r.rec, Topic: topic}
	books.Subscribed(group, history.Subscription{})
	survivor, err := r.startSurvivor()
	if err != nil {
		return v, err
	}
	defer survivor.Close()
	var m moments
	if m.lost, err = r.loadAndLose(ctx); err != nil {
		return v, err
	}
	m.restored = r.rec.Now()
	if m.point, err = r.bringBack(ctx); err != nil {
		return v, err
	}
	// The queues grow past the survivor's offsets in some runs, and stay below them in others.
	fresh := r.sendAfterRestore(ctx, 1+rand.N(1000))
	missing := survivor.awaitAll(ctx, fresh)
	if err := r.consumeAll(ctx, &books); err != nil {
		return v, err
	}
	ops, err := r.rec.Close()
	v = judge(ops, m)
	if len(missing) > 0 {
		v.problem("the consumer that kept running lacks %d of %d messages from after the restore, such as %s",
			len(missing), len(fresh), missing[0])
	}
	return v, err
}

// loadAndLose returns the moment at which all nodes were killed.
func (r *run) loadAndLose(ctx context.Context) (time.Duration, error) {
	loading, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for p := range producers {
		n := 0
		clients.Go(func() {
			r.repeat(loading, fmt.Sprint("p", p), sendPause, func(ctx context.Context, c *workload.Caller) bool {
				n++
				m := workload.NewMessage(fmt.Sprint(c.Name, "-", n), 1024)
				if n%5 == 0 {
					m.Delay = time.Second + rand.N(interval)
				}
				_, ok := c.Send(ctx, r.rec, topic, int32(n%queues), m, nil)
				return ok
			})
		})
	}
	clients.Go(func() {
		r.repeat(loading, "c", popPause, func(ctx context.Context, c *workload.Caller) bool {
			c.Pop(ctx, r.rec, group, topic, false)
			return c.Conn.Err() == nil
		})
	})
	bulk := exec.CommandContext(loading, r.binary, "bench", "--create", "--topic=bulk", "--duration=1h",
		fmt.Sprint("--rate=", r.rate), "--name-servers="+strings.Join(r.cluster.ClientAddrs(), ","))
	if err := bulk.Start(); err != nil {
		return 0, err
	}
	clients.Go(func() { _ = bulk.Wait() }) // It is killed when the load ends.
	end := time.Now().Add(r.length)
	if r.failover {
		sleep(ctx, rand.N(r.length))
		leader, err := r.cluster.Leader(ctx)
		if err == nil {
			err = leader.Kill()
		}
		if err != nil {
			return 0, err
		}
	}
	if r.rollBack {
		sleep(ctx, time.Until(end))
		if err := r.snapshot(ctx); err != nil {
			return 0, err
		}
		end = time.Now().Add(interval / 2)
	}
	sleep(ctx, time.Until(end))
	// A signal does not wait for the process, so no node outlives another.
	for _, n := range r.cluster.Nodes() {
		_ = n.Pause()
	}
	lost := r.rec.Now()
	for _, n := range r.cluster.Nodes() {
		if err := n.Crashed(); err != nil {
			return 0, err
		}
		_ = n.Kill() // One may have been killed before.
		if err := n.Wipe(); err != nil {
			return 0, err
		}
	}
	return lost, ctx.Err()
}

// repeat calls step with a connection to the leader until ctx ends. It connects again when step returns false.
func (r *run) repeat(ctx context.Context, name string, pause time.Duration,
	step func(context.Context, *workload.Caller) bool) {
	for sleep(ctx, pause) {
		leader, err := r.cluster.Leader(ctx)
		if err != nil {
			continue
		}
		c := &workload.Caller{Name: name, Node: leader.ID}
		if c.Conn, err = leader.Dial(ctx); err != nil {
			continue
		}
		for step(ctx, c) && sleep(ctx, pause) {
		}
		_ = c.Conn.Close()
	}
}

// snapshot copies the leader's data folder.
func (r *run) snapshot(ctx context.Context) (err error) {
	if r.copied, err = r.cluster.Leader(ctx); err != nil {
		return err
	}
	r.copiedAt = r.rec.Now()
	return r.copied.Snapshot(ctx, r.copied.DataDir+"-snapshot")
}

// bringBack starts the lost cluster again, and returns the time of its state.
func (r *run) bringBack(ctx context.Context) (time.Duration, error) {
	fill := r.restore
	if r.rollBack {
		fill = r.recoverSnapshot
	}
	at, err := fill(ctx)
	if err == nil {
		err = r.cluster.StartAll()
	}
	if err == nil {
		_, err = r.cluster.WaitServing(ctx)
	}
	return at, err
}

// recoverSnapshot puts a data folder back as docs/operations/backup-conflicts.md says, and returns the time of its
// snapshot.
func (r *run) recoverSnapshot(ctx context.Context) (time.Duration, error) {
	dir := r.copied.DataDir
	if err := errors.Join(os.MkdirAll(dir, 0o750), r.copied.RollBack(ctx, dir+"-snapshot")); err != nil {
		return 0, err
	}
	return r.copiedAt, r.raftmq(ctx, new(any), "cluster", "recover", "--data-dir", dir, "--rolled-back", "--yes")
}

// restore fills a data folder from the bucket, and returns the time that its point claims.
func (r *run) restore(ctx context.Context) (time.Duration, error) {
	args := append([]string{"cluster", "restore", r.backup(), "--replace"}, r.cluster.Nodes()[0].Args()[1:]...)
	if r.plant == plantOldPoint {
		args = append(args, "--at", r.rec.Began().Add(allowedLoss).Format(time.RFC3339Nano))
	}
	var restored struct {
		Backup struct {
			Time   time.Time
			LogEnd int64
		}
	}
	if err := r.raftmq(ctx, &restored, args...); err != nil {
		return 0, err
	}
	r.restored = restored.Backup.LogEnd
	return restored.Backup.Time.Sub(r.rec.Began()), nil
}

// consumeAll waits for the timers, lets the group finish, and reads the topic.
func (r *run) consumeAll(ctx context.Context, books *workload.Books) error {
	at := "--name-servers=" + r.cluster.ClientAddrs()[0]
	for timers := (struct{ Pending int }{1}); timers.Pending > 0; sleep(ctx, time.Second) {
		if err := r.raftmq(ctx, &timers, "timer", "list", at); err != nil {
			return err
		}
	}
	if r.plant == plantSkip {
		if err := r.raftmq(ctx, new(any), "group", "reset", group, "--topic", topic, "--to=last", at); err != nil {
			return err
		}
	}
	if err := books.FinishPopping(ctx, group, false); err != nil {
		return err
	}
	leader, err := r.cluster.Leader(ctx)
	if err == nil {
		workload.DrainTopic(ctx, r.rec, leader, topic, queues)
	}
	return err
}

// raftmq runs a command, and decodes its result.
func (r *run) raftmq(ctx context.Context, result any, args ...string) error {
	var text bytes.Buffer
	cmd := exec.CommandContext(ctx, r.binary, slices.Concat(args, []string{"--json"})...)
	cmd.Stderr = &text
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("raftmq %s %s: %w: %s", args[0], args[1], err, &text)
	}
	return json.Unmarshal(out, result)
}

// sleep reports whether ctx lasts beyond the time.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
