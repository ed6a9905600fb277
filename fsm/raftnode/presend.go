package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft's leader sends entries to its followers when it has stored them, so a message waits for two
// fsyncs, one after the other. presend sends them while the leader stores them. Raft's own call for
// the same entries then gets the follower's answer to the first one.
//
// Nothing is committed earlier or with fewer copies: Raft counts a follower's answer only after its
// own call, which it makes when the leader has stored the entries. If the leader fails in between,
// the entries are in the followers' logs as after a leader's failure at any other time: the next
// leader commits or removes them, and their clients have got no answer. The failed leader cannot
// create others with the same index and term, because it leads again only in a later term.
type presend struct {
	args  raft.AppendEntriesRequest
	began time.Duration // by the lease's clock
	done  chan struct{}
	// valid when done is closed
	resp raft.AppendEntriesResponse
	err  error
}

// presend sends what this leader is about to store to the voters that have everything before it and
// are not being sent anything.
func (l *link) presend(commit uint64, logs []*raft.Log) {
	if l.shut.Load() || l.lease == nil || len(firstBytes(logs, maxAppendBytes)) < len(logs) ||
		slices.ContainsFunc(logs, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return
	}
	voters, _ := l.lease.voters()
	began := l.lease.clock()
	c := l.notices
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range voters {
		p := c.peers[id]
		if p == nil || p.request.Term != logs[0].Term || p.request.PrevLogEntry+1 != logs[0].Index || p.calls > 0 ||
			p.postponedFor() > 0 || p.presend != nil && p.presend.args.Term == logs[0].Term {
			continue
		}
		s := &presend{args: p.request, began: began, done: make(chan struct{})}
		s.args.Entries, s.args.LeaderCommitIndex = logs, min(commit, p.request.PrevLogEntry)
		p.presend = s
		at := l.where(id, p.target)
		l.beside(func() { // ends by the transport's timeout
			defer close(s.done)
			s.err = l.Transport.AppendEntries(id, at, &s.args, &s.resp)
		})
	}
}

// beside makes a call on another goroutine. These goroutines are used again until the node stops: a new one would have
// to grow its stack in each call.
func (l *link) beside(call func()) {
	select {
	case l.idle <- call:
		return
	default:
	}
	go func() {
		for {
			call()
			select {
			case call = <-l.idle:
			case <-l.stop:
				return
			}
		}
	}()
}

// carries reports whether s, which may be nil, brings the follower this commit index.
func (s *presend) carries(term, commit uint64) bool {
	return s != nil && s.args.Term == term && s.args.LeaderCommitIndex >= commit
}

// presentTo waits for the answer to what was sent early of a request of Raft's, and shortens the
// request to that. nil: nothing was, or it was not accepted.
func (l *link) presentTo(id raft.ServerID, args *raft.AppendEntriesRequest) *presend {
	if len(args.Entries) == 0 {
		return nil
	}
	c := l.notices
	c.mu.Lock()
	p := c.peers[id]
	if p == nil || p.presend == nil {
		c.mu.Unlock()
		return nil
	}
	s := p.presend
	p.presend = nil
	c.mu.Unlock()
	if s.args.Term != args.Term || s.args.PrevLogEntry != args.PrevLogEntry || len(s.args.Entries) > len(args.Entries) {
		return nil
	}
	select {
	case <-s.done:
	case <-l.stop:
		return nil
	}
	if s.err != nil || !s.resp.Success || s.resp.Term != args.Term {
		return nil
	}
	args.Entries, args.LeaderCommitIndex = args.Entries[:len(s.args.Entries)], s.args.LeaderCommitIndex
	return s
}

// presend sends entries that Raft is about to store, if it stores them as the leader.
func (n *Node) presend(logs []*raft.Log) {
	r := n.running.Load()
	if r == nil || len(logs) == 0 || r.State() != raft.Leader || r.CurrentTerm() != logs[0].Term {
		return
	}
	n.link.presend(r.CommitIndex(), logs)
}
