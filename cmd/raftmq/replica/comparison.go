package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/phrase"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// markTimeout is how long a member may take to apply a mark.
const markTimeout = 10 * time.Second

// newAuditor returns what compares the group's replicas while this node leads.
func (r *Replica) newAuditor() *audit.Auditor {
	return audit.New(audit.Config{
		NodeID:   r.cfg.NodeID,
		Store:    r.store,
		Tables:   r.tables,
		Replicas: group{r},
		Members: func() ([]audit.Member, error) {
			servers, err := r.raft.Servers()
			members := make([]audit.Member, len(servers))
			for i, s := range servers {
				members[i] = audit.Member{ID: s.ID, Voter: s.Voter}
			}
			return members, err
		},
		Commit:   r.messaging.Commit,
		Progress: r.fsm.ProgressAt,
		Interval: r.cfg.ReplicaCheckInterval,
		Logger:   r.logger,
	})
}

// onMark runs on the FSM goroutine. A mark that is replayed at the start is skipped, since its comparison has ended.
func (r *Replica) onMark(capture func() fsm.Mark) {
	if r.peers.CaughtUp() {
		m := capture()
		r.spawn(func() { r.marks.Add(m) })
	}
}

// group implements audit.Replicas. It reads this replica directly and asks the others.
type group struct{ own *Replica }

func (g group) Progress(ctx context.Context, nodeID string, index uint64) (fsm.Progress, error) {
	var a api.ProgressAnswer
	err := operate(ctx, g.own.calls, nodeID, api.GetProgress, api.ProgressRequest{Index: index}, &a)
	// Earlier releases know neither the request nor an access rule for it.
	if r := (*client.Refusal)(nil); errors.As(err, &r) &&
		(r.Code == remoting.ResponseRequestCodeNotSupported || strings.HasSuffix(r.Remark, phrase.NoRule)) {
		err = fmt.Errorf("%w: %w", audit.ErrNoProgress, err)
	}
	return fsm.Progress(a), err
}

func (g group) State(ctx context.Context, nodeID, mark string) (audit.State, error) {
	if nodeID == g.own.cfg.NodeID {
		ctx, cancel := context.WithTimeout(ctx, markTimeout)
		defer cancel()
		return g.own.marks.State(ctx, mark)
	}
	req := api.ChecksumRequest{ID: mark, WaitMillis: markTimeout.Milliseconds()}
	var a api.ChecksumAnswer
	err := operate(ctx, g.own.calls, nodeID, api.GetChecksum, req, &a)
	if err == nil {
		err = g.checkMember(nodeID, &a)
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

// checkMember refuses an answer that is not the member's own. Another node at its address would count twice. A wiped
// node has no vote yet, so a node that stopped because of its answer would leave no majority.
func (g group) checkMember(nodeID string, a *api.ChecksumAnswer) error {
	servers, err := g.own.raft.Servers()
	if err == nil && (a.NodeID != nodeID || !slices.ContainsFunc(servers, func(s raftnode.Server) bool {
		return s.ID == nodeID && (a.Incarnation == "" || a.Incarnation == s.Incarnation)
	})) {
		err = fmt.Errorf("%s/%s answers in place of the member %s", a.NodeID, a.Incarnation, nodeID)
	}
	return err
}

func (g group) LogSum(ctx context.Context, nodeID string, from, to int64) (uint32, error) {
	if nodeID == g.own.cfg.NodeID {
		return g.own.store.LogSum(from, to)
	}
	return g.sum(ctx, nodeID, remoting.LogRange{Offset: from, Length: to - from})
}

func (g group) SegmentSum(ctx context.Context, nodeID string, segment int64) (uint32, error) {
	if nodeID == g.own.cfg.NodeID {
		return g.own.store.SegmentSum(segment)
	}
	return g.sum(ctx, nodeID, remoting.LogRange{Offset: segment, Length: g.own.store.SegmentSize(), Slow: true})
}

func (g group) sum(ctx context.Context, nodeID string, of remoting.LogRange) (uint32, error) {
	c, err := g.own.calls.to(ctx, nodeID)
	if err != nil {
		return 0, err
	}
	sum, _, err := c.LogSum(ctx, of)
	return sum, err
}

func (g group) Repair(ctx context.Context, nodeID string, from, to int64, reason string) error {
	req := api.RepairLogRequest{From: from, To: to, Reason: reason}
	return operate(ctx, g.own.calls, nodeID, api.RepairLog, req, nil)
}

func (g group) Rejoin(ctx context.Context, nodeID, reason string) error {
	if nodeID == g.own.cfg.NodeID {
		g.own.differs(reason)
		return nil
	}
	req := api.RejoinRequest{NodeID: nodeID, Reason: reason}
	return operate(ctx, g.own.calls, nodeID, api.Rejoin, req, nil)
}

// mayReplace settles a dispute between this node, which is catching up, and the leader, whose log bytes in [from, to)
// differ. The leader may be the one that is wrong, so the majority decides.
func (r *Replica) mayReplace(ctx context.Context, leader string, from, to int64) error {
	ctx, cancel := context.WithTimeout(ctx, logAnswerTimeout)
	defer cancel()
	voters := r.peers.Voters()
	if len(voters) == 0 { // This node has no Raft configuration yet, so all nodes of its group are asked.
		for _, m := range r.members.Members() {
			if m.ClusterName == r.cfg.ClusterName && m.BrokerGroup == r.cfg.BrokerName && m.State != membership.Left &&
				!m.NeverVotes {
				voters = append(voters, m.NodeID)
			}
		}
	}
	sums := map[string]uint32{}
	for _, id := range slices.Concat(voters, []string{leader, r.cfg.NodeID}) {
		if _, asked := sums[id]; !asked {
			if sum, err := (group{r}).LogSum(ctx, id, from, to); err == nil {
				sums[id] = sum
			}
		}
	}
	majorityWith := func(id string) []string {
		own, known := sums[id]
		same := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool {
			sum, answered := sums[voter]
			return !answered || sum != own
		})
		if !known || len(same) <= len(voters)/2 {
			return nil
		}
		return same
	}
	if same := majorityWith(leader); same != nil {
		if r.folder.Identity().Rejoined != "" && !r.peers.CaughtUp() {
			return nil // It has just set its Raft log aside, and cannot do so twice.
		}
		how := fmt.Sprintf("its log bytes %d to %d are not those of %s", from, to, strings.Join(same, " and "))
		r.differs(how)
		return errors.New(how)
	}
	for _, id := range majorityWith(r.cfg.NodeID) {
		if id != r.cfg.NodeID {
			err := operate(ctx, r.calls, leader, api.TransferLeadership, api.TransferRequest{To: id},
				nil)
			return errors.Join(fmt.Errorf("the majority agrees with this node, so %s is asked to lead", id), err)
		}
	}
	return errors.New("no majority agrees with either, so no data is changed: start the voters that are down, or " +
		"stop this node, move its data folder away and start it again to take the leader's data")
}
