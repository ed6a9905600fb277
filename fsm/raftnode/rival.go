package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// When the leader of three voters fails under load, one follower usually lacks the newest entries (see surplus.go). It
// cannot win, and the other follower would wait for its turn, or for its next election timeout if it has campaigned
// too early. So a request for a pre-vote with a shorter log tells the other follower to ask at once.

// rivalPoll is how often a waiting candidate looks whether its rival has campaigned.
const rivalPoll = 5 * time.Millisecond

// noteRival is called for each request for a pre-vote.
func (n *Node) noteRival(req *raft.RequestPreVoteRequest) {
	r, others := n.running.Load(), n.otherVoters()
	if r != nil && len(others) == surplusFollowers && slices.Contains(others, raft.ServerID(req.ID)) &&
		req.LastLogIndex < r.LastIndex() {
		n.shorterRival.Store(new(time.Now()))
	}
}

// outranksRival reports whether a voter with a shorter log has campaigned since this node last heard from a leader.
func (n *Node) outranksRival() bool {
	campaigned := n.shorterRival.Load()
	return campaigned != nil && campaigned.After(n.running.Load().LastContact())
}

// awaitShorterRival waits at most until a time, while this node campaigns for a term. It returns true as soon as the
// node outranks its rival.
func (l *link) awaitShorterRival(term uint64, until time.Time) bool {
	for time.Now().Before(until) && l.campaigns(term) {
		if l.outranksRival() {
			return true
		}
		select {
		case <-time.After(min(rivalPoll, time.Until(until))):
		case <-l.stop:
			return false
		}
	}
	return false
}
