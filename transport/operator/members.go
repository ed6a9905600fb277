package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// transfer transfers leadership. Leader only.
func (o *Service) transfer(ctx context.Context, req api.TransferRequest) (api.TransferAnswer, error) {
	raft := o.cfg.Raft
	if req.To == o.cfg.Self.NodeID {
		return api.TransferAnswer{From: o.cfg.Self.NodeID, Leader: o.cfg.Self.NodeID}, nil
	}
	var err error
	if req.To == "" {
		err = o.HandOver(ctx)
	} else {
		err = raft.TransferLeadershipTo(req.To)
	}
	switch {
	case errors.Is(err, raftnode.ErrNoVoter):
		return api.TransferAnswer{}, fmt.Errorf(
			"%w: %s is not a voter of this group; raftmq cluster peers lists them", ErrRefused,
			req.To)
	case err != nil && !errors.Is(err, raftnode.ErrNotLeader):
		return api.TransferAnswer{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	for {
		if s := raft.State(); s.LeaderID != "" && s.LeaderID != o.cfg.Self.NodeID {
			if req.To != "" && s.LeaderID != req.To {
				return api.TransferAnswer{}, fmt.Errorf("%s leads now, not %s", s.LeaderID, req.To)
			}
			return api.TransferAnswer{From: o.cfg.Self.NodeID, Leader: s.LeaderID}, nil
		}
		select {
		case <-waiting.Done():
			return api.TransferAnswer{}, errors.New("leadership was transferred, but no new leader is known yet")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// removeNode removes a node from the configuration. Leader only. A removal that might not commit,
// or that would leave no quorum, is refused (F63).
func (o *Service) removeNode(ctx context.Context, req api.RemoveRequest) (api.Empty, error) {
	v := Voters{o.cfg.Raft}
	list, err := v.List()
	if err != nil {
		return api.Empty{}, err
	}
	var target *membership.Voter
	for i := range list {
		if list[i].NodeID == req.NodeID {
			target = &list[i]
		}
	}
	switch {
	case target == nil && req.Leaving:
		// It has asked to be removed, and gossip reported that first: the reconciler has removed
		// it. The command that deletes it from the tables follows in the log.
		return api.Empty{}, o.Forget(ctx, req.NodeID)
	case target == nil:
		return api.Empty{}, fmt.Errorf("%w: %s is not in the configuration of this broker group; raftmq cluster "+
			"peers lists its nodes", ErrRefused, req.NodeID)
	case req.NodeID == o.cfg.Self.NodeID:
		return api.Empty{}, fmt.Errorf(
			"%w: %s leads; transfer leadership first (raftmq cluster transfer), or let it leave (raftmq node leave)",
			ErrRefused, req.NodeID)
	}
	if err := o.awaitQuorumWithout(ctx, *target, list); err != nil {
		return api.Empty{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	alive := o.mayRun(*target)
	if !req.Leaving && !req.Force {
		alive = o.staysAlive(ctx, *target)
	}
	if err := ctx.Err(); err != nil {
		return api.Empty{}, err
	}
	// A bar without the removal would keep the node out after a later removal, so the caller cannot stop the rest.
	finishing := context.WithoutCancel(ctx)
	switch {
	case req.Leaving:
		if err := o.awaitLeaving(ctx, *target); err != nil {
			return api.Empty{}, err
		}
	case alive && !req.Force:
		return api.Empty{}, fmt.Errorf(
			"%w: %s is alive; let it leave (raftmq node leave), stop it first, or use --force, which keeps it out "+
				"until %s", ErrRefused, req.NodeID, suggest.Command("cluster add", req.NodeID))
	case alive:
		bar := metadata.Bar(target.NodeID, target.Incarnation, time.Now())
		if err := o.cfg.Messaging.Commit(finishing, bar); err != nil {
			return api.Empty{}, err
		}
	}
	o.cfg.Logger.Info("removing a node", "node", req.NodeID, "alive", alive, "force", req.Force, "leaving", req.Leaving)
	if err := v.Remove(*target); err != nil {
		return api.Empty{}, err
	}
	return api.Empty{}, o.Forget(finishing, req.NodeID)
}

// awaitQuorumWithout waits until a majority of the voters that would stay has answered this leader
// since now. Earlier answers may be from before a network partition.
func (o *Service) awaitQuorumWithout(ctx context.Context, target membership.Voter, list []membership.Voter) error {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	began := time.Now()
	for {
		err := membership.CheckRemoval(o.cfg.Self.NodeID, target, list, func(nodeID string) time.Time {
			if at := (Voters{o.cfg.Raft}).LastContact(nodeID); at.After(began) {
				return at
			}
			return time.Time{}
		})
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// isAlive reports whether gossip sees this very incarnation.
func (o *Service) isAlive(v membership.Voter) bool {
	for _, m := range o.cfg.Members.Members() {
		if m.NodeID == v.NodeID && m.Incarnation == v.Incarnation {
			return !m.Leaving && m.Lives()
		}
	}
	return false
}

// mayRun reports whether gossip sees the node alive, or the node has responded to this leader lately. A restarted node
// can respond before gossip has noticed its return.
func (o *Service) mayRun(v membership.Voter) bool {
	return o.isAlive(v) || time.Since(Voters{o.cfg.Raft}.LastContact(v.NodeID)) < membership.HealthyWithin
}

// staysAlive waits until a node answers this leader, which reports true, or gossip sees it fail. That takes some ten
// seconds after a node has stopped; if it was removed earlier, the reconciler would add it again. A failed node gets
// several heartbeats too, because it may have just restarted, or this leader may not have reached it yet.
func (o *Service) staysAlive(ctx context.Context, v membership.Voter) bool {
	ctx, cancel := context.WithTimeout(ctx, failureTimeout)
	defer cancel()
	began := time.Now()
	for o.isAlive(v) || time.Since(began) < membership.HealthyWithin {
		if (Voters{o.cfg.Raft}).LastContact(v.NodeID).After(began) {
			return true
		}
		select {
		case <-ctx.Done():
			return true
		case <-time.After(20 * time.Millisecond):
		}
	}
	return false
}

// awaitLeaving waits until gossip reports that the node is about to leave: otherwise the reconciler
// would add it again at once.
func (o *Service) awaitLeaving(ctx context.Context, v membership.Voter) error {
	ctx, cancel := context.WithTimeout(ctx, gossipTimeout)
	defer cancel()
	for o.isAlive(v) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: gossip does not say yet that %s is leaving", ErrRefused, v.NodeID)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// leave removes this node from its cluster for good. It stays a member if that is rejected.
func (o *Service) leave(ctx context.Context, _ api.Empty) (api.Empty, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	servers, err := o.cfg.Raft.Servers()
	if err != nil {
		return api.Empty{}, err
	}
	member, voters := false, 0
	for _, s := range servers {
		if s.Voter {
			voters++
		}
		member = member || s.ID == o.cfg.Self.NodeID
	}
	if member {
		if voters == 1 && o.cfg.Raft.State().Role == raftnode.Leader {
			return api.Empty{}, fmt.Errorf("%w: %s is the only voter: no other node has its data; stop it instead",
				ErrRefused,
				o.cfg.Self.NodeID)
		}
		if err := o.askToBeRemoved(ctx); err != nil {
			return api.Empty{}, errors.Join(err, o.cfg.Members.AnnounceLeave(false))
		}
	}
	o.cfg.NoteLeft()
	if err := o.cfg.Members.Leave(gossipTimeout); err != nil {
		o.cfg.Logger.Warn("the message that this node is leaving may not have reached all members", "error", err)
	}
	o.leftOnce.Do(func() { close(o.left) })
	return api.Empty{}, nil
}

// askToBeRemoved transfers leadership and asks the next leader to remove this node; it starts over
// if this node becomes the leader again.
func (o *Service) askToBeRemoved(ctx context.Context) error {
	for {
		if removed, err := o.askOnceToBeRemoved(ctx); removed || err != nil {
			return err
		}
		o.cfg.Logger.Info("leadership came back while this node was leaving; transferring it again")
	}
}

// askOnceToBeRemoved reports false when this node leads again.
func (o *Service) askOnceToBeRemoved(ctx context.Context) (removed bool, err error) {
	raft := o.cfg.Raft
	for raft.State().Role == raftnode.Leader {
		if err := o.HandOver(ctx); err != nil {
			o.cfg.Logger.Warn("could not transfer leadership yet", "error", err)
		}
		select {
		case <-ctx.Done():
			return false, fmt.Errorf("transfer leadership: %w", ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
	if err := o.cfg.Members.AnnounceLeave(true); err != nil {
		return false, err
	}
	body, err := json.Marshal(api.RemoveRequest{NodeID: o.cfg.Self.NodeID, Leaving: true})
	if err != nil {
		return false, err
	}
	leadsAgain := func(context.Context) bool { return true }
	resp, err := o.cfg.Leader.Do(ctx, leaderTimeout,
		&remoting.Command{Code: api.RemoveNode.Code, Body: body}, leadsAgain)
	switch {
	case err != nil:
		return false, err
	case resp == nil:
		return false, ctx.Err()
	case resp.Code != remoting.ResponseSuccess:
		return false, errors.New(resp.Remark)
	}
	return true, nil
}

// Forget deletes a removed node from the tables. Leader only.
func (o *Service) Forget(ctx context.Context, nodeID string) error {
	if _, ok := o.cfg.Tables.Node(nodeID); !ok {
		return nil
	}
	return o.cfg.Messaging.Commit(ctx, command.NodeDelete{ID: nodeID})
}
