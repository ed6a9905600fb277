package storm

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Violation is a broken promise.
type Violation struct {
	Check  string // one of Checks
	Detail string
	Round  int    // in or after which it was found
	Dir    string // has the cluster's history, logs and data
}

func (v *Violation) Error() string { return v.Check + ": " + v.Detail }

// violations are those that one check has found together, at least one.
type violations []*Violation

func (v violations) Error() string { return v[0].Error() }

// FaultCount says how often one kind of fault was made.
type FaultCount struct {
	AtLeader   int
	NewTerm    int // of those at the leader: after which a leader of a later term took writes
	AtFollower int // as the second fault of a round
}

// FeatureCount says how much the clusters have used POP, tiered storage and lite topics.
type FeatureCount struct {
	Clusters       int // that have used all three features
	Popped         int // deliveries to the two consumer groups of the rounds
	TieredSegments int // that the last check of each cluster has found in the bucket
	LiteMessages   int // that have reached their listeners
	LiteLost       int // that have moved to the bucket unread
}

// add takes in the counts of one cluster.
func (f *FeatureCount) add(o FeatureCount) {
	if min(o.Popped, o.TieredSegments, o.LiteMessages) > 0 {
		f.Clusters++
	}
	f.Popped += o.Popped
	f.TieredSegments += o.TieredSegments
	f.LiteMessages += o.LiteMessages
	f.LiteLost += o.LiteLost
}

func (f *FeatureCount) rows(allClusters int) [][]string {
	if *f == (FeatureCount{}) {
		return nil
	}
	return [][]string{
		{"clusters with POP, lite topics and tiered storage", fmt.Sprintf("%d of %d", f.Clusters, allClusters)},
		{"popped messages, with redeliveries", fmt.Sprint(f.Popped)},
		{"offloaded segments", fmt.Sprint(f.TieredSegments)},
		{"lite messages at the listeners", fmt.Sprint(f.LiteMessages)},
		{"lite messages that were reported as lost", fmt.Sprint(f.LiteLost)},
	}
}

// Report is what came out of a storm.
type Report struct {
	Seed    uint64
	Timeout time.Duration // Raft's
	Tmpfs   bool
	Took    time.Duration
	// Overloaded is the part of Took in which processes waited for a processor for half a Raft timeout.
	Overloaded time.Duration
	LeftOut    []string // faults that the machine cannot make, with what they need

	Clusters map[int]int // by their number of nodes
	Faults   map[string]FaultCount
	// LeaderChanges counts how often another node than before was seen to take writes.
	LeaderChanges int
	// Snapshots counts the new ones of all nodes. SnapshotsInstalled of them came from a leader, with log bytes.
	Snapshots, SnapshotsInstalled int
	Acknowledged                  int // messages
	Checks                        int
	HomeFaults                    int // of the home group's leader
	Features                      FeatureCount
	Guests                        map[string]int // further acknowledged messages, by the workload that sent them
	// LongestStall is the longest time without an acknowledgement, overloaded seconds included.
	LongestStall         time.Duration
	RaftBytes, RaftBound int64 // the most that a check has found in a node's raft/, and what is allowed
	Violations           []Violation
}

func (r *Report) count(fault string, newTerm bool) {
	c := r.Faults[fault]
	c.AtLeader++
	if newTerm {
		c.NewTerm++
	}
	r.Faults[fault] = c
}

func (r *Report) countAtFollower(fault string) {
	c := r.Faults[fault]
	c.AtFollower++
	r.Faults[fault] = c
}

func (c FaultCount) plus(o FaultCount) FaultCount {
	return FaultCount{c.AtLeader + o.AtLeader, c.NewTerm + o.NewTerm, c.AtFollower + o.AtFollower}
}

// add takes in the report of one cluster.
func (r *Report) add(o *Report) {
	if r.Faults == nil {
		r.Faults, r.Clusters, r.Guests = map[string]FaultCount{}, map[int]int{}, map[string]int{}
	}
	for name, c := range o.Faults {
		r.Faults[name] = r.Faults[name].plus(c)
	}
	for size, count := range o.Clusters {
		r.Clusters[size] += count
	}
	for name, count := range o.Guests {
		r.Guests[name] += count
	}
	r.Features.add(o.Features)
	r.HomeFaults += o.HomeFaults
	r.LeaderChanges += o.LeaderChanges
	r.Snapshots += o.Snapshots
	r.SnapshotsInstalled += o.SnapshotsInstalled
	r.Acknowledged += o.Acknowledged
	r.Checks += o.Checks
	r.LongestStall = max(r.LongestStall, o.LongestStall)
	r.RaftBytes, r.RaftBound = max(r.RaftBytes, o.RaftBytes), max(r.RaftBound, o.RaftBound)
	r.Violations = append(r.Violations, o.Violations...)
}

// tables are the faults and the totals, each with its heading as the first row.
func (r *Report) tables() [][][]string {
	row := func(name string, c FaultCount) []string {
		return []string{name, fmt.Sprint(c.AtLeader), fmt.Sprint(c.NewTerm), fmt.Sprint(c.AtFollower)}
	}
	faults := [][]string{{"fault", "at the leader", "of these, with an election", "at a follower"}}
	var all FaultCount
	for _, name := range FaultNames() {
		faults, all = append(faults, row(name, r.Faults[name])), all.plus(r.Faults[name])
	}
	var clusters []string
	var allClusters int
	for _, size := range slices.Sorted(maps.Keys(r.Clusters)) {
		allClusters += r.Clusters[size]
		clusters = append(clusters, fmt.Sprintf("%d of %d nodes", r.Clusters[size], size))
	}
	data := "on disk"
	if r.Tmpfs {
		data = "on tmpfs"
	}
	totals := [][]string{
		{"total", "value"},
		{"seed", fmt.Sprint(r.Seed)},
		{"time", fmt.Sprintf("%v, of which the machine was overloaded for %v", r.Took.Round(time.Second),
			r.Overloaded.Round(time.Second))},
		{"clusters", fmt.Sprintf("%s; Raft timeout %v; data %s", strings.Join(clusters, ", "), r.Timeout, data)},
		{"leader changes", fmt.Sprint(r.LeaderChanges)},
		{"snapshots", fmt.Sprintf("%d, of which %d came from a leader", r.Snapshots, r.SnapshotsInstalled)},
		{"acknowledged messages", fmt.Sprint(r.Acknowledged)},
		{"checks of all replicas", fmt.Sprint(r.Checks)},
		{"longest stall of writes", fmt.Sprintf("%.1fs (allowed: %v)", r.LongestStall.Seconds(), MaxStall)},
		{"Raft's files of one node", fmt.Sprintf("at most %d MiB (allowed: %d MiB)", r.RaftBytes/mib, r.RaftBound/mib)},
	}
	for _, name := range slices.Sorted(maps.Keys(r.Guests)) {
		totals = append(totals, []string{"messages of the workload " + name, fmt.Sprint(r.Guests[name])})
	}
	totals = append(totals, r.Features.rows(allClusters)...)
	if r.HomeFaults > 0 {
		totals = append(totals, []string{"faults of the home group's leader", fmt.Sprint(r.HomeFaults)})
	}
	totals = append(totals, []string{"violations", fmt.Sprint(len(r.Violations))})
	return [][][]string{append(faults, row("all", all)), totals}
}

// Print writes the report for a terminal.
func (r *Report) Print(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, table := range r.tables() {
		fmt.Fprintln(t)
		for _, row := range table {
			fmt.Fprintln(t, strings.Join(row, "\t"))
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	var b strings.Builder
	for _, s := range r.LeftOut {
		fmt.Fprintf(&b, "NOT RUN: %s\n", s)
	}
	for _, v := range r.Violations {
		fmt.Fprintf(&b, "FAILED in round %d of %s\n  %s\n", v.Round, v.Dir, v.Error())
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// Markdown returns the report's tables in Markdown.
func (r *Report) Markdown() string {
	var b strings.Builder
	for i, table := range r.tables() {
		for k, row := range table {
			fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
			if k == 0 {
				fmt.Fprintf(&b, "|---|%s\n", strings.Repeat([]string{"---:|", "---|"}[i], len(row)-1))
			}
		}
		b.WriteString("\n")
	}
	for _, s := range r.LeftOut {
		fmt.Fprintf(&b, "- Not run: %s.\n", s)
	}
	for _, v := range r.Violations {
		line, _, _ := strings.Cut(v.Error(), "\n")
		fmt.Fprintf(&b, "- **Violation**: %s\n", line)
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}
