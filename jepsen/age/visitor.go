package age

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/storm"
	"raftmq/jepsen/workload"
	"raftmq/transport/client"
)

// A visitor sends visitorRate messages per second, and at least visitorLeast. The checks refuse a short history.
const visitorRate, visitorLeast = 40, 100

// visitorKinds are the workloads that take turns. Their number is odd, so that each workload meets each fault.
var visitorKinds = []string{checker.Queue, checker.GRPC, checker.Batch, checker.States, checker.Timer, checker.Dedup,
	checker.Pop, checker.Pipeline, checker.Delay}

// visitor has the name of a round's user and topic, with which the names of its consumer groups begin, and its history.
type visitor struct {
	name string
	ops  []history.Op
}

func visitorOf(round int) string { return fmt.Sprintf("visitor-%05d", round) }

func kindOf(round int) string { return visitorKinds[(round-1)%len(visitorKinds)] }

// visit creates the visitor of a round, runs and judges its workload, and deletes the visitor of the round before,
// whose last requests have arrived by then.
func (r *run) visit(ctx context.Context, round int) error {
	name := visitorOf(round)
	user, err := r.cluster.CreateUser(ctx, name, name)
	if err != nil {
		return err
	}
	if err := r.command(ctx, "quota", "set", name+"*", "--max-stored", "1GiB"); err != nil {
		return err
	}
	path := filepath.Join(r.cfg.Dir, name+".jsonl")
	rec, err := history.Create(path)
	if err != nil {
		return err
	}
	workErr := r.work(client.With(ctx, user), rec, name, round)
	r.report.count("acknowledged messages", acknowledged(rec)+residentMessages)
	ops, err := rec.Close()
	if err := errors.Join(workErr, err); err != nil {
		return err
	}
	if err := storm.Judge(ops, ""); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	former := r.last
	r.last = visitor{name, ops}
	if r.cfg.PlantLeak || former.name == "" {
		return nil
	}
	r.deleted[former.name] = time.Now()
	return r.deleteVisitor(ctx, former.name, former.ops)
}

// work records a workload from its start until its topic has been read from every node.
func (r *run) work(ctx context.Context, rec *history.Recorder, topic string, round int) error {
	w := workload.New(r.cluster, rec, workload.Config{
		Kind:      kindOf(round),
		Topic:     topic,
		Queues:    2,
		Producers: 2,
		Rate:      visitorRate,
		Client:    workload.Raw,
		Seed:      uint64(round),
		// The messages of a slow round move to the bucket, where the checks still find them.
		Attributes: []string{"+reserve.time=2h"},
	})
	defer w.Close()
	info := w.Info()
	info.Began, info.Gateways, info.Checks = rec.Began().UnixMilli(), true, storm.GuestChecks(info.Workload)
	for _, n := range r.cluster.Nodes() {
		info.Nodes = append(info.Nodes, n.ID)
	}
	rec.Add(history.Op{Kind: history.Header, Outcome: history.OK, Run: &info})
	if err := w.SetUp(ctx); err != nil {
		return err
	}
	if err := r.produce(ctx, rec, w, round); err != nil {
		return err
	}
	if err := r.judgeLite(ctx); err != nil { // The following checks need a log that stands still.
		return err
	}
	w.AwaitDelivered(ctx)
	w.Close()
	// Retention may delete a segment while a node computes its checksum.
	if err := persist(ctx, func() error { _, err := r.cluster.WaitConverged(ctx); return err }); err != nil {
		return err
	}
	w.Drain(ctx)
	return nil
}

// produce lets the visitor and the resident send during the round's fault.
func (r *run) produce(ctx context.Context, rec *history.Recorder, w workload.Workload, round int) error {
	fault := rec.Begin(history.Op{Kind: history.Fault, Process: "age", Fault: "storm", Queue: -1, Offset: -1})
	defer rec.End(fault)
	producing, stop := context.WithCancel(ctx)
	sent := make(chan error, 2)
	go func() { sent <- w.Produce(producing) }()
	go func() { sent <- r.resident.send(ctx, round) }()
	err := awaitSends(ctx, rec, visitorLeast/4)
	if err == nil {
		err = r.disturb(ctx, round)
	}
	if err == nil {
		fault.Outcome = history.OK
		err = awaitSends(ctx, rec, visitorLeast)
	}
	stop()
	return errors.Join(err, <-sent, <-sent)
}

func acknowledged(rec *history.Recorder) int {
	return len(rec.Select(func(op *history.Op) bool { return op.Kind == history.Send && op.Outcome == history.OK }))
}

func awaitSends(ctx context.Context, rec *history.Recorder, count int) error {
	return persist(ctx, func() error {
		if got := acknowledged(rec); got < count {
			return fmt.Errorf("only %d of %d sends were acknowledged", got, count)
		}
		return nil
	})
}

// deleteVisitor deletes all that a visitor has had, as an operator does.
func (r *run) deleteVisitor(ctx context.Context, name string, ops []history.Op) error {
	for _, op := range ops {
		if op.Kind != history.Subscribe {
			continue
		}
		if err := r.command(ctx, "group", "delete", op.Group, "--force"); err != nil {
			return err
		}
		r.report.count("deleted consumer groups", 1)
	}
	r.report.count("deleted topics, each with a user and a quota", 1)
	return errors.Join(r.command(ctx, "topic", "delete", name), r.command(ctx, "quota", "delete", name+"*"),
		r.command(ctx, "user", "delete", name))
}

// forgetTime is how long a node may keep the metric series of a deleted name.
const forgetTime = 3 * time.Minute

var visitorName = regexp.MustCompile(`(resident-)?visitor-\d+`)

// deletions has the time at which each visitor was deleted.
type deletions map[string]time.Time

// checkForgotten looks for deleted visitors in a page of metrics. A few of them would hide in the noise of a series.
func (d deletions) checkForgotten(metrics []byte, now time.Time) error {
	for line := range strings.Lines(string(metrics)) {
		at, deleted := d[visitorName.FindString(line)]
		if age := now.Sub(at); deleted && age > forgetTime {
			return fmt.Errorf("%v after the deletion of its visitor, the node still has the series %s",
				age.Round(time.Second), strings.TrimSpace(line))
		}
	}
	return nil
}

func (r *run) command(ctx context.Context, args ...string) error {
	if _, err := cluster.Output(r.cluster.Command(ctx, args...)); err != nil {
		return fmt.Errorf("raftmq %s: %w", strings.Join(args, " "), err)
	}
	return nil
}
