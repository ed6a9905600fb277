package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/bugs"
	"raftmq/jepsen/checker"
	"raftmq/jepsen/nemesis"
	"raftmq/jepsen/storm"
	"raftmq/jepsen/workload"
	"raftmq/scripts/accounted"
)

// Proof says which run is to find a planted bug.
type Proof struct {
	Bug      string // of package bugs
	Workload string
	Nemesis  string        // "" for none
	Time     time.Duration // of load and faults, at the first try
	Hold     time.Duration // of each fault; 0 for 2 to 3 s
	Leader   float64       // share of faults that hit the leader; 0 for the default
	Rate     float64       // messages a second (400: a bug shows at any rate, and some proofs run at a time)
	Body     int           // bytes of a message (256)
	Flags    []string      // of the servers
	Nodes    []string      // that have the bug; nil for all
	Late     time.Duration // until another consumer joins each group; 0 for never
	Work     time.Duration // of an ordered consumer on what it is given at once; 0 for the default
	// Patience is how long the end of a run with the bug waits for consumers (5 s). What is still on its way after that
	// time counts as missing.
	Patience time.Duration
	// By is the check that must have found it: that something else went wrong is no proof.
	By string
	// Rule is what checker.Unaccounted must name, "" for other checks.
	Rule accounted.Rule
}

// Finding is how a report of the bug begins.
func (p Proof) Finding() string { return strings.TrimSuffix(p.By+": "+string(p.Rule), ": ") }

// Proofs are those of all bugs, one for each check that they prove, and for each state of Accounted-For.
func Proofs() []Proof { return append(checkProofs(), stateProofs()...) }

// stateProofs name the rule that must be broken too.
func stateProofs() []Proof {
	proof := func(bug, workload string, seconds int, rule accounted.Rule) Proof {
		return Proof{
			Bug:      bug,
			Workload: workload,
			Time:     time.Duration(seconds) * time.Second,
			Patience: 45 * time.Second,
			By:       checker.Unaccounted,
			Rule:     rule,
		}
	}
	return []Proof{
		proof("short-lag", checker.States, 3, accounted.WrongLag),
		proof("hide-in-flight", checker.States, 3, accounted.WrongFlight),
		proof("drop-expired", checker.Storm, 120, accounted.Vanished),
		proof("forget-ack", checker.Pop, 10, accounted.CameAgain),
		proof("filter-too-much", checker.States, 3, accounted.Vanished),
		proof("bury-consumed", checker.States, 3, accounted.NeverFailed),
		proof("skip-more", checker.States, 3, accounted.WrongSkip),
		proof("hide-loss", checker.Retention, 40, accounted.WrongLost),
		proof("start-at-end", checker.States, 3, accounted.Vanished),
		proof("lose-commit", checker.Transaction, 6, accounted.Vanished),
		proof("give-up-silently", checker.States, 3, accounted.LeftOpen),
		proof("no-first-offsets", checker.Reshare, 6, accounted.Vanished),
		proof("ack-elsewhere", checker.Spread, 5, accounted.CameAgain),
	}
}

func checkProofs() []Proof {
	return []Proof{
		{
			Bug:      "skip-raft-sync",
			Workload: checker.Queue,
			Nemesis:  "power-all",
			Time:     15 * time.Second,
			By:       "acknowledged but lost",
		},
		{Bug: "store-twice", Workload: checker.Queue, Time: 5 * time.Second, By: "duplicates"},
		{Bug: "refuse-stored", Workload: checker.Queue, Time: 5 * time.Second, By: "refused but stored"},
		{Bug: "change-body", Workload: checker.Queue, Time: 5 * time.Second, By: "bytes differ"},
		{
			Bug:      "lose-queue-offset",
			Workload: checker.Queue,
			Nemesis:  "wipe",
			Time:     20 * time.Second,
			Rate:     100,
			Body:     64 << 10,
			// Snapshots early, and a Raft log that does not hold everything: wiped nodes need a snapshot.
			Flags: []string{"--raft-snapshot-bytes", "1MiB", "--raft-trailing-bytes", "64KiB"},
			By:    "two values at one offset",
		},
		{Bug: "wrong-byte", Workload: checker.Queue, Time: 5 * time.Second, Nodes: []string{"n2"}, By: "logs differ"},
		{Bug: "swap-batch", Workload: checker.Batch, Time: 5 * time.Second, By: "out of order"},
		{Bug: "half-batch", Workload: checker.Batch, Time: 5 * time.Second, By: "half a batch"},
		{Bug: "early-delay", Workload: checker.Delay, Time: 6 * time.Second, By: "delay not kept"},
		{Bug: "ignore-key", Workload: checker.Dedup, Nemesis: "kill", Time: 12 * time.Second, By: "stored twice"},
		{Bug: "ignore-recall", Workload: checker.Timer, Time: 6 * time.Second, By: "recall not kept"},
		{Bug: "half-visible", Workload: checker.Transaction, Time: 6 * time.Second, By: "transaction not kept"},
		{Bug: "offset-back", Workload: checker.Offsets, Time: 5 * time.Second, By: "offsets not linearizable"},
		{Bug: "early-trim", Workload: checker.Retention, Time: 40 * time.Second, Rate: 1500, By: "expired too early"},
		{
			Bug:      "two-owners",
			Workload: checker.Ordered,
			Time:     15 * time.Second,
			Rate:     40,
			Late:     4 * time.Second,
			Work:     5 * time.Second,
			By:       "two owners of a queue",
		},
		{
			Bug:      "skip-pre-vote",
			Workload: checker.Queue,
			Nemesis:  "isolate",
			Time:     40 * time.Second,
			Leader:   0.01,
			By:       "leader deposed without cause",
		},
		{
			Bug:      "omit-dead-group",
			Workload: checker.Spread,
			Nemesis:  "home-down",
			Time:     20 * time.Second,
			Hold:     18 * time.Second, // until gossip has found the nodes dead
			Rate:     50,
			By:       "list of queues changed",
		},
		{
			Bug:      "reorder-repeats",
			Workload: checker.Pipeline,
			Nemesis:  "pause",
			Time:     8 * time.Second,
			Leader:   1,
			By:       "out of order",
		},
		{
			Bug:      "drop-repeated-pull",
			Workload: checker.Pipeline,
			Nemesis:  "pause",
			Time:     8 * time.Second,
			Leader:   1,
			By:       checker.PullUnanswered,
		},
		{Bug: "heartbeat-race", Workload: checker.Storm, Time: 2 * time.Minute, By: storm.ReplicasDiffer},
	}
}

// cell is the run without the bug: proofs with the same one need it once.
func (p Proof) cell() string {
	return fmt.Sprint(p.Workload, p.Nemesis, p.Time, p.Hold, p.Leader, p.Rate, p.Body, p.Flags, p.Late, p.Work)
}

// Proven is what became of a proof.
type Proven struct {
	Proof
	Found bool
	Got   []string      // checks that failed and errors, with an example each
	After time.Duration // from the start of the run that found it to its verdict
	Tries int
	// Control tells whether the same run was made without the bug, and Clean what was wrong with
	// it: nothing, as it should be.
	Control bool
	Clean   []string
}

// Prover proves that bugs are found.
type Prover struct {
	Binary string // without a bug
	Dir    string // for the runs' folders; what is to be looked at stays there
	Tries  int    // runs, each twice as long as the one before, until a bug counts as not found (2)
	Seed   uint64 // of the first run
	// Control is whether each cell is run without the bug too.
	Control bool
	Logf    func(format string, args ...any)

	mu    sync.Mutex
	clean map[string]func() ([]string, error) // by cell
}

// Prove plants a bug and runs until it is found, and runs the same cell without it. An error says
// that a run could not be made. Calls may overlap.
func (p *Prover) Prove(ctx context.Context, proof Proof) (Proven, error) {
	out := Proven{Proof: proof}
	dir, err := os.MkdirTemp("", "raftmq-bug-")
	if err != nil {
		return out, err
	}
	defer os.RemoveAll(dir)
	bin, err := bugs.Build(ctx, proof.Bug, dir)
	if err != nil {
		return out, err
	}
	tries := max(p.Tries, 1)
	for out.Tries < tries && !out.Found {
		began := time.Now()
		found, err := p.run(ctx, proof, bin, out.Tries)
		if err != nil {
			return out, err
		}
		out.Tries++
		out.After, out.Got = time.Since(began), found
		out.Found = slices.ContainsFunc(found, proof.expects)
	}
	if !p.Control {
		return out, nil
	}
	p.mu.Lock()
	if p.clean == nil {
		p.clean = map[string]func() ([]string, error){}
	}
	clean := p.clean[proof.cell()]
	if clean == nil {
		clean = sync.OnceValues(func() ([]string, error) { return p.run(ctx, proof, "", 0) })
		p.clean[proof.cell()] = clean
	}
	p.mu.Unlock()
	out.Clean, err = clean()
	out.Control = err == nil
	return out, err
}

// Seen is what was found, what the bug was to be found by first.
func (p *Proven) Seen() []string {
	seen := slices.Clone(p.Got)
	slices.SortStableFunc(seen, func(a, b string) int { return cmp.Compare(rank(p.expects(a)), rank(p.expects(b))) })
	return seen
}

func rank(expected bool) int {
	if expected {
		return 0
	}
	return 1
}

// expects tells whether what a run found is what the bug is to be found by.
func (p Proof) expects(found string) bool { return strings.HasPrefix(found, p.Finding()+": ") }

// run makes one run, with a server that has the bug or "" for none, and returns what is wrong with it.
func (p *Prover) run(ctx context.Context, proof Proof, bug string, try int) (found []string, err error) {
	name := proof.Bug
	if bug == "" {
		name = "clean-" + name
	}
	dir := filepath.Join(p.Dir, fmt.Sprintf("%s-%d", name, try))
	if proof.Workload == checker.Storm {
		found, err = p.runStorm(ctx, proof, bug, try, dir)
	} else {
		found, err = p.runCell(ctx, proof, bug, try, dir)
	}
	// What was to be found and was, and what was to be clean and is, is of no further use.
	if err == nil && (bug == "" && len(found) == 0 || bug != "" && slices.ContainsFunc(found, proof.expects)) {
		err = os.RemoveAll(dir)
	}
	return found, err
}

// runStorm makes a storm with the default settings, as CI does.
func (p *Prover) runStorm(ctx context.Context, proof Proof, bug string, try int, dir string) ([]string, error) {
	report, err := storm.Run(ctx, storm.Config{
		Binary: cmp.Or(bug, p.Binary),
		Dir:    dir,
		Seed:   p.Seed + uint64(try),
		Time:   proof.Time << try,
		Flags:  proof.Flags,
		Logf:   p.Logf,
	})
	if err != nil {
		return nil, err
	}
	var found []string
	for _, v := range report.Violations {
		found = append(found, v.Error())
	}
	return found, nil
}

// runCell runs a workload under a nemesis.
func (p *Prover) runCell(
	ctx context.Context, proof Proof, bug string, try int, dir string,
) (found []string, err error) {
	cfg := Config{
		Time:        proof.Time << try,
		Seed:        p.Seed + uint64(try),
		Nemesis:     proof.Nemesis,
		Binary:      p.Binary,
		BugBinary:   bug,
		BugNodes:    proof.Nodes,
		LeaderShare: proof.Leader,
		Keep:        true,
		Dir:         dir,
		Flags:       append(DefaultFlags(), proof.Flags...),
		Hold:        [2]time.Duration{cmp.Or(proof.Hold, 2*time.Second), cmp.Or(proof.Hold, 3*time.Second)},
		Quiet:       [2]time.Duration{time.Second, 2 * time.Second},
		Logf:        p.Logf,
		// Raw clients look for a leader at once: that is what makes these runs short.
		Workload: workload.Config{
			Kind:     proof.Workload,
			Client:   workload.Raw,
			Rate:     cmp.Or(proof.Rate, 400),
			BodySize: proof.Body,
			Late:     proof.Late,
			Work:     proof.Work,
			Grace:    10 * time.Second,
		},
	}
	if strings.HasPrefix(proof.Nemesis, "power") { // it is over at once, and there is to be something to lose
		cfg.Hold, cfg.Quiet = [2]time.Duration{200 * time.Millisecond,
			500 * time.Millisecond}, [2]time.Duration{3 * time.Second, 5 * time.Second}
	}
	if bug != "" { // what was lost is not waited for; a run that is to be clean has all the time
		cfg.Patience = cmp.Or(proof.Patience, 5*time.Second)
		cfg.Recovery, cfg.Workload.Grace = 10*time.Second, 2*time.Second
	}
	if proof.Nemesis != "" {
		if cfg.Faults, err = nemesis.Parse(proof.Nemesis); err != nil {
			return nil, err
		}
	}
	report, err := Run(ctx, cfg)
	if report == nil || ctx.Err() != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	for _, r := range report.Results {
		if !r.Valid {
			expected := slices.IndexFunc(r.Problems, func(s string) bool { return proof.expects(r.Name + ": " + s) })
			found = append(found, r.Name+": "+r.Problems[max(expected, 0)])
		}
	}
	for _, e := range report.Errors {
		found = append(found, e.Error())
	}
	if len(found) == 0 && err != nil {
		found = append(found, err.Error())
	}
	return found, nil
}
