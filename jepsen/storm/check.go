package storm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
)

// The storm's own checks. Those of the history are checker.Checks(checker.Storm).
const (
	ReplicasDiffer = "replicas differ"
	DataPutAside   = "data put aside"
	UnexpectedExit = "unexpected exit"
	WritesStall    = "writes stall"
	NoRecovery     = "no recovery"
	RaftFilesGrow  = "Raft's files grow"
	BackupDamaged  = "backup damaged"
	LiteLoss       = "lite message lost"
	LiteDisorder   = "lite topic out of order"
)

// Checks are the names of all checks of a storm.
func Checks() []string {
	return append([]string{ReplicasDiffer, DataPutAside, UnexpectedExit, WritesStall, NoRecovery, RaftFilesGrow,
		BackupDamaged, LiteLoss, LiteDisorder}, checker.Checks(checker.Storm)...)
}

// Lines of a node's log.
const (
	differsLine  = "differs from the majority" // the node then heals itself, and no other check would notice
	alarmLine    = "replicas differ:"          // of a leader, also where no version has a majority
	snapshotLine = "fetched all log bytes"
)

// nextTopic creates the topic of the next rounds and starts the load on it.
func (t *trial) nextTopic(ctx context.Context) error {
	topic := fmt.Sprint("storm-", len(t.load.topics)+1)
	attributes := []string{workload.DedupWindow}
	if t.cfg.Features && len(t.load.topics)%2 == 1 { // each message has the level of the queue that it is sent to
		attributes = append(attributes, "+message.type=PRIORITY")
	}
	// A busy machine has elections of its own, which a request may meet.
	err := t.persist(ctx, "topic "+topic, func(ctx context.Context) error {
		return workload.CreateTopic(ctx, t.cluster.ClientAddrs(), topic, queues, attributes...)
	})
	if err != nil {
		return err
	}
	t.load.begin(topic)
	if t.cfg.Features {
		if err := t.startLite(ctx); err != nil {
			return err
		}
		if err := t.useFeatures(ctx); err != nil {
			return err
		}
	}
	return t.awaitWrite(ctx)
}

// check lets the cluster settle and checks the topic of the last rounds, or with all set every topic.
func (t *trial) check(ctx context.Context, all bool) error {
	if !t.settled {
		if err := t.settle(ctx); err != nil {
			return err
		}
	}
	if err := t.settleHome(ctx); err != nil {
		return err
	}
	if t.guest != nil {
		if err := t.restGuest(ctx); err != nil {
			return err
		}
	}
	if t.lite != nil {
		if err := t.finishLite(ctx); err != nil {
			return err
		}
	}
	t.load.rest()
	if found := t.inspectNodes(); len(found) > 0 {
		return found
	}
	if err := t.awaitTimers(ctx); err != nil {
		return err
	}
	if err := t.finishGroups(ctx); err != nil {
		return err
	}
	if t.guest != nil {
		if err := t.finishGuest(ctx); err != nil {
			return err
		}
	}
	if t.cfg.Features {
		if err := t.checkBackup(ctx); err != nil {
			return err
		}
	}
	for _, nodes := range [][]*node{t.nodes, t.home} {
		if err := t.compareLogs(ctx, nodes); err != nil {
			return err
		}
	}
	if t.cfg.Features {
		t.countFeatures()
	}
	topics := t.load.topics
	if !all {
		topics = topics[len(topics)-1:]
	}
	if err := t.checkHistory(ctx, topics); err != nil {
		return err
	}
	t.report.Checks++
	return t.checkRaftFiles(ctx)
}

// awaitTimers waits until the leader has delivered all timer messages.
func (t *trial) awaitTimers(ctx context.Context) error {
	return t.during(ctx, "the delivery of all timer messages", func(ctx context.Context) error {
		for i := 0; ctx.Err() == nil; i++ {
			n := t.nodes[i%len(t.nodes)]
			var page api.TimerPage
			try, cancel := context.WithTimeout(ctx, requestTimeout)
			err := n.Admin(try, api.ListTimers.Code, api.TimersRequest{Limit: 1}, &page)
			if cancel(); err == nil && len(page.Messages) == 0 {
				break
			}
			time.Sleep(lookEvery)
		}
		return nil
	})
}

// finishGroups lets the groups that pop consume all that they have left of the last topic.
func (t *trial) finishGroups(ctx context.Context) error {
	books := workload.Books{Cluster: t.cluster, Rec: t.load.rec, Topic: t.load.topic()}
	return t.during(ctx, "the groups that pop", func(ctx context.Context) error {
		// The check of the history says what is missing after that time.
		ctx, cancel := context.WithTimeout(ctx, patience*2/3)
		defer cancel()
		orderly := make(chan error, 1)
		go func() { orderly <- books.FinishPopping(ctx, popGroup(books.Topic, true), true) }()
		return errors.Join(books.FinishPopping(ctx, popGroup(books.Topic, false), false), <-orderly)
	})
}

// compareLogs waits until the nodes of a broker group have applied the same entries, and compares their commit logs.
func (t *trial) compareLogs(ctx context.Context, nodes []*node) error {
	if len(nodes) == 0 {
		return nil
	}
	// A status is not taken in one moment, so ends that differ count only if they stay so.
	const lasting = 3 * time.Second
	since, sameEntries := time.Now(), time.Now()
	var end int64
	var differ bool
	err := t.await(ctx, "all nodes to apply the same entries", func() bool {
		first := nodes[0].status()
		end, differ = first.LogMax, false
		for _, n := range nodes {
			st, fresh := n.statusSince(since)
			if !fresh || st.AppliedIndex != first.AppliedIndex || st.DispatchedTo < st.LogMax {
				sameEntries = time.Now()
				return false
			}
			differ = differ || st.LogMax != end
		}
		if differ && time.Since(sameEntries) < lasting {
			since = time.Now().Add(-time.Second)
			return false
		}
		return true
	})
	if err != nil {
		return err
	}
	if differ {
		detail := "the same entries gave logs of different lengths; " + t.describe()
		return &Violation{Check: ReplicasDiffer, Detail: detail}
	}
	return t.compareChecksums(ctx, nodes, end)
}

// compareChecksums asks again if a segment has moved to the bucket between the responses of two nodes.
func (t *trial) compareChecksums(ctx context.Context, nodes []*node, end int64) error {
	sums, starts := make([]string, len(nodes)), make([]int64, len(nodes))
	ask := func(ctx context.Context, n *node) {
		for i := slices.Index(nodes, n); ctx.Err() == nil; time.Sleep(lookAtLeastEvery) {
			if st, err := n.Checksum(ctx, max(end, n.status().LogMin)); err == nil {
				sums[i], starts[i] = fmt.Sprintf("%s from %d", st.LogChecksum, st.LogMin), st.LogMin
				return
			}
		}
	}
	for began := time.Now(); ; time.Sleep(lookAtLeastEvery) {
		err := t.atEachNode(ctx, nodes, "checksums", ask)
		if err != nil || slices.Min(sums) == slices.Max(sums) {
			return err
		}
		if slices.Min(starts) == slices.Max(starts) || time.Since(began) > patience {
			detail := fmt.Sprintf("checksums of the logs up to %d: %q", end, sums)
			return &Violation{Check: ReplicasDiffer, Detail: detail}
		}
	}
}

// atEachNode does some work for some nodes at the same time.
func (t *trial) atEachNode(ctx context.Context, nodes []*node, what string, work func(context.Context, *node)) error {
	return t.during(ctx, what, func(ctx context.Context) error {
		var wg sync.WaitGroup
		for _, n := range nodes {
			wg.Go(func() { work(ctx, n) })
		}
		wg.Wait()
		return nil
	})
}

// checkHistory reads the messages and consumer offsets of some topics from every node, and judges all that clients
// have seen of these topics.
func (t *trial) checkHistory(ctx context.Context, topics []string) error {
	err := t.atEachNode(ctx, t.nodes, "the messages and offsets of all nodes", func(ctx context.Context, n *node) {
		for _, topic := range topics {
			workload.DrainTopic(ctx, t.load.rec, n.Node, topic, queues)
			for queue := int32(0); queue < queues && ctx.Err() == nil; {
				answered := false
				t.load.call(ctx, n, func(ctx context.Context, c *workload.Caller) {
					answered = c.Fetch(ctx, t.load.rec, group, topic, queue)
				})
				if answered {
					queue++
				} else {
					time.Sleep(lookEvery)
				}
			}
		}
	})
	if err != nil {
		return err
	}
	return Judge(t.load.rec.Select(func(op *history.Op) bool {
		return op.Kind == history.Header || slices.Contains(topics, op.Topic)
	}), "")
}

// Judge returns the violations of a history, each with a prefix before its details.
func Judge(ops []history.Op, prefix string) error {
	run, err := checker.FromHistory(ops)
	if err != nil {
		return err
	}
	var found violations
	for _, r := range checker.All(run) {
		if !r.Valid {
			found = append(found, &Violation{Check: r.Name, Detail: prefix + r.Problems[0] + " (" + r.Summary + ")"})
		}
	}
	if len(found) > 0 {
		return found
	}
	return nil
}

// checkRaftFiles gives compaction, which runs once per second, some time to bring Raft's files below their bound.
func (t *trial) checkRaftFiles(ctx context.Context) error {
	for _, n := range t.nodes {
		var size, bound int64
		began := time.Now()
		err := t.await(ctx, "compaction", func() bool {
			size, bound = n.disk.raftBytes()
			t.report.RaftBytes, t.report.RaftBound = max(t.report.RaftBytes, size), bound
			return size <= bound || time.Since(began) > 5*time.Second
		})
		if err != nil {
			return err
		}
		if size > bound {
			return &Violation{Check: RaftFilesGrow,
				Detail: fmt.Sprintf("%s has %d MiB in raft/, allowed are %d MiB",
					n.ID, size/mib, bound/mib)}
		}
	}
	return nil
}

// inspectNodes looks for nodes that have ended or have healed themselves. No fault of a storm damages data, so a
// node that heals itself has met a bug.
func (t *trial) inspectNodes() (found violations) {
	for _, n := range t.allNodes() {
		lines := n.newLogLines()
		t.report.SnapshotsInstalled += bytes.Count(lines, []byte(snapshotLine))
		found = append(found, differs(n.ID, lines), n.putAside(), n.ended())
	}
	return slices.DeleteFunc(found, func(v *Violation) bool { return v == nil })
}

// CheckLog returns a violation if a node has ever logged that replicas differ.
func CheckLog(n *cluster.Node) error {
	lines, err := os.ReadFile(n.LogPath)
	if v := differs(n.ID, lines); v != nil {
		return v
	}
	return err
}

// newLogLines returns the whole lines that the node has logged since the last call.
func (n *node) newLogLines() []byte {
	f, err := os.Open(n.LogPath)
	if err != nil {
		return nil // the node was never started
	}
	defer f.Close()
	text, _ := io.ReadAll(io.NewSectionReader(f, n.logRead, 1<<40))
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	n.logRead += int64(len(text))
	return text
}

func differs(id string, lines []byte) *Violation {
	for line := range bytes.Lines(lines) {
		if bytes.Contains(line, []byte(differsLine)) || bytes.Contains(line, []byte(alarmLine)) {
			return &Violation{Check: ReplicasDiffer, Detail: fmt.Sprintf("%s logs: %s", id, bytes.TrimSpace(line))}
		}
	}
	return nil
}

func (n *node) putAside() *Violation {
	entries, _ := os.ReadDir(filepath.Join(n.disk.files(), "aside"))
	if len(entries) == 0 {
		return nil
	}
	return &Violation{Check: DataPutAside, Detail: fmt.Sprintf("%s has aside/%s", n.ID, entries[0].Name())}
}

func (n *node) ended() *Violation {
	if err := n.Crashed(); err != nil && !n.leaving {
		return &Violation{Check: UnexpectedExit, Detail: err.Error()}
	}
	return nil
}
