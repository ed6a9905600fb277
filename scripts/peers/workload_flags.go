package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

const help = `usage: scripts/bench peers [FLAGS]                    throughput
       scripts/bench peers --workload NAMES [FLAGS]   latency on a fixed schedule, with consumers
       scripts/bench peers --report FOLDER            the tables and plots of an earlier run with --workload

Workloads:
  2k, 10k                 2,000 or 10,000 messages/s to one topic with 8 queues
  2k-topics, 10k-topics   the same rates to 100 topics with one queue each
  backlog                 10k, while a further consumer drains a backlog
  backup                  10k, while "raftmq cluster backup" copies a backlog (RaftMQ only)
  catch-up                10k, while a wiped follower fetches a backlog (RaftMQ only)
  long                    10k for 20 minutes; by default one turn, of RaftMQ only, which keeps messages for 3 minutes

Latency counts from the time at which a message was scheduled, to its acknowledgement and to its consumer. A turn fails
unless every message arrives. Only the system that has the turn is running, and its JVMs work until their compilers are
nearly idle before they are measured. With --workload, the defaults are 5 turns of 60 s, for RaftMQ and for RocketMQ,
JetStream and Kafka with and without fsync. scripts/README.md describes the method and the files of a run.

Examples:
  scripts/bench peers --workload 2k,10k
  scripts/bench builds HEAD~1 --workload 10k,backup,catch-up
  scripts/bench peers --workload 2k --quick --profile

Flags:
`

// workloadOptions are the flags of runs with workloads.
type workloadOptions struct {
	workloadNames       []string
	workloads           []workload
	backlog             int
	warmup, kafkaLinger time.Duration
	quick, profiles     bool
	out, report         string
}

func (o *workloadOptions) register(flags *pflag.FlagSet) {
	flags.StringSliceVar(&o.workloadNames, "workload", nil, "`names` of the workloads whose latency is measured")
	flags.IntVar(&o.backlog, "backlog", 1_000_000, "`messages` that are stored before backlog, backup and catch-up")
	flags.DurationVar(&o.warmup, "warmup", 5*time.Second, "how long a workload runs before it is measured")
	flags.DurationVar(&o.kafkaLinger, "kafka-linger", 0, "how long Kafka's producers wait for a batch in a workload")
	flags.BoolVar(&o.quick, "quick", false, "change the defaults to --only raftmq --turns 1 --duration 10s --warmup 1s")
	flags.BoolVar(&o.profiles, "profile", false, "take processor profiles of RaftMQ's nodes in each turn of a workload")
	flags.StringVar(&o.out, "out", "", "`folder` for the results of workloads, absolute or in the work tree; turns "+
		"are added to the turns that it has (default bin/bench/DATE-TIME)")
	flags.StringVar(&o.report, "report", "", "measure nothing, and make the tables and plots of this `folder` again")
}

// setDefaults gives flags the defaults that they have with --workload. It refuses flags that would have no effect.
func (o *workloadOptions) setDefaults(flags *pflag.FlagSet) (err error) {
	if len(o.workloadNames) == 0 {
		return refuse(flags, "needs --workload", "backlog", "warmup", "kafka-linger", "quick", "profile", "out")
	}
	set := func(name, value string) { // The first value of a flag stays.
		if !flags.Changed(name) {
			err = errors.Join(err, flags.Set(name, value))
		}
	}
	if o.quick {
		set("duration", "10s")
		set("warmup", "1s")
	}
	if o.quick || slices.Contains(o.workloadNames, "long") {
		set("only", "raftmq")
		set("turns", "1")
	}
	set("only", "raftmq,rocketmq,rocketmq-fsync,jetstream,jetstream-fsync,kafka,kafka-fsync")
	set("turns", "5")
	set("duration", "0s")   // that of each workload
	set("jvm-warmup", "0s") // until the compilers are idle
	set("out", filepath.Join("bin", "bench", time.Now().Format("20060102-150405")))
	o.out = inWorkTree(o.out)
	return errors.Join(err, refuse(flags, "cannot be used with --workload", "stock", "java", "in-flight"))
}

func refuse(flags *pflag.FlagSet, reason string, names ...string) error {
	if i := slices.IndexFunc(names, flags.Changed); i >= 0 {
		return fmt.Errorf("--%s %s", names[i], reason)
	}
	return nil
}

func inWorkTree(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return must(filepath.Abs(filepath.Join(root, path)))
}

// chooseWorkloads applies the flags to the named workloads, and checks that the systems can run them.
func (o *options) chooseWorkloads() error {
	seen := map[string]bool{}
	for _, s := range o.systems {
		if !s.scheduled {
			return fmt.Errorf("%s cannot run a workload: leave it out of --only", s.name)
		}
		if seen[s.name] || strings.Contains(s.name, "/") {
			return fmt.Errorf("system %q: name each system only once, and without a slash", s.name)
		}
		seen[s.name] = true
	}
	for _, name := range o.workloadNames {
		w, err := workloadNamed(name)
		if err != nil {
			return err
		}
		w.Rate, w.Duration = cmp.Or(o.rate, w.Rate), cmp.Or(o.duration, w.Duration)
		w.Size, w.Body, w.Connections = o.size, o.body, o.connections
		if w.Event != "" {
			w.Backlog = o.backlog
		}
		switch {
		case min(w.Rate, w.Connections, o.backlog, o.turns) < 1 || min(o.warmup, o.jvmWarmup) < 0:
			return errors.New("--rate, --connections, --backlog, --turns and the warm-ups must be positive")
		case w.Duration < time.Second || w.Duration.Seconds()*float64(w.Rate) > math.MaxInt32/2:
			return fmt.Errorf("--duration %v: a turn needs at least 1s, and has at most a billion messages", w.Duration)
		case w.Size < numberEnd:
			return fmt.Errorf("--size %d: a workload needs at least %d bytes", w.Size, numberEnd)
		case !slices.ContainsFunc(o.systems, w.runsOn):
			return fmt.Errorf("workload %s is for RaftMQ only: add raftmq to --only", name)
		case !slices.Contains(o.workloads, w):
			o.workloads = append(o.workloads, w)
		}
	}
	return nil
}
