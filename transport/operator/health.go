package operator

import (
	"errors"
	"fmt"
)

// Ready is the rule behind /health/ready: nil when this node can serve clients and counts toward the majority, or when
// it never votes and follows a leader as a member.
func (o *Service) Ready() error {
	if !o.cfg.Peers.CaughtUp() && len(o.cfg.Peers.Members()) == 0 && o.cfg.Raft.State().LeaderID == "" {
		return errors.New(o.NoClusterText())
	}
	if !o.cfg.Peers.CaughtUp() {
		return errors.New("this node has not caught up, or knows no leader yet")
	}
	if o.cfg.Raft.State().LeaderID == "" {
		return errors.New("no leader is known")
	}
	if _, member := o.cfg.Peers.Self(); member && o.cfg.Peers.NeverVotes() {
		return nil
	}
	// An orchestrator stops the next node when this one is ready.
	if !o.hasVote() {
		return errors.New("this node has no vote yet")
	}
	return nil
}

// Leading is the rule behind /health/leader: nil when this node leads and takes writes.
func (o *Service) Leading() error {
	if s := o.cfg.Raft.State(); !s.Ready {
		return fmt.Errorf("this node is %s; leader: %q", s.Role, s.LeaderID)
	}
	return nil
}
