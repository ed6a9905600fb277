package raftnode

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// noticeDelay is how long a commit index waits for the next entry, which carries it at no cost:
	// a client that sends one message after the other causes no notices.
	noticeDelay = 5 * time.Millisecond
	// noticeWait bounds how long a command's caller waits until followers have its commit index.
	noticeWait = 100 * time.Millisecond
)

// commitNotices sends followers the leader's commit index when no entry follows that carries it.
// Raft itself sends it with the next entry or after CommitTimeout, so on an idle connection
// followers would not show entries that the leader has already confirmed to clients.
//
// A notice repeats the last request of Raft's that the follower has accepted, without entries and
// with the present commit index, up to the end of what that request made equal. So it contains
// nothing that Raft has not sent in the same term.
type commitNotices struct {
	wake   chan struct{} // there may be a commit index to send
	urgent chan struct{} // and a caller waits for it

	mu    sync.Mutex
	peers map[raft.ServerID]*notified // guarded by mu
	// guarded by mu: closed when a follower has accepted a request; nil: no waiter
	changed chan struct{}
	// guarded by mu: a caller waits until all followers have the entry at awaited; hurried is closed for each such
	// caller
	awaited uint64
	hurried chan struct{}
}

// notified is what a follower has got.
type notified struct {
	target   raft.ServerAddress
	request  raft.AppendEntriesRequest // without entries; PrevLogEntry is the end of what the follower holds
	calls    int                       // of Raft's, under way
	offered  uint64                    // newest commit index that was sent
	noticed  uint64                    // newest commit index that was sent in a notice
	accepted uint64                    // newest commit index whose response has waited for the follower's FSM
	presend  *presend                  // nil: Raft's next call sends its entries itself
	copied   copied
	nextCall time.Time // no call begins earlier (see surplus.go)
}

func newCommitNotices() *commitNotices {
	return &commitNotices{
		wake:    make(chan struct{}, 1),
		urgent:  make(chan struct{}, 1),
		hurried: make(chan struct{}),
		peers:   map[raft.ServerID]*notified{},
	}
}

// begin notes a request of Raft's own; end follows. Heartbeats, which name no entry, don't count.
func (c *commitNotices) begin(id raft.ServerID, args *raft.AppendEntriesRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p == nil {
		p = &notified{}
		c.peers[id] = p
	}
	p.calls++
	if p.request.Term == args.Term {
		p.offered = max(p.offered, min(args.LeaderCommitIndex, lastOf(args)))
	}
}

// end records the outcome of a request that begin was called for.
func (c *commitNotices) end(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, accepted bool,
) {
	c.mu.Lock()
	p := c.peers[id]
	p.calls--
	if accepted && args.Term >= p.request.Term {
		if args.Term > p.request.Term {
			p.offered, p.noticed, p.accepted = 0, 0, 0
		}
		p.target, p.request = target, *args
		p.request.Entries = nil
		if n := len(args.Entries); n > 0 {
			p.request.PrevLogEntry, p.request.PrevLogTerm = args.Entries[n-1].Index, args.Entries[n-1].Term
		}
		commit := min(args.LeaderCommitIndex, p.request.PrevLogEntry)
		p.offered = max(p.offered, commit)
		if len(args.Entries) == 0 { // The response to entries does not wait for the FSM (respondSettled).
			p.accepted = max(p.accepted, commit)
		}
		c.wakeWaitersLocked()
	}
	c.mu.Unlock()
	if accepted && len(args.Entries) > 0 {
		signal(c.wake)
	}
}

// lastOf is the last entry that a request makes equal.
func lastOf(args *raft.AppendEntriesRequest) uint64 {
	return args.PrevLogEntry + uint64(len(args.Entries))
}

func (c *commitNotices) wakeWaitersLocked() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// notice is a request to send.
type notice struct {
	id     raft.ServerID
	target raft.ServerAddress
	args   raft.AppendEntriesRequest
}

// due returns the notices for followers that have not been sent this commit index of a term.
// urgent: also while a request of Raft's is under way, which may carry an older one; else that
// one's end is waited for. An awaited index gets a notice even if entries have carried it.
func (c *commitNotices) due(term, commit uint64, urgent bool) (out []notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, p := range c.peers {
		upTo := min(commit, p.request.PrevLogEntry)
		needed := upTo > p.offered || urgent && min(upTo, c.awaited) > max(p.noticed, p.accepted)
		if p.request.Term != term || !needed || !urgent && (p.calls > 0 || p.presend.carries(term, upTo)) {
			continue
		}
		p.offered, p.noticed = max(p.offered, upTo), upTo
		out = append(out, notice{id, p.target, p.request})
		out[len(out)-1].args.LeaderCommitIndex = upTo
	}
	return out
}

// notify sends one notice. A notice that fails is not repeated, so a caller that waits for it may wait for noticeWait.
func (l *link) notify(n notice) {
	if l.shut.Load() {
		return
	}
	var resp raft.AppendEntriesResponse
	err := l.Transport.AppendEntries(n.id, l.where(n.id, n.target), &n.args, &resp)
	if err != nil || !resp.Success || resp.Term != n.args.Term {
		return
	}
	c := l.notices
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[n.id]; p.request.Term == n.args.Term {
		p.accepted = max(p.accepted, n.args.LeaderCommitIndex)
		c.wakeWaitersLocked()
	}
}

// lacking reports whether one of the given followers has not accepted commit in a term; changed is
// closed when that may be different.
func (c *commitNotices) lacking(ids []raft.ServerID, term, commit uint64) (lacks bool, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		if p := c.peers[id]; p == nil || p.request.Term != term || p.accepted < commit {
			if c.changed == nil {
				c.changed = make(chan struct{})
			}
			return true, c.changed
		}
	}
	return false, nil
}

// leadingCommit is this leader's term and commit index; false when it does not lead. The term is
// read last: as long as it is the one that Raft's requests had, nothing that another leader has
// committed can be in the index.
func (n *Node) leadingCommit() (term, commit uint64, leads bool) {
	commit = n.raft.CommitIndex()
	return n.raft.CurrentTerm(), commit, n.raft.State() == raft.Leader
}

// sendNotices sends the commit index, up to a limit.
func (n *Node) sendNotices(limit uint64, urgent bool) {
	term, commit, leads := n.leadingCommit()
	if !leads {
		return
	}
	for _, due := range n.link.notices.due(term, min(commit, limit), urgent) {
		n.wg.Go(func() { n.link.notify(due) })
	}
}

// spreadCommits sends notices when no more entries follow. Owned by Start, ends with Close.
func (n *Node) spreadCommits() {
	defer n.wg.Done()
	delay := time.NewTimer(0)
	defer delay.Stop()
	for {
		select {
		case <-n.link.notices.wake:
		case <-n.link.notices.urgent:
			n.sendNotices(math.MaxUint64, true)
			continue
		case <-n.stop:
			return
		}
		waiting := n.raft.CommitIndex() // a later one has its own delay
		delay.Reset(noticeDelay)
		select {
		case <-delay.C:
			if n.proposer.stats().InFlightBytes > 0 { // The next entry carries the index.
				signal(n.link.notices.wake)
				continue
			}
			n.sendNotices(waiting, false)
			if n.raft.CommitIndex() > waiting { // only the proposer's entries signal after their commit
				signal(n.link.notices.wake)
			}
		case <-n.link.notices.urgent:
			n.sendNotices(math.MaxUint64, true)
		case <-n.stop:
			return
		}
	}
}

// awaitFollowers waits until the voters that answer this leader know that everything up to now
// is committed: a client that got its answer then finds the change on them too. It waits for
// noticeWait at most, so that a slow follower does not delay clients. A member without a vote may be far away.
func (n *Node) awaitFollowers(ctx context.Context) {
	term, commit, leads := n.leadingCommit()
	if !leads {
		return
	}
	n.link.notices.hurry(commit)
	signal(n.link.notices.urgent)
	near := n.link.answering(n.otherVoters(), n.cfg.HeartbeatTimeout/2)
	late := time.NewTimer(noticeWait)
	defer late.Stop()
	for {
		lacks, changed := n.link.notices.lacking(near, term, commit)
		if !lacks {
			return
		}
		select {
		case <-changed:
			signal(n.link.notices.urgent) // one that lacked the entry may have it now
		case <-late.C:
			return
		case <-ctx.Done():
			return
		case <-n.stop:
			return
		}
	}
}

// signal wakes the loop that waits for c; it is woken once for any number of signals.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
