package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A commit needs only a majority, but each replication call costs a sync and several wake-ups. So a follower is called
// less often while its copy is surplus: a majority had its latest entries before it responded. Its next call then
// carries all entries that have come meanwhile. If the other follower has stalled, that call completes the majority,
// and the follower is called at once again.
const (
	// From the beginning of a surplus call to the next call, surplusFactor times the call's duration passes, within
	// these bounds. A follower that stalls delays commits by at most that time.
	surplusFactor                           = 6
	surplusInterval, longestSurplusInterval = 5 * time.Millisecond, 20 * time.Millisecond
	// surplusBytes is the size from which a call is worth its cost, and is not postponed.
	surplusBytes = 64 << 10
	// surplusFollowers is the number of voting followers with which calls are postponed. With more followers, a
	// candidate that lacks entries may still win, so elections could not skip it (see rival.go).
	surplusFollowers = 2
)

// noteCopy records that a follower has accepted the entries of a call that took so long. voters are all voters but
// the leader. The first follower to hold an entry is never postponed, so a majority always gets entries at once.
func (c *commitNotices) noteCopy(
	id raft.ServerID, args *raft.AppendEntriesRequest, voters []raft.ServerID, took time.Duration,
) {
	c.mu.Lock()
	defer c.mu.Unlock()
	surplus := len(voters) == surplusFollowers && slices.ContainsFunc(voters, func(voter raft.ServerID) bool {
		other := c.peers[voter]
		return voter != id && other != nil && other.copied.covers(args)
	})
	p := c.peers[id]
	p.copied = copied{args.Term, lastOf(args)}
	p.nextCall = time.Time{}
	if surplus && p.copied.index >= c.awaited {
		interval := min(max(surplusFactor*took, surplusInterval), longestSurplusInterval)
		p.nextCall = time.Now().Add(interval - max(took, 0))
	}
}

// copied is the last entry that a follower has accepted, and the term of that call.
type copied struct{ term, index uint64 }

func (c copied) covers(args *raft.AppendEntriesRequest) bool {
	return c.term == args.Term && c.index >= lastOf(args)
}

// postponedFor returns how long the follower's next call must still wait. The result may be negative.
func (p *notified) postponedFor() time.Duration {
	if p == nil || p.nextCall.IsZero() {
		return 0
	}
	return time.Until(p.nextCall)
}

// postpone waits until it is time for a call to a follower, and reports whether it has waited. Heartbeats and the
// calls to a follower that is far behind never wait.
func (c *commitNotices) postpone(id raft.ServerID, args *raft.AppendEntriesRequest) bool {
	if lastOf(args) == 0 || len(args.Entries) >= maxAppendEntries || sizeOf(args.Entries) >= surplusBytes {
		return false
	}
	c.mu.Lock()
	wait, hurried := c.peers[id].postponedFor(), c.hurried
	c.mu.Unlock()
	if wait <= 0 {
		return false
	}
	select {
	case <-time.After(wait):
	case <-hurried:
	}
	return true
}

// hurry has all followers called at once until they have the entries up to an index.
func (c *commitNotices) hurry(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaited = max(c.awaited, index)
	for _, p := range c.peers {
		p.nextCall = time.Time{}
	}
	close(c.hurried)
	c.hurried = make(chan struct{})
}
