// Package age lets one cluster of real processes grow old, and judges whether what it holds levels off.
//
// Files are small and retention is short, so that everything that rotates does so often. In each round a visitor comes
// and goes: a user with a quota, a topic, consumer groups and clients, all under new names. A resident application
// stays for the whole run, and its messages pass through tiered storage. Two further applications use ever new lite
// topics. The first node and the first gateway are never restarted, and are measured after each round.
package age

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/liteapp"
	"raftmq/jepsen/storm"
	"raftmq/jepsen/workload"
)

const (
	segmentBytes = 256 << 10
	// patience is how long the start, one round or the last checks may take.
	patience = 3 * time.Minute
	// roundEvery paces the rounds. Otherwise the amount of retained data would follow the speed of the machine.
	roundEvery = 8 * time.Second
	// tieredTime is how long the resident's messages are only in the bucket.
	tieredTime = 20 * time.Second
	// LeastTime is the shortest run in which the cluster fills up before its series are judged.
	LeastTime = 5 * time.Minute
)

// Config of a run.
type Config struct {
	Binary string        // the raftmq executable
	Dir    string        // for the nodes' data and logs, the backup, and the history of the last round
	Time   time.Duration // after which a round begins only if the judge needs more samples
	// PlantLeak leaves the topics, consumer groups and users of all visitors behind, to prove that the judge notices.
	PlantLeak bool
	Flags     []string // further flags of the servers
	Logf      func(format string, args ...any)
}

func (c *Config) bucket() string { return filepath.Join(c.Dir, "backup") }

// localTime is how long messages stay in the log. Lite consumers must get them in that time. A longer run meets
// slower rounds, and has more time to fill up.
func (c *Config) localTime() time.Duration {
	return min(max(c.Time/10, 45*time.Second), 2*time.Minute).Round(time.Second)
}

func (c *Config) serverFlags() ([]string, error) {
	flags := []string{
		"--mapped-file-size-commit-log", fmt.Sprint(segmentBytes),
		"--mapped-file-size-consume-queue", "2000",
		"--max-hash-slot-num", "100", "--max-index-num", "400",
		"--raft-snapshot-bytes", "1MiB", "--raft-trailing-bytes", "0",
		"--scrub-rate", "1MiB",
		"--file-reserved-time", c.localTime().String(), "--clean-resource-interval", "1s",
		"--delete-when", workload.EveryHour, "--clean-file-forcibly-enable=false",
		"--bucket", c.bucket(), "--backup-interval", "2s", "--backup-keep", "20s", "--tiered-storage",
		"--disk-max-used-space-ratio", "95", // Early offloading would take unread messages from lite consumers.
	}
	for _, name := range visitorKinds {
		kind, err := workload.KindOf(name)
		if err != nil {
			return nil, err
		}
		flags = append(flags, kind.Flags...)
	}
	return append(flags, c.Flags...), nil
}

// run is the state of Run.
type run struct {
	cfg      Config
	cluster  *cluster.Cluster
	oldest   *cluster.Node // is never restarted
	resident *resident
	last     visitor // of the latest round
	lite     liteApps
	archive  archive
	deleted  deletions
	began    time.Time
	report   Report
}

// Run ages a cluster. It stops with an error at the first broken promise, and the report then covers the time until
// that moment. Whether the series level off is the report's to say.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	r := &run{cfg: cfg, deleted: deletions{}}
	flags, err := cfg.serverFlags()
	if err != nil {
		return &r.report, err
	}
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r.cluster, err = cluster.Start(starting, cluster.Config{
		Dir:      cfg.Dir,
		Binary:   cfg.Binary,
		Flags:    flags,
		Gateways: 2,
		Secure:   true,
	})
	if err != nil {
		return &r.report, err
	}
	r.oldest = r.cluster.Nodes()[0]
	r.resident, err = startResident(starting, r.cluster, cfg.localTime()+tieredTime)
	if err == nil {
		err = r.startLite(starting)
		if err == nil {
			err = r.rounds(ctx)
		}
		r.lite.visitor.Close()
		r.lite.resident.Close()
		r.resident.close()
	}
	for _, n := range r.cluster.Nodes() {
		err = errors.Join(err, n.Crashed(), storm.CheckLog(n))
	}
	return &r.report, errors.Join(err, r.cluster.Close())
}

func (r *run) rounds(ctx context.Context) error {
	r.began = time.Now()
	for number := 1; time.Since(r.began) < r.cfg.Time || !canJudge(r.report.times); number++ {
		next := time.After(roundEvery)
		if err := r.round(ctx, number); err != nil {
			return fmt.Errorf("round %d with the workload %s: %w", number, kindOf(number), err)
		}
		if number%len(visitorKinds) == 0 {
			r.cfg.Logf("%d rounds are valid", number)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return r.checkCopies(ctx)
}

func (r *run) round(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := r.inBothLiteApps(ctx, (*liteapp.App).BeginTurn); err != nil {
		return err
	}
	if err := r.visit(ctx, number); err != nil {
		return err
	}
	if err := r.resident.awaitDelivered(ctx); err != nil {
		return err
	}
	// A leader holds more than a follower, so all samples are taken in the same role.
	if err := r.makeLeader(ctx, r.oldest); err != nil {
		return err
	}
	if err := r.useTier(ctx, number); err != nil {
		return err
	}
	if err := r.replaceLiteVisitor(ctx); err != nil {
		return err
	}
	return r.sample(ctx)
}

// checkCopies checks that no node has put data aside, and that the backup can be restored.
func (r *run) checkCopies(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, n := range r.cluster.Nodes() {
		aside, _ := os.ReadDir(filepath.Join(n.DataDir, "aside")) // A healthy node has no such folder.
		if len(aside) > 0 {
			return fmt.Errorf("%s has put data aside, although no fault has damaged data", n.ID)
		}
	}
	_, err := cluster.Output(r.cluster.LocalCommand(ctx, "cluster", "restore", r.cfg.bucket(), "--check"))
	return err
}

// persist repeats an attempt until it succeeds, and returns its last error if ctx ends first.
func persist(ctx context.Context, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
