// Package storm changes the leader of real clusters as often as it can, to meet the interleavings that only one
// change in hundreds has. It counts faults, not messages: timeouts are short, files are small, and the load is a few
// requests per round, most of them at the node that is hit.
//
// A round strikes the leader, waits until another node takes writes, and heals the fault. Every few rounds the
// storm lets the cluster settle and checks it. After some hundred rounds a cluster is checked as a whole and
// replaced by a new one, with another mix of faults.
package storm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/faultfs"
)

// Config of a storm. Zero values take the defaults in parentheses.
type Config struct {
	Binary string // the raftmq executable
	Dir    string // gets a folder for each cluster; that of a cluster with a violation stays
	Seed   uint64
	// The storm ends after Time or after LeaderChanges, whichever comes first. 0 is no limit; one must be set.
	Time          time.Duration
	LeaderChanges int
	Clusters      int           // that run side by side (4)
	Nodes         []int         // sizes of clusters, taken in turn (3, 5)
	Faults        []string      // names of the faults to draw from (all)
	Timeout       time.Duration // Raft's heartbeat and election timeout (100 ms)
	CheckEvery    int           // rounds between two checks (15, and 75 with Features)
	Rounds        int           // after which a cluster is replaced (450)
	// Features turns on a backup, tiered storage, quotas, retention by topic and priorities, and runs a workload of the
	// chaos runs beside the rounds.
	Features bool
	// TwoGroups makes the nodes a further broker group, beside a home group whose leader has faults too.
	TwoGroups bool
	// Gateways makes half of the connections, and those of the guests, through gateways, which are killed too.
	Gateways bool
	// Secure enforces TLS on all ports and access control.
	Secure bool
	// OnDisk keeps the nodes' data in Dir. Otherwise each node has a small tmpfs, if this process may mount one.
	OnDisk bool
	Keep   bool     // the folders of clusters without a violation stay too
	Flags  []string // further flags of the servers
	Logf   func(format string, args ...any)
}

func (c *Config) ensureDefaults() {
	c.Clusters = cmp.Or(c.Clusters, 4)
	c.Timeout = cmp.Or(c.Timeout, 100*time.Millisecond)
	if c.Features { // its checks wait for timers and transactions
		c.CheckEvery = cmp.Or(c.CheckEvery, 75)
	}
	c.CheckEvery = cmp.Or(c.CheckEvery, 15)
	c.Rounds = cmp.Or(c.Rounds, 450)
	if len(c.Nodes) == 0 {
		c.Nodes = []int{3, 5}
	}
	if c.Logf == nil {
		c.Logf = func(string, ...any) {}
	}
}

// serverFlags make timeouts short and files small.
func (c *Config) serverFlags() []string {
	return append([]string{
		"--raft-heartbeat-timeout", c.Timeout.String(),
		"--raft-election-timeout", c.Timeout.String(),
		"--hold-writes", min(3*c.Timeout, time.Second).String(),
		"--mapped-file-size-commit-log", "1MiB",
		"--mapped-file-size-consume-queue", "4000",
		"--max-hash-slot-num", "1000", "--max-index-num", "4000",
		"--raft-snapshot-bytes", "1MiB",
		"--raft-trailing-bytes", "0",
		"--scrub-rate", "1MiB",
		"--clean-file-forcibly-enable=false", // a full disk must not delete what the checks look for
	}, c.Flags...)
}

// machine is what this machine lets a storm do.
type machine struct {
	links bool // network namespaces, whose links can be cut
	tmpfs bool // a small file system for each node
	fuse  bool // one node of each cluster on a disk that can hang
}

func examine(cfg *Config) machine {
	m := machine{fuse: faultfs.Available() == nil, tmpfs: !cfg.OnDisk && canMount(cfg.Dir)}
	if net, err := cluster.NewNamespaces(1); err == nil {
		m.links = net.Close() == nil
	}
	return m
}

// storm is what the clusters of one run share.
type storm struct {
	cfg      Config
	machine  machine
	faults   []*fault
	began    time.Time
	changes  atomic.Int64
	failed   atomic.Bool
	overload overload

	mu     sync.Mutex
	report Report
}

// progressEvery is the time between two lines about a storm's progress.
const progressEvery = 30 * time.Second

// Run makes a storm. It ends at the first violation, which is in the report. An error says that the storm could not
// be made or was interrupted; a report, if there is one, then covers what was done until then.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	cfg.ensureDefaults()
	if cfg.Time <= 0 && cfg.LeaderChanges <= 0 {
		return nil, errors.New("storm: neither a time nor a number of leader changes ends it")
	}
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("storm: %w", err)
	}
	s := &storm{cfg: cfg, machine: examine(&cfg), began: time.Now()}
	s.report = Report{Seed: cfg.Seed, Timeout: cfg.Timeout, Tmpfs: s.machine.tmpfs}
	var err error
	if s.faults, s.report.LeftOut, err = choose(cfg.Faults, s.machine); err != nil {
		return nil, err
	}
	s.overload.began = s.began
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	go s.overload.watch(watching, cfg.Timeout/2)
	errs := make([]error, cfg.Clusters)
	var wg sync.WaitGroup
	for slot := range cfg.Clusters {
		wg.Go(func() { errs[slot] = s.runClusters(ctx, slot) })
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	progress := time.NewTicker(progressEvery)
	defer progress.Stop()
	for {
		select {
		case <-progress.C:
			cfg.Logf("%d leader changes", s.changes.Load())
		case <-done:
			s.report.Took, s.report.Overloaded = time.Since(s.began), s.overload.within(s.began, time.Now())
			return &s.report, cmp.Or(ctx.Err(), errors.Join(errs...))
		}
	}
}

// over reports whether no further round is to begin.
func (s *storm) over() bool {
	return s.failed.Load() || s.cfg.Time > 0 && time.Since(s.began) >= s.cfg.Time ||
		s.cfg.LeaderChanges > 0 && s.changes.Load() >= int64(s.cfg.LeaderChanges)
}

// runClusters runs one cluster after the other.
func (s *storm) runClusters(ctx context.Context, slot int) error {
	for turn := 0; !s.over(); turn++ {
		t := newTrial(s, turn*s.cfg.Clusters+slot+1, s.cfg.Nodes[(slot+turn)%len(s.cfg.Nodes)])
		err := t.run(ctx)
		if err != nil || len(t.report.Violations) > 0 {
			s.failed.Store(true)
		}
		s.mu.Lock()
		s.report.add(&t.report)
		s.mu.Unlock()
		if err != nil {
			return fmt.Errorf("storm: cluster %d: %w", t.number, err)
		}
	}
	return nil
}
