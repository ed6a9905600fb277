package storm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// MaxStall is the longest time that a cluster may go without acknowledging a message.
	MaxStall = 10 * time.Second
	// patience is how long anything else may take, such as a node's return.
	patience = 90 * time.Second
	// lookEvery is the time between two looks at a cluster. It grows to lookAtLeastEvery while a wait lasts.
	lookEvery        = 20 * time.Millisecond
	lookAtLeastEvery = 100 * time.Millisecond
)

// node is a process with its disk and with what it has last said of itself.
type node struct {
	*cluster.Node
	disk      *disk
	leaving   bool   // its process may end
	stalledIn int    // the start in which its disk last stalled
	logRead   int64  // bytes of its log that were searched
	snapshot  uint64 // its newest snapshot that was counted

	mu struct {
		sync.Mutex
		asking bool
		conn   *client.Client
		status api.NodeStatus
		asked  time.Time // when the request that brought status was made
	}
}

func (n *node) status() api.NodeStatus {
	st, _ := n.statusSince(time.Time{})
	return st
}

// statusSince returns the last status, and whether it was asked for after the given time.
func (n *node) statusSince(since time.Time) (api.NodeStatus, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.status, n.mu.asked.After(since)
}

// ask requests the node's status in the background, unless the last request still waits for its answer.
func (n *node) ask(ctx context.Context) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.asking || !n.Running() {
		return
	}
	n.mu.asking = true
	go func(conn *client.Client) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		asked := time.Now()
		var st api.NodeStatus
		var resp *remoting.Command
		var err error
		if conn == nil || conn.Err() != nil {
			conn, err = n.Dial(ctx)
		}
		if err == nil {
			resp, err = conn.Invoke(ctx, &remoting.Command{Code: api.GetStatus.Code})
		}
		ok := err == nil && resp.Code == remoting.ResponseSuccess && json.Unmarshal(resp.Body, &st) == nil
		n.mu.Lock()
		defer n.mu.Unlock()
		n.mu.asking, n.mu.conn = false, conn
		if ok {
			n.mu.status, n.mu.asked = st, asked
		}
	}(n.mu.conn)
}

func (n *node) hangUp() {
	n.mu.Lock()
	conn := n.mu.conn
	n.mu.Unlock()
	if conn != nil {
		_ = conn.Close()
	}
}

// await looks at the cluster until done reports true. Meanwhile it notes leaders, keeps one message on its way to the
// leader, and ends with a violation if a process ends or writes stall.
func (t *trial) await(ctx context.Context, what string, done func() bool) error {
	for began := time.Now(); ; {
		if err := t.look(); err != nil {
			return err
		}
		if done() {
			return nil
		}
		waited := time.Since(began)
		if waited > patience {
			detail := fmt.Sprintf("waited %v for %s; %s", patience, what, t.describe())
			return &Violation{Check: NoRecovery, Detail: detail}
		}
		for _, n := range t.allNodes() {
			n.ask(ctx)
		}
		if t.leader != nil {
			t.load.probe(ctx, t.leader, t.term)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(max(lookEvery, waited/10), lookAtLeastEvery)):
		}
	}
}

// look takes in what has happened since the last look.
func (t *trial) look() error {
	if t.timer != nil {
		done, err := t.timer()
		if err != nil {
			return err
		}
		if done {
			t.timer = nil
		}
	}
	for _, n := range t.nodes {
		if v := n.ended(); v != nil {
			return v
		}
		st := n.status()
		if st.SnapshotIndex > n.snapshot {
			n.snapshot = st.SnapshotIndex
			t.report.Snapshots++
		}
		if st.Ready && (st.Term > t.term || st.Term == t.term && n != t.leader) {
			t.load.rec.Add(history.Op{Kind: history.Leader, Outcome: history.OK, Node: n.ID, Term: st.Term})
			if st.Term == t.term {
				return &Violation{Check: "two leaders in a term", Detail: t.describe()}
			}
			if t.leader != nil && t.leader != n {
				t.report.LeaderChanges++
				t.changes.Add(1)
			}
			t.leader, t.term = n, st.Term
		}
	}
	for _, s := range t.load.stalls() {
		if length := s.to.Sub(s.from); length-t.overload.within(s.from, s.to) > MaxStall {
			detail := fmt.Sprintf("no message was acknowledged for %.1f s; %s", length.Seconds(), t.describe())
			return &Violation{Check: WritesStall, Detail: detail}
		}
	}
	return nil
}

// during awaits the end of work that blocks.
func (t *trial) during(ctx context.Context, what string, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { result <- work(ctx) }()
	err := t.await(ctx, what, func() bool { return len(result) > 0 })
	cancel()
	if werr := <-result; err == nil {
		return werr
	}
	return err
}

// persist repeats some work until it succeeds. If it never does, the violation has its last error.
func (t *trial) persist(ctx context.Context, what string, work func(context.Context) error) error {
	var last error
	err := t.during(ctx, what, func(ctx context.Context) error {
		for err := work(ctx); err != nil && ctx.Err() == nil; err = work(ctx) {
			last = err
			time.Sleep(lookAtLeastEvery)
		}
		return nil
	})
	if v := (*Violation)(nil); errors.As(err, &v) && last != nil {
		v.Detail += "; " + last.Error()
	}
	return err
}

// answers is the condition that a node answers a request that is made from now on.
func (t *trial) answers(n *node) func() bool {
	since := time.Now()
	return func() bool {
		_, fresh := n.statusSince(since)
		return fresh
	}
}

// awaitWrite waits until a message that is sent from now on is acknowledged.
func (t *trial) awaitWrite(ctx context.Context) error {
	return t.await(ctx, "an acknowledgement", t.load.nextAcknowledged())
}

// settle waits until all nodes are voters with a working disk, follow one leader, and have applied what it had
// applied when they were first seen to follow it.
func (t *trial) settle(ctx context.Context) error {
	since, applied := time.Now(), uint64(0)
	err := t.await(ctx, "all nodes to catch up", func() bool {
		if t.leader == nil {
			return false
		}
		lead, fresh := t.leader.statusSince(since)
		if !fresh || !lead.Ready || voters(&lead) != t.size {
			return false
		}
		if applied == 0 {
			applied = lead.AppliedIndex
		}
		for _, n := range t.nodes {
			st, fresh := n.statusSince(since)
			if !fresh || st.Term != lead.Term || st.LeaderID != lead.NodeID || st.AppliedIndex < applied ||
				!st.CaughtUp || voters(&st) != t.size || st.DiskProblem != "" || st.RunningFlags != "" {
				return false
			}
		}
		return true
	})
	t.settled = err == nil
	return err
}

func voters(st *api.NodeStatus) (count int) {
	for _, p := range st.Peers {
		if p.Suffrage == "voter" {
			count++
		}
	}
	return count
}

// describe puts what the nodes have last said into one line.
func (t *trial) describe() string {
	var parts []string
	for _, n := range t.allNodes() {
		st, fresh := n.statusSince(time.Now().Add(-time.Second))
		part := fmt.Sprintf("%s: %s of term %d, leader %q, %d voters, applied %d, log end %d %s %s", n.ID, st.Role,
			st.Term, st.LeaderID, voters(&st), st.AppliedIndex, st.LogMax, st.RunningFlags, st.Problem)
		if part = strings.Join(strings.Fields(part), " "); !fresh {
			part += " (silent since)"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}
