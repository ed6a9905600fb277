package jepsen

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

// nothingIsRecent makes the nodes treat every backlog as one that has left the page cache.
var nothingIsRecent = []string{"--access-message-in-memory-max-ratio", "0"}

// besideQuietTopic runs the load between the two messages of a workload.Quiet, and judges them by Accounted-For.
// expires says that the cluster may delete the first message.
func besideQuietTopic(ctx context.Context, c *cluster.Cluster, expires bool, report *Report, load func() error) error {
	rec, err := history.Create(filepath.Join(c.Dir(), "quiet.jsonl"))
	if err != nil {
		return err
	}
	var quiet *workload.Quiet
	err = within(ctx, startTimeout, func(ctx context.Context) (err error) {
		quiet, err = workload.StartQuiet(ctx, c, rec)
		return err
	})
	if err == nil {
		err = load()
	}
	if err == nil {
		err = within(ctx, deliverTimeout, quiet.Finish)
	}
	ops, closed := rec.Close()
	if err := errors.Join(err, closed); err != nil {
		return err
	}
	run := &checker.Run{Ops: ops, Checks: []string{checker.Unaccounted}, Info: history.RunInfo{Trimmed: expires}}
	for _, n := range c.Nodes() {
		run.Nodes = append(run.Nodes, n.ID)
	}
	if r := checker.All(run)[0]; !r.Valid {
		report.Errors = append(report.Errors, fmt.Errorf("the quiet topic: %s", strings.Join(r.Problems, "; ")))
	}
	return nil
}
