package peers

import (
	"time"

	"raftmq/membership"
)

// answersWithin is how recently a voter must have answered the leader to count as one that can store.
const answersWithin = 2 * time.Second

// DisksFull reports whether this node leads and so many voters' disks are full that no majority could store a message.
func (p *Peers) DisksFull() bool { return p.disksFull.Load() }

// CheckDisks announces by gossip whether this node's disk is full, and updates DisksFull. Without it, a leader with
// free space would accept messages until its followers' Raft logs had no space. They would stop, and reads, offsets and
// the quorum with them.
func (p *Peers) CheckDisks(ownFull bool) {
	if p.cfg.Members.Self().DiskFull != ownFull {
		if err := p.cfg.Members.UpdateTags(func(t *membership.Tags) { t.DiskFull = ownFull }); err != nil {
			p.cfg.Logger.Warn("could not announce by gossip that the disk is full", "full", ownFull, "error", err)
		}
	}
	full := p.cfg.Raft.State().Ready && p.majorityFull(ownFull)
	switch was := p.disksFull.Swap(full); {
	case full && !was:
		p.cfg.Logger.Warn("a majority has no free disk space, so messages are refused")
	case was && !full:
		p.cfg.Logger.Info("a majority has free disk space again")
	}
}

// majorityFull reports whether a majority could store messages if no disk were full, but cannot now. A voter that does
// not answer this leader counts as neither.
func (p *Peers) majorityFull(ownFull bool) bool {
	servers, _ := p.cfg.Raft.Servers()
	heard := map[string]time.Time{}
	for _, c := range p.cfg.Raft.Contacts() {
		heard[c.ID] = c.At
	}
	voters, able, full := 0, 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		m, _ := p.cfg.Members.Member(s.ID)
		switch own := s.ID == p.cfg.Self; {
		case !own && time.Since(heard[s.ID]) > answersWithin:
		case own && ownFull, !own && m.DiskFull && m.Incarnation == s.Incarnation:
			full++
		default:
			able++
		}
	}
	return able <= voters/2 && able+full > voters/2
}
