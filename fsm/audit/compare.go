package audit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"raftmq/fsm/command"
)

const (
	compareTimeout = 30 * time.Second
	// compareMost is how much of the log's end is compared the first time, and at most.
	compareMost = 4 << 30
	// compareGrain is how closely a difference is narrowed down.
	compareGrain = 64 << 10
)

// State is what a replica held at a mark. Equal replicas have the same in all fields but LogMin and LogApplied.
type State struct {
	Index      uint64 // of the mark's Raft entry
	LogMin     int64  // first log offset that the replica holds
	LogApplied int64  // from here on the checksums are those of the bytes as they were applied
	LogEnd     int64
	Tables     string // checksum
	Queues     string // checksum of the queues' next offsets
}

// replicaState is one member's state at a mark, or why it is not known.
type replicaState struct {
	node  string
	voter bool
	State
	sum uint32 // of log bytes [from, end)
	err error
}

// key is equal for equal replicas.
func (r *replicaState) key() string {
	return fmt.Sprintf("%d %s %s %d %08x", r.Index, r.Tables, r.Queues, r.LogEnd, r.sum)
}

// errSilent: a member is not asked, since it does not answer or is far behind.
var errSilent = errors.New("it does not answer, or is far behind")

// compareOnce compares all members but the silent ones, from log offset compared on (-1: only the
// newest part), and has those repaired that a majority contradicts.
func (a *Auditor) compareOnce(
	ctx context.Context, members []Member, silent map[string]bool, compared int64,
) (verdict, error) {
	asking, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	mark := rand.Text()
	if err := a.cfg.Commit(asking, command.Mark{ID: mark}); err != nil {
		return verdict{}, fmt.Errorf("put a mark into the log: %w", err)
	}
	all := make([]replicaState, len(members))
	for i, m := range members {
		all[i].node, all[i].voter = m.ID, m.Voter
		if silent[m.ID] {
			all[i].err = errSilent
		}
	}
	from, end := a.ask(asking, all, mark, compared)
	if now, err := a.cfg.Members(); err != nil || !slices.Equal(now, members) {
		return verdict{}, errors.Join(errors.New("the members changed during the comparison"), err)
	}
	v := judge(asking, all, from, a.logSum)
	v.logEnd = end
	known := a.Differing() == len(v.differ)
	strikes := a.note(v.result, v.differ)
	if len(v.differ) > 0 && (v.majority || !known) {
		a.logger.Error("replicas differ", "index", v.result.Index, "nodes", v.differ, "difference", v.result.Alarm)
	}
	if v.majority {
		a.repair(asking, &v, strikes)
	}
	return v, nil
}

// ask asks all members what they held at a mark, and for the checksum of log bytes [from, end).
func (a *Auditor) ask(ctx context.Context, all []replicaState, mark string, compared int64) (from, end int64) {
	each := func(f func(r *replicaState)) {
		var wg sync.WaitGroup
		for i := range all {
			if all[i].err == nil {
				wg.Go(func() { f(&all[i]) })
			}
		}
		wg.Wait()
	}
	each(func(r *replicaState) { r.State, r.err = a.cfg.Replicas.State(ctx, r.node, mark) })
	var low int64
	for i := range all {
		if r := &all[i]; r.err == nil {
			low, end = max(low, r.LogMin, r.LogApplied), max(end, r.LogEnd)
		}
	}
	from = max(low, compared, end-compareMost)
	each(func(r *replicaState) { r.sum, r.err = a.logSum(ctx, r.node, from, min(end, r.LogEnd)) })
	for i := range all {
		if r := &all[i]; r.err != nil {
			a.logger.Debug("could not query a replica's state", "node", r.node, "error", r.err)
		}
	}
	return from, end
}

// logSum is Replicas.LogSum of a range that may be empty.
func (a *Auditor) logSum(ctx context.Context, nodeID string, from, to int64) (uint32, error) {
	if from >= to {
		return 0, nil
	}
	return a.cfg.Replicas.LogSum(ctx, nodeID, from, to)
}

// verdict is what a comparison has found.
type verdict struct {
	result   Result
	differ   []string            // nodes, sorted
	ranges   map[string][2]int64 // where the log differs, of those that differ in nothing else
	believed []*replicaState     // the largest group
	majority bool                // more than half of the voters are in it
	logEnd   int64
}

// allEqual reports that every member was asked and none differs.
func (v *verdict) allEqual() bool { return len(v.differ) == 0 && len(v.result.Unasked) == 0 }

// sumOf asks a node for the checksum of log bytes [from, to) as they were applied.
type sumOf func(ctx context.Context, nodeID string, from, to int64) (uint32, error)

// judge finds the nodes that differ, from the answers of all nodes. from is where the compared log
// bytes begin.
func judge(ctx context.Context, all []replicaState, from int64, sum sumOf) verdict {
	voters := 0
	for i := range all {
		if all[i].voter {
			voters++
		}
	}
	v := verdict{result: Result{At: time.Now()}, ranges: map[string][2]int64{}}
	result := &v.result
	groups := map[string][]*replicaState{}
	for i := range all {
		h := &all[i]
		if h.err != nil {
			result.Unasked = append(result.Unasked, h.node)
			continue
		}
		groups[h.key()] = append(groups[h.key()], h)
	}
	v.believed, v.majority = largest(groups, voters)
	for _, h := range v.believed {
		result.Equal++
		result.Index = h.Index
	}
	if len(groups) <= 1 {
		return v
	}
	var others []*replicaState
	for _, g := range groups {
		if !slices.Contains(g, v.believed[0]) {
			others = append(others, g...)
		}
	}
	sort.Slice(others, func(i, j int) bool { return others[i].node < others[j].node })
	var words []string
	for _, h := range others {
		v.differ = append(v.differ, h.node)
		text, at := difference(ctx, v.believed[0], h, from, sum)
		words = append(words, text)
		if good := v.believed[0]; at[1] > at[0] && h.LogEnd == good.LogEnd && h.Queues == good.Queues &&
			h.Tables == good.Tables {
			v.ranges[h.node] = at
		}
	}
	result.Alarm = strings.Join(words, "; ")
	result.Alarm += "; " + v.advice()
	return v
}

// advice says what happens next, or what an operator can do.
func (v *verdict) advice() string {
	const unchanged = "no majority agrees, so no data is changed: "
	switch {
	case v.majority:
		return nodeNames(v.believed) + " agree, the others will be restored from them"
	case len(v.result.Unasked) > 0:
		return unchanged + "start " + strings.Join(v.result.Unasked, " and ") + ", then the majority decides"
	}
	return unchanged + "stop the writers, compare the folders (raftmq store compare) and make the node whose data " +
		"you keep the leader (raftmq cluster transfer); then, one node at a time, move the data folder of another " +
		"node aside and start that node again, until a majority agrees"
}

// largest is the group with most voters; majority: more than half of all.
func largest(groups map[string][]*replicaState, voters int) (most []*replicaState, majority bool) {
	best := -1
	for _, key := range sortedKeys(groups) {
		votes := 0
		for _, h := range groups[key] {
			if h.voter {
				votes++
			}
		}
		if votes > best {
			best, most = votes, groups[key]
		}
	}
	return most, best > voters/2
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	return keys
}

func nodeNames(list []*replicaState) string {
	var names []string
	for _, h := range list {
		names = append(names, h.node)
	}
	sort.Strings(names)
	return strings.Join(names, " and ")
}

// difference describes in what h differs from good, and where in the log, as exactly as the two
// nodes' answers allow.
func difference(ctx context.Context, good, h *replicaState, from int64, sum sumOf) (text string, at [2]int64) {
	a, b := &good.State, &h.State
	var parts []string
	if a.Tables != b.Tables {
		parts = append(parts, "the tables")
	}
	if a.Queues != b.Queues {
		parts = append(parts, "the queues' next offsets")
	}
	if a.LogEnd != b.LogEnd {
		parts = append(parts, fmt.Sprintf("the log's end (%d, not %d)", b.LogEnd, a.LogEnd))
	}
	end := min(a.LogEnd, b.LogEnd)
	if low, high, err := narrow(ctx, good.node, h.node, from, end, sum); err != nil {
		parts = append(parts, fmt.Sprintf("perhaps log bytes in %d to %d (%v)", from, end, err))
	} else if low < high {
		parts = append(parts, fmt.Sprintf("log bytes in %d to %d", low, high))
		at = [2]int64{low, high}
	}
	return fmt.Sprintf("%s differs from %s in %s", h.node, good.node, strings.Join(parts, ", ")), at
}

// narrow finds the first stretch of [from, to) in which the logs of two nodes differ; low == high when they do not.
func narrow(ctx context.Context, a, b string, from, to int64, sum sumOf) (low, high int64, err error) {
	same := func(from, to int64) (bool, error) {
		x, err := sum(ctx, a, from, to)
		if err != nil {
			return false, err
		}
		y, err := sum(ctx, b, from, to)
		return x == y, err
	}
	equal, err := same(from, to)
	if err != nil || equal {
		return from, from, err
	}
	for to-from > compareGrain {
		mid := from + (to-from)/2
		equal, err := same(from, mid)
		if err != nil {
			return from, to, nil //nolint:nilerr // so close it is known
		}
		if equal {
			from = mid
		} else {
			to = mid
		}
	}
	return from, to, nil
}

// repair acts on members that a majority contradicts. One that differs in log bytes alone first
// compares them with its peers', since they may have decayed unnoticed. One that still differs, or
// differs in anything else, has applied something else and must join again. This node comes last,
// since it stops then.
func (a *Auditor) repair(ctx context.Context, v *verdict, strikes map[string]int) {
	order := slices.DeleteFunc(slices.Clone(v.differ), func(id string) bool { return id == a.cfg.NodeID })
	if len(order) < len(v.differ) {
		order = append(order, a.cfg.NodeID)
	}
	for _, id := range order {
		var err error
		if at, inLog := v.ranges[id]; inLog && strikes[id] == 1 {
			err = a.cfg.Replicas.Repair(ctx, id, at[0], at[1], v.result.Alarm)
		} else {
			err = a.cfg.Replicas.Rejoin(ctx, id, v.result.Alarm)
		}
		if err != nil {
			a.logger.Error("a node that differs refused the request to repair itself", "node", id, "error", err)
		}
	}
}
