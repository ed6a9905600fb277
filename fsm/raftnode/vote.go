package raftnode

import (
	"bytes"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// voteGuard corrects how Raft answers candidates. It is used by the intake's goroutine only.
type voteGuard struct {
	// Candidates are refused until this time after a restart: this node may have answered a leader
	// just before it went down, and its answer is part of that leader's lease.
	until time.Duration
	clock func() time.Duration
	// standIn is the id under which Raft is asked for a candidate's vote (see Node.standIn).
	standIn func(candidate []byte, lastIndex, lastTerm uint64) []byte

	granted   raft.RequestVoteResponse // the last vote that was given
	grantedTo []byte
}

// vote answers a request for a vote. A candidate that the leader itself has chosen in a transfer
// is not refused after a restart: that leader has given up its lease.
//
// Raft refuses every further request in a term in which it has voted (guardedStable.Get). A
// candidate asks twice when this node also has another voter's address, and gets the same answer.
func (g *voteGuard) vote(req raft.RequestVoteRequest, ask func(any) raft.RPCResponse) raft.RPCResponse {
	if !req.LeadershipTransfer && g.clock() < g.until {
		return raft.RPCResponse{Response: &raft.RequestVoteResponse{RPCHeader: req.RPCHeader, Term: req.Term}}
	}
	candidate := req.ID
	if len(candidate) > 0 && g.granted.Term == req.Term && bytes.Equal(g.grantedTo, candidate) {
		again := g.granted
		return raft.RPCResponse{Response: &again}
	}
	req.ID = g.standIn(candidate, req.LastLogIndex, req.LastLogTerm)
	got := ask(&req)
	if resp, ok := got.Response.(*raft.RequestVoteResponse); ok && got.Error == nil && resp.Granted {
		g.granted, g.grantedTo = *resp, candidate
	}
	return got
}

// preVote answers a request for a pre-vote.
func (g *voteGuard) preVote(req raft.RequestPreVoteRequest, ask func(any) raft.RPCResponse) raft.RPCResponse {
	if g.clock() < g.until {
		return raft.RPCResponse{Response: &raft.RequestPreVoteResponse{RPCHeader: req.RPCHeader, Term: req.Term}}
	}
	req.ID = g.standIn(req.ID, req.LastLogIndex, req.LastLogTerm)
	return ask(&req)
}

// standIn returns the id of any voter for a candidate that this node does not know as a voter and whose
// log is newer than its own, and the candidate's id otherwise. Such a candidate may have got its
// vote by an entry that this node lacks. Raft would refuse it, and it refuses this node for its
// shorter log: a majority would be up and elect no leader. Raft uses the id for this check alone.
func (n *Node) standIn(candidate []byte, lastIndex, lastTerm uint64) []byte {
	r := n.running.Load()
	if r == nil {
		return candidate
	}
	servers := r.GetConfiguration().Configuration().Servers
	isVoter := slices.ContainsFunc(servers, func(s raft.Server) bool {
		return s.ID == raft.ServerID(candidate) && s.Suffrage == raft.Voter
	})
	if isVoter {
		return candidate
	}
	// Raft would refuse an older log too, but a removed member would have raised the term by then.
	ownIndex := r.LastIndex()
	ownTerm, err := n.termOfLast(ownIndex)
	if err != nil || lastTerm < ownTerm || lastTerm == ownTerm && lastIndex <= ownIndex {
		return candidate
	}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			return []byte(s.ID)
		}
	}
	return candidate
}

// termOfLast returns the term of this node's last entry, which is in its log or ends its newest snapshot.
func (n *Node) termOfLast(index uint64) (uint64, error) {
	var last raft.Log
	if n.logs.GetLog(index, &last) == nil {
		return last.Term, nil
	}
	snapshot, err := n.logs.NewestSnapshot()
	return snapshot.Term, err
}
