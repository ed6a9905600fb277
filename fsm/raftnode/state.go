package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Role of this node.
type Role string

// Roles.
const (
	Follower  Role = "follower"
	Candidate Role = "candidate"
	Leader    Role = "leader"
	Stopped   Role = "stopped"
)

// State is this node's role and the leader that it knows now.
type State struct {
	Role     Role
	Term     uint64
	LeaderID string // node id, "" while none is known
	// Ready: this node leads, has applied its barrier and accepts writes. It accepts none while it
	// transfers leadership.
	Ready bool
	Since time.Time // when Role, Term, LeaderID or Ready last changed
}

// State is a cheap snapshot (one atomic load).
func (n *Node) State() State { return *n.state.Load() }

// QuorumLost reports that this node led and stepped down by itself, because a majority did not
// answer or because of its disk, and has seen no later term since: another node may lead now, this
// one does not. After a transfer, or when another one was elected, it is false.
func (n *Node) QuorumLost() bool {
	s := n.State()
	return s.Role != Leader && s.LeaderID == "" && n.ledTerm.Load() != 0 && n.ledTerm.Load() == n.raft.CurrentTerm()
}

// Terms returns the first term in which this node has known a leader since its start, or 0, and the present term.
func (n *Node) Terms() (first, present uint64) { return n.firstTerm.Load(), n.term() }

// watch turns Raft's observations into States, runs the barrier of each new term that this
// node leads, and opens and closes the proposer. Owned by Start, ends with Close.
func (n *Node) watch() {
	defer n.wg.Done()
	var barrierTerm, readyTerm uint64
	for {
		s := n.current()
		if s.Role == Leader {
			n.ledTerm.Store(s.Term)
		}
		if s.Role == Leader && s.Term > barrierTerm {
			barrierTerm = s.Term
			n.link.forget()
			n.wg.Add(1)
			go n.barrier(s.Term)
		}
		s.Ready = s.Role == Leader && s.Term == readyTerm && !n.paused.Load()
		n.publish(s)
		select {
		case <-n.events:
		case <-n.wake:
		case term := <-n.barriers:
			readyTerm = max(readyTerm, term) // that of an earlier term may end later
		case <-n.stop:
			n.publish(State{Role: Stopped, Term: s.Term})
			return
		}
	}
}

func (n *Node) current() State {
	s := State{Term: n.raft.CurrentTerm()}
	_, id := n.raft.LeaderWithID()
	s.LeaderID, _ = splitServerID(id)
	if id != "" {
		n.firstTerm.CompareAndSwap(0, n.raft.CurrentTerm()) // s.Term may be from before this leader.
	}
	switch n.raft.State() {
	case raft.Leader:
		s.Role = Leader
	case raft.Candidate:
		s.Role = Candidate
	case raft.Shutdown:
		s.Role = Stopped
	default:
		s.Role = Follower
	}
	if n.suspended.Load() != nil && s.Role == Leader {
		s.Role = Follower // whatever Raft's state is: its heartbeats no longer reach any peer
	}
	if s.Role != Leader && id == serverID(n.cfg.NodeID, n.cfg.Incarnation) {
		s.LeaderID = "" // deposed, the next leader is not known yet
	}
	return s
}

func (n *Node) publish(s State) {
	old := n.state.Load()
	if s.Role == old.Role && s.Term == old.Term && s.LeaderID == old.LeaderID && s.Ready == old.Ready {
		return
	}
	s.Since = n.cfg.Now()
	n.logState(old, &s)
	if s.Ready {
		n.proposer.accept(s.Term, func() { n.state.Store(&s) })
	} else {
		n.proposer.stopAccepting(ErrNotLeader)
		n.state.Store(&s)
	}
	for _, f := range n.watchers {
		f(s)
	}
}

// logState logs a change of leadership, one line per event.
func (n *Node) logState(old, s *State) {
	switch {
	case s.Ready:
		n.cfg.Logger.Info("this node leads and takes writes", "term", s.Term)
	case old.Role == Leader && s.Role != Leader && s.Role != Stopped:
		n.cfg.Logger.Info("lost leadership", "term", s.Term, "leader", s.LeaderID)
	case s.Role == Follower && s.LeaderID != "" && s.LeaderID != old.LeaderID:
		n.cfg.Logger.Info("following a new leader", "leader", s.LeaderID, "term", s.Term)
	case s.LeaderID == "" && old.LeaderID != "" && s.Role != Stopped:
		n.cfg.Logger.Info("lost the leader, an election follows", "leader", old.LeaderID, "term", s.Term)
	}
}

// stepDown transfers leadership, and retries until another node leads: a leader that is never Ready
// would prevent an election.
func (n *Node) stepDown(term uint64) {
	for n.leadsIn(term) {
		if err := n.handOver("", successorTimeout); err != nil {
			n.cfg.Logger.Warn("could not transfer leadership", "error", err)
		}
		select {
		case <-time.After(successorTimeout):
		case <-n.stop:
			return
		}
	}
}

// applyBarrier waits until all entries so far are applied.
func (n *Node) applyBarrier() error { return await(n.raft.Barrier(0), n.stop) }

// barrier waits until everything of earlier terms is applied, then lets Prepare run: a leader that
// has not caught up must not answer or write (Never-Guess).
func (n *Node) barrier(term uint64) {
	defer n.wg.Done()
	if err := n.applyBarrier(); err != nil {
		return // leadership is lost again; the next term has its own barrier
	}
	if n.cfg.Prepare != nil {
		apply := func(command []byte) error {
			entry := slices.Concat(n.cfg.EntryHead, command)
			return await(n.raft.Apply(entry, 0), n.stop)
		}
		if err := n.cfg.Prepare(apply); err != nil {
			n.cfg.Logger.Error("new leader could not prepare, stepping down", "term", term, "error", err)
			n.stepDown(term)
			return
		}
	}
	select {
	case n.barriers <- term:
	case <-n.stop:
	}
}
