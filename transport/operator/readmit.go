package operator

import (
	"context"
	"fmt"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership"
	"raftmq/transport/api"
)

// readmit helps a node to become a member. Leader only.
func (o *Service) readmit(ctx context.Context, req api.ReadmitRequest) (api.ReadmitAnswer, error) {
	if req.Gossip != "" {
		if err := o.cfg.Members.Invite(req.Gossip); err != nil {
			// memberlist's has several lines
			return api.ReadmitAnswer{}, fmt.Errorf("%w: %s", ErrRefused, strings.Join(strings.Fields(err.Error()), " "))
		}
	}
	m, err := o.candidate(req)
	if err != nil {
		return api.ReadmitAnswer{}, err
	}
	answer := api.ReadmitAnswer{NodeID: m.NodeID, Suffrage: "none", ClientAddr: m.ClientAddr}
	if o.cfg.Tables.Barred(m.NodeID, m.Incarnation) {
		if err := o.cfg.Messaging.Commit(ctx, metadata.Readmit(m.NodeID, m.Incarnation)); err != nil {
			return api.ReadmitAnswer{}, err
		}
		answer.Readmitted = true
	}
	v := Voters{o.cfg.Raft}
	list, err := v.List()
	if err != nil {
		return api.ReadmitAnswer{}, err
	}
	for _, s := range list {
		if s.NodeID != m.NodeID || s.Incarnation != m.Incarnation {
			continue
		}
		answer.Suffrage = "voter"
		if s.Votes {
			break
		}
		answer.Suffrage, answer.NeverVotes = "nonvoter", m.NeverVotes
		if req.Promote && m.NeverVotes {
			return api.ReadmitAnswer{}, fmt.Errorf(
				"%w: %s runs with --never-vote; start it without that setting, and it gets a vote",
				ErrRefused, m.NodeID)
		}
		if req.Promote {
			o.cfg.Logger.Info("an operator makes a non-voter a voter before it has caught up", "node", m.NodeID)
			if err := v.AddVoter(membership.Voter{
				NodeID:      m.NodeID,
				Incarnation: m.Incarnation,
				RaftAddr:    m.RaftAddr,
			}); err != nil {
				return api.ReadmitAnswer{}, err
			}
			answer.Suffrage = "voter"
		}
	}
	return answer, nil
}

// candidate finds the node in gossip, or returns why it cannot be added.
func (o *Service) candidate(req api.ReadmitRequest) (membership.Member, error) {
	for _, m := range o.cfg.Members.Members() {
		if m.NodeID != req.NodeID && (req.NodeID != "" || m.GossipAddr != req.Gossip) {
			continue
		}
		switch {
		case m.ClusterName != o.cfg.Self.ClusterName || m.BrokerGroup != o.cfg.Self.BrokerGroup:
			return m, fmt.Errorf("%w: %s belongs to broker group %s of cluster %s, this is %s of %s", ErrRefused,
				m.NodeID, m.BrokerGroup, m.ClusterName, o.cfg.Self.BrokerGroup, o.cfg.Self.ClusterName)
		case LevelOf(m) < o.cfg.Tables.Level():
			return m, fmt.Errorf(
				"%w: the raftmq %s of %s can apply feature level %d, this cluster has %d: start a newer raftmq there",
				ErrRefused, m.Version, m.NodeID, LevelOf(m), o.cfg.Tables.Level())
		case m.NeverVotes && m.RaftAddr == "" && o.cfg.Tables.Level() < command.LevelNeverVote:
			return m, fmt.Errorf("%w: %s %s", ErrRefused, m.NodeID, levelTooLowText)
		case m.Leaving || m.State == membership.Left:
			return m, fmt.Errorf("%w: %s has left; wipe its data folder and start it, and it joins as a new member",
				ErrRefused, m.NodeID)
		case m.State == membership.Failed:
			return m, fmt.Errorf("%w: %s is down since %v; start it, and it rejoins automatically", ErrRefused,
				m.NodeID,
				time.Since(m.Since).Round(time.Second))
		}
		return m, nil
	}
	if req.NodeID == "" {
		return membership.Member{}, fmt.Errorf(
			"%w: a node answers at %s, but gossip does not list it; its log says why", ErrRefused, req.Gossip)
	}
	return membership.Member{}, fmt.Errorf(
		"%w: gossip does not know %s; start it with --join and the gossip address of any member, or name its own "+
			"one: raftmq cluster add --gossip HOST:PORT", ErrRefused, req.NodeID)
}
