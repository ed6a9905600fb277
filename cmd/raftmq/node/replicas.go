package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/raftnode"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// markTimeout is how long a member may take to apply a mark.
const markTimeout = 10 * time.Second

// newAuditor returns what compares the group's replicas while this node leads.
func (n *node) newAuditor() *audit.Auditor {
	return audit.New(audit.Config{
		NodeID:   n.cfg.NodeID,
		Store:    n.store,
		Tables:   n.tables,
		Replicas: replicas{n},
		Members: func() ([]audit.Member, error) {
			servers, err := n.raft.Servers()
			members := make([]audit.Member, len(servers))
			for i, s := range servers {
				members[i] = audit.Member{ID: s.ID, Voter: s.Voter}
			}
			return members, err
		},
		Propose:  n.proposeJSON,
		Progress: n.fsm.ProgressAt,
		Interval: n.cfg.ReplicaCheckInterval,
		Logger:   n.logger,
	})
}

// onMark runs on the FSM goroutine.
func (n *node) onMark(capture func() fsm.Mark) {
	if !n.caughtUp() {
		return // replayed at start: its comparison has ended
	}
	m := capture()
	n.spawn(func() { n.marks.Add(m) })
}

// replicas is audit.Replicas over the wire.
type replicas struct{ n *node }

// Progress implements audit.Replicas.
func (r replicas) Progress(ctx context.Context, nodeID string, index uint64) (fsm.Progress, error) {
	var a remoting.ProgressAnswer
	err := r.ask(ctx, nodeID, remoting.RequestProgress, remoting.ProgressRequest{Index: index}, &a)
	// A released version does not know the request, nor a rule of access control for it.
	if r := (*refusal)(nil); errors.As(err, &r) &&
		(r.code == remoting.ResponseRequestCodeNotSupported || strings.HasSuffix(r.remark, "has no rule")) {
		err = fmt.Errorf("%w: %w", audit.ErrNoProgress, err)
	}
	return fsm.Progress(a), err
}

// State implements audit.Replicas.
func (r replicas) State(ctx context.Context, nodeID, mark string) (audit.State, error) {
	if nodeID == r.n.cfg.NodeID {
		ctx, cancel := context.WithTimeout(ctx, markTimeout)
		defer cancel()
		return r.n.marks.State(ctx, mark)
	}
	req := remoting.ChecksumRequest{ID: mark, WaitMillis: markTimeout.Milliseconds()}
	var a remoting.ChecksumAnswer
	err := r.ask(ctx, nodeID, remoting.RequestChecksum, req, &a)
	if err == nil {
		err = r.checkMember(nodeID, &a)
	}
	return audit.State{
		Index:      a.Index,
		LogMin:     a.LogMin,
		LogApplied: a.LogApplied,
		LogEnd:     a.LogEnd,
		Tables:     a.Tables,
		Queues:     a.Queues,
	}, err
}

// checkMember refuses an answer that is not the member's own. Another node at its address would count
// twice. A wiped node has no vote yet: a node that stopped on its word would leave no majority.
func (r replicas) checkMember(nodeID string, a *remoting.ChecksumAnswer) error {
	servers, err := r.n.raft.Servers()
	if err == nil && (a.NodeID != nodeID || !slices.ContainsFunc(servers, func(s raftnode.Server) bool {
		return s.ID == nodeID && (a.Incarnation == "" || a.Incarnation == s.Incarnation)
	})) {
		err = fmt.Errorf("%s/%s answers in place of the member %s", a.NodeID, a.Incarnation, nodeID)
	}
	return err
}

// LogSum implements audit.Replicas.
func (r replicas) LogSum(ctx context.Context, nodeID string, from, to int64) (uint32, error) {
	if nodeID == r.n.cfg.NodeID {
		return r.n.store.LogSum(from, to)
	}
	return r.sum(ctx, nodeID, remoting.LogRange{Offset: from, Length: to - from})
}

// SegmentSum implements audit.Replicas.
func (r replicas) SegmentSum(ctx context.Context, nodeID string, segment int64) (uint32, error) {
	if nodeID == r.n.cfg.NodeID {
		return r.n.store.SegmentSum(segment)
	}
	return r.sum(ctx, nodeID, remoting.LogRange{Offset: segment, Length: r.n.cfg.MappedFileSizeCommitLog, Slow: true})
}

func (r replicas) sum(ctx context.Context, nodeID string, of remoting.LogRange) (uint32, error) {
	c, err := r.client(ctx, nodeID)
	if err != nil {
		return 0, err
	}
	sum, _, err := c.LogSum(ctx, of)
	return sum, err
}

// Repair implements audit.Replicas.
func (r replicas) Repair(ctx context.Context, nodeID string, from, to int64, reason string) error {
	req := remoting.RepairLogRequest{From: from, To: to, Reason: reason}
	return r.ask(ctx, nodeID, remoting.RequestRepairLog, req, nil)
}

// Rejoin implements audit.Replicas.
func (r replicas) Rejoin(ctx context.Context, nodeID, reason string) error {
	if nodeID == r.n.cfg.NodeID {
		r.n.differs(reason)
		return nil
	}
	req := remoting.RejoinRequest{NodeID: nodeID, Reason: reason}
	return r.ask(ctx, nodeID, remoting.RequestRejoin, req, nil)
}

func (r replicas) client(ctx context.Context, nodeID string) (*client.Client, error) {
	addr := r.n.clientAddrOf(nodeID)
	if addr == "" {
		return nil, fmt.Errorf("the client address of %s is not known", nodeID)
	}
	return r.n.peers.Client(ctx, addr)
}

// refusal is an error that another node has answered with.
type refusal struct {
	code   int32
	remark string
}

func (r *refusal) Error() string { return r.remark }

// ask sends an operator's request to another node.
func (r replicas) ask(ctx context.Context, nodeID string, code int32, request, answer any) error {
	c, err := r.client(ctx, nodeID)
	if err != nil {
		return err
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	resp, err := c.Invoke(ctx, &remoting.Command{Code: code, Body: body})
	switch {
	case err != nil:
		return err
	case resp.Code != remoting.ResponseSuccess:
		return &refusal{resp.Code, resp.Remark}
	case answer == nil:
		return nil
	}
	return json.Unmarshal(resp.Body, answer)
}
