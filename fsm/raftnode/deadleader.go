package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A follower of hashicorp/raft checks at random times whether it has heard its leader within the
// last HeartbeatTimeout, so it campaigns after one to three of them. This spares a leader that is
// slow, and keeps followers from campaigning at the same time. A leader whose process has ended is
// not slow: the system has closed its connections. Then the followers campaign as soon as the
// timeout has passed, in an order that they all know.
//
// The timeout itself is never shortened, so a leader's lease remains valid (Lease-Before-Answer),
// and terms and votes are Raft's.

// deadLeader is a leader that was found without a connection to this node after it was last heard.
type deadLeader struct {
	id    raft.ServerID
	term  uint64
	heard time.Time // the last contact with it
}

const (
	// repeatPreVote is the pause before a voter is asked again that still waits for the dead leader.
	repeatPreVote = 20 * time.Millisecond
	// turnsPerTimeout is how many voters may begin to campaign within a heartbeat timeout, one after
	// the other: each has the time that an election takes on a busy disk.
	turnsPerTimeout = 4
)

// errOutrun: a pre-vote is not asked for, since another node was elected or campaigns.
var errOutrun = errors.New("raftnode: another node campaigns already")

// watchLeader checks whether a leader that is silent has ended. Owned by Start, ends with Close.
func (n *Node) watchLeader() {
	defer n.wg.Done()
	next := time.NewTimer(n.cfg.HeartbeatTimeout)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			next.Reset(n.checkLeader())
		case <-n.stop:
			return
		}
	}
}

// checkLeader begins an election if the leader has ended and the timeout has passed, and returns
// after which time to check again.
func (n *Node) checkLeader() time.Duration {
	timeout := n.cfg.HeartbeatTimeout
	term, heard := n.raft.CurrentTerm(), n.raft.LastContact()
	_, id := n.raft.LeaderWithID()
	if n.raft.State() != raft.Follower || id == "" || heard.IsZero() {
		return timeout / 8
	}
	quiet := timeout * 3 / 8 // heartbeats come every tenth to fifth of the timeout
	if silence := time.Since(heard); silence < quiet {
		return max(quiet-silence, timeout/16)
	}
	dead := deadLeader{id, term, heard}
	if known := n.dead.Load(); known == nil || *known != dead {
		if nodeID, _ := splitServerID(id); n.cfg.Streams.Connected(nodeID) {
			return timeout / 16
		}
		n.dead.Store(&dead)
	}
	if left := timeout - time.Since(heard); left > 0 {
		return left
	}
	n.cfg.Logger.Info("the leader's process has ended", "leader", id, "term", term, "silent-for", time.Since(heard))
	if err := n.expireLeader(); err != nil {
		n.cfg.Logger.Error("could not begin the election early", "error", err)
	}
	return timeout / 16
}

// expireLeader makes Raft check now whether it has heard its leader within the heartbeat timeout. It
// does so when that timeout is lowered: here by the nanosecond by which it was raised before.
func (n *Node) expireLeader() error {
	for _, d := range []time.Duration{1, -1} {
		if err := n.reconfigure(func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout += d
			c.ElectionTimeout += d
		}); err != nil {
			return err
		}
	}
	return nil
}

// reconfigure changes Raft's configuration.
func (n *Node) reconfigure(change func(c *raft.ReloadableConfig)) error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	c := n.raft.ReloadableConfig()
	change(&c)
	if err := n.raft.ReloadConfig(c); err != nil {
		return fmt.Errorf("raftnode: change Raft's configuration: %w", err)
	}
	return nil
}

// turn is when this node may ask for pre-votes of a term, and until when it repeats the question to
// voters that have not given up the dead leader yet. Without an order, two followers would each vote
// for themselves. Zero: there is no order, since the last leader is not known to have ended.
func (n *Node) turn(term uint64) (from, until time.Time) {
	dead := n.dead.Load()
	if dead == nil || dead.term+1 != term {
		return from, until
	}
	step := n.cfg.HeartbeatTimeout / turnsPerTimeout
	from = dead.heard.Add(n.cfg.HeartbeatTimeout)
	for _, id := range n.otherVoters() {
		if id != dead.id && id < serverID(n.cfg.NodeID, n.cfg.Incarnation) {
			from = from.Add(step)
		}
	}
	return from, from.Add(2 * step)
}

// campaigns reports whether this node still asks for pre-votes of a term.
func (n *Node) campaigns(term uint64) bool {
	return n.campaigning() && n.term()+1 == term
}

// askInTurn asks a voter for its pre-vote when it is this node's turn, and again until it has given up the dead leader
// too. A voter that still follows its leader then is asked once more if it campaigns with a shorter log.
func (l *link) askInTurn(term uint64, resp *raft.RequestPreVoteResponse, ask func() error) error {
	from, until := l.turn(term)
	l.awaitShorterRival(term, from)
	for lastTry := false; ; {
		if !from.IsZero() && !l.campaigns(term) {
			return errOutrun
		}
		*resp = raft.RequestPreVoteResponse{}
		err := ask()
		if err != nil || resp.Granted || resp.Term >= term || lastTry {
			return err
		}
		if time.Now().After(until) {
			lastTry = l.awaitShorterRival(term, time.Now().Add(l.longestCampaign))
			if !lastTry {
				return nil
			}
			continue
		}
		select {
		case <-time.After(repeatPreVote):
		case <-l.stop:
			return ErrClosed
		}
	}
}
