// Package audit compares the replicas of a group. It runs on the leader only, and knows other nodes
// by what they answer.
//
// Every second the leader compares each member's running sums with its own at the same entry
// (watch.go). That is cheap and decides nothing: it only says when to compare in full.
//
// For a full comparison the leader appends a mark to the Raft log and asks all members for their
// state at that entry: the tables, the queues' next offsets, and the log bytes since the last
// comparison, as they were applied. Bytes that decay later on a disk are found by the store's scrub;
// the audit finds nodes that have applied something else. A difference raises an alarm. If a majority
// of the voters agrees, a node that differs is asked to set its data aside and to join again as a new
// member. A node that differs in log bytes alone first compares them with its peers' and replaces
// damaged ones. Without such a majority nothing is changed.
//
// It also stores the checksum of each full segment in the replicated tables, once a majority of the
// voters has applied the same bytes: the scrub of every node compares its segments with them.
package audit

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// Replicas asks a member of the group, which may be this node.
type Replicas interface {
	// Progress is another member's at the last entry up to index that it has applied; zero if it has
	// not caught up. ErrNoProgress: the member answers, but is of a version that keeps none.
	Progress(ctx context.Context, nodeID string, index uint64) (fsm.Progress, error)
	// State is what a member held at a mark. It waits until the member has applied the mark.
	State(ctx context.Context, nodeID, mark string) (State, error)
	// LogSum is the checksum of log bytes [from, to) as a member applied them.
	LogSum(ctx context.Context, nodeID string, from, to int64) (uint32, error)
	// SegmentSum is the checksum of a full segment as a member applied it. If the member has to read
	// the segment for that, it does so at the pace of its scrub.
	SegmentSum(ctx context.Context, nodeID string, segment int64) (uint32, error)
	// Repair makes a member compare log bytes [from, to) with its peers' and replace damaged ones.
	Repair(ctx context.Context, nodeID string, from, to int64, reason string) error
	// Rejoin makes a member set its data aside and join again as a new one.
	Rejoin(ctx context.Context, nodeID, reason string) error
}

// ErrNoProgress is an error of Replicas.Progress.
var ErrNoProgress = errors.New("audit: the node keeps no running sums")

// Store is the leader's store.
type Store interface {
	LogRange() (min, max int64)
	SegmentSize() int64
}

// Member of the group's Raft configuration.
type Member struct {
	ID    string
	Voter bool
}

// Config of an Auditor. All fields are required, but for Interval and Logger.
type Config struct {
	NodeID   string
	Store    Store
	Tables   *metadata.Tables
	Replicas Replicas
	Members  func() ([]Member, error)
	Commit   command.Commit
	// Progress is this node's own (fsm.FSM.ProgressAt).
	Progress func(index uint64) (fsm.Progress, bool)

	Interval time.Duration // the longest time between two full comparisons; 0: nothing is compared
	Logger   hclog.Logger
}

// Auditor compares replicas while its node leads.
type Auditor struct {
	cfg    Config
	logger hclog.Logger

	mu sync.Mutex // guards the fields below
	// last is the last comparison of the present leadership.
	last    Result
	differ  []string       // nodes that differed when they were last compared
	strikes map[string]int // how often in a row a node has differed; kept when leadership changes
}

// Result of a comparison.
type Result struct {
	At    time.Time // zero before the first one
	Index uint64    // of the mark
	Equal int       // members that have the same state as the majority
	// Alarm names the nodes and the range that differ, "" when none do.
	Alarm string
	// Unasked are members that could not be asked.
	Unasked []string
}

// New returns an Auditor that does nothing before Run.
func New(cfg Config) *Auditor {
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	return &Auditor{cfg: cfg, logger: cfg.Logger}
}

// Run works until ctx ends with the leadership.
func (a *Auditor) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer a.forget()
	defer wg.Wait()
	wg.Go(func() { a.agreeOnSegments(ctx) })
	if a.cfg.Interval > 0 {
		wg.Go(func() { a.compareReplicas(ctx) })
	}
}

// forget drops the alarm: the next leader finds out whether it still holds.
func (a *Auditor) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last, a.differ = Result{}, nil
}

// Last is the result of the last comparison that this node made as leader.
func (a *Auditor) Last() Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

// Differing is the number of members that differed when they were last compared.
func (a *Auditor) Differing() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.differ)
}

// note stores a comparison. It returns how often in a row each member has differed now. An alarm
// stays while a member that differed cannot be asked, as while it sets its data aside.
func (a *Auditor) note(r Result, differ []string) map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	strikes := map[string]int{}
	for _, id := range differ {
		strikes[id] = a.strikes[id] + 1
	}
	if len(differ) == 0 {
		differ = slices.DeleteFunc(a.differ, func(id string) bool { return !slices.Contains(r.Unasked, id) })
		if len(differ) > 0 {
			r.Alarm = a.last.Alarm
		}
	}
	a.last, a.differ, a.strikes = r, slices.Clone(differ), strikes
	return strikes
}
