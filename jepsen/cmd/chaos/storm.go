package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftmq/jepsen/storm"
)

// stormFlags are those of the command storm.
type stormFlags struct {
	cfg              storm.Config
	tmpfs            bool
	binary, markdown string
}

func newStorm() *cobra.Command {
	var f stormFlags
	cmd := &cobra.Command{
		Use:   "storm [flags] [-- SERVER FLAGS]",
		Short: "Change the leader thousands of times and check the replicas every few rounds",
		Long: `storm runs clusters of real processes with short timeouts and small files. Each round strikes the leader
with a random fault while requests wait there. Every few rounds it checks that all logs are equal, that
acknowledged messages are on every node at their offsets, that consumer offsets are linearizable, that
writes never stall for more than 10 s and that Raft's files stay bounded. A node that ends, puts data
aside or finds that it differs from the majority is a violation too. The first violation ends the storm,
and the history, logs and data of that cluster are kept.`,
		Example: `  chaos storm --time 2m
  chaos storm --leader-changes 10000 --clusters 8 --markdown storm.md
  chaos storm --faults pause,transfer --nodes 3 --seed 7`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd, args); err != nil {
				return err
			}
			return f.run(cmd)
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.DurationVar(&f.cfg.Time, "time", 0,
		"`duration` after which no round begins (default 2m, or no limit with --leader-changes)")
	fs.IntVar(&f.cfg.LeaderChanges, "leader-changes", 0, "`number` of leader changes after which no round begins")
	fs.IntVar(&f.cfg.Clusters, "clusters", 4, "`number` of clusters that run side by side")
	fs.IntSliceVar(&f.cfg.Nodes, "nodes", []int{3, 5}, "`sizes` of the clusters, taken in turn")
	fs.StringSliceVar(&f.cfg.Faults, "faults", nil,
		"`names` of faults, separated by commas (default all: "+strings.Join(storm.FaultNames(), ", ")+")")
	fs.Uint64Var(&f.cfg.Seed, "seed", 0, "`number` that repeats a storm's plan (default random)")
	fs.DurationVar(&f.cfg.Timeout, "raft-timeout", 100*time.Millisecond,
		"heartbeat and election `timeout` of the nodes")
	fs.BoolVar(&f.cfg.Features, "features", false,
		"turn on a backup, tiered storage, quotas, retention by topic and priorities, and run other workloads too")
	fs.BoolVar(&f.cfg.TwoGroups, "two-groups", false,
		"make each cluster a further broker group, beside a home group whose leader has faults too")
	fs.BoolVar(&f.cfg.Gateways, "gateways", false,
		"make half of the connections, and those of the other workloads, through gateways, which are killed too")
	fs.BoolVar(&f.cfg.Secure, "secure", false, "enforce TLS on all ports and access control")
	fs.IntVar(&f.cfg.CheckEvery, "check-every", 0,
		"`number` of rounds between two checks (default 15, or 75 with --features)")
	fs.IntVar(&f.cfg.Rounds, "rounds", 450, "`number` of rounds after which a cluster is replaced by a new one")
	fs.BoolVar(&f.tmpfs, "tmpfs", true,
		"give each node a small tmpfs, which needs root; with --tmpfs=false the data is in --dir")
	fs.StringVar(&f.cfg.Dir, "dir", "", "`folder` for data, logs and histories (default a temporary one)")
	fs.BoolVar(&f.cfg.Keep, "keep", false, "keep the folders of clusters without a violation too")
	fs.StringVar(&f.markdown, "markdown", "", "write the tables to this `file` too, in Markdown")
	fs.StringVar(&f.binary, "binary", "", "raftmq `executable` (default: RAFTMQ_BIN, or built from this source)")
	return cmd
}

func (f *stormFlags) check(cmd *cobra.Command, args []string) error {
	c := &f.cfg
	switch {
	case len(args) > 0 && cmd.ArgsLenAtDash() != 0:
		return fmt.Errorf("%q is not a flag; put the flags of the servers after --", args[0])
	case c.Time < 0 || c.LeaderChanges < 0:
		return fmt.Errorf("--time %v, --leader-changes %d: neither may be negative", c.Time, c.LeaderChanges)
	case c.Clusters < 1 || c.Clusters > 32:
		return fmt.Errorf("--clusters %d: allowed are 1 to 32", c.Clusters)
	case cmd.Flags().Changed("check-every") && c.CheckEvery < 1 || c.Rounds < 1:
		return fmt.Errorf("--check-every %d, --rounds %d: each must be at least 1", c.CheckEvery, c.Rounds)
	case c.Timeout < 50*time.Millisecond || c.Timeout > time.Second:
		return fmt.Errorf("--raft-timeout %v: allowed are 50ms to 1s", c.Timeout)
	}
	for _, size := range c.Nodes {
		if size < 3 || size > 9 || size%2 == 0 {
			return fmt.Errorf("--nodes %d: an odd number from 3 to 9", size)
		}
	}
	if c.Time == 0 && c.LeaderChanges == 0 {
		c.Time = 2 * time.Minute
	}
	if !cmd.Flags().Changed("seed") {
		c.Seed = rand.Uint64N(1_000_000)
	}
	c.Flags, c.OnDisk = args, !f.tmpfs
	return nil
}

func (f *stormFlags) run(cmd *cobra.Command) error {
	bin, done, err := binary(cmd.Context(), f.binary)
	if err != nil {
		return err
	}
	defer done()
	if f.cfg.Dir == "" {
		if f.cfg.Dir, err = os.MkdirTemp("", "raftmq-storm-"); err != nil {
			return err
		}
		defer os.Remove(f.cfg.Dir) // unless a cluster was kept
	}
	out := cmd.OutOrStdout()
	f.cfg.Binary, f.cfg.Logf = bin, timed(out)
	f.cfg.Logf("storm with --seed %d on %d clusters", f.cfg.Seed, f.cfg.Clusters)
	report, err := storm.Run(cmd.Context(), f.cfg)
	if report == nil {
		return err
	}
	err = errors.Join(err, report.Print(out))
	if f.markdown != "" {
		err = errors.Join(err, os.WriteFile(f.markdown, []byte(report.Markdown()), 0o644))
	}
	if len(report.Violations) > 0 {
		fmt.Fprintln(out, "NOT VALID")
		return errors.Join(err, fmt.Errorf("the storm of --seed %d found: %s", f.cfg.Seed, report.Violations[0].Check))
	}
	if err == nil {
		fmt.Fprintln(out, "VALID")
	}
	return err
}
