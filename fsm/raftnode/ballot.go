package raftnode

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ballots decides whether a granted vote counts. Raft counts an answer as that of the server that
// it asked, even if another node has that address now. A node that was wiped, or that took over
// another one's address, is a stranger there: it does not have the entries that the server
// acknowledged, and its vote together with that of a node that lags would elect a leader without
// acknowledged entries (amnesia). So each answer carries the id of the node that gave it.
//
// A stranger's vote counts when every voter that was asked has granted, by itself or through a
// stranger: then the candidate's log is at least as new as any that there is. That is enough as
// long as fewer than a majority are strangers, since one of the others holds each committed entry.
// When a majority has lost its data (F57), entries may be gone that the candidate never had, so no
// node leads until an operator has accepted that (Recover).
//
// The candidate's configuration can be outdated or uncommitted too. Exactly half of its voters can be a majority of a
// configuration with one voter more or less. So half of the voters already count as a lost majority, unless the
// candidate is one of two voters and knows that no other configuration was in use.
type ballots struct {
	voters    func() []raft.ServerID // the other voters of the latest configuration
	isCurrent func() bool            // no other configuration than the latest can be in use (Node.hasCurrentVoters)
	patience  time.Duration          // a stranger's vote waits so long for the other answers
	logger    hclog.Logger
	now       func() time.Time

	mu     sync.Mutex
	rounds [2]*round       // the latest vote and pre-vote
	lost   []raft.ServerID // guarded by mu: a majority that has lost its data, as the latest round found it
	warned time.Time
}

func newBallots(voters func() []raft.ServerID, patience time.Duration, logger hclog.Logger) *ballots {
	return &ballots{
		voters:    voters,
		isCurrent: func() bool { return false },
		patience:  patience,
		logger:    logger,
		now:       time.Now,
	}
}

// round is one term's vote or pre-vote; guarded by ballots.mu.
type round struct {
	term    uint64
	granted map[raft.ServerID]bool
	// strangers are those in whose place another node has granted
	strangers map[raft.ServerID]bool
	// partner is the stranger whose vote has counted for the only other voter
	partner raft.ServerID
	changed chan struct{} // closed and replaced at each answer
}

// ballotRepeat is the least time between two warnings.
const ballotRepeat = time.Minute

// counts records the answer from asked's address and reports whether it is a granted vote that
// counts.
func (b *ballots) counts(pre bool, term uint64, asked raft.ServerID, answered []byte, granted bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(answered) > 0 && raft.ServerID(answered) == asked && slices.Contains(b.lost, asked) {
		b.lost = nil // it is there, with its data
	}
	r := b.round(pre, term)
	r.granted[asked] = granted
	close(r.changed)
	r.changed = make(chan struct{})
	if !granted || len(answered) == 0 || raft.ServerID(answered) == asked {
		return granted
	}
	r.strangers[asked] = true
	late := time.NewTimer(b.patience)
	defer late.Stop()
	for {
		all, refused := b.unanimous(r)
		if all && b.majorityLost(r) {
			return false
		}
		if all {
			if b.areTwoVoters() {
				r.partner = raft.ServerID(answered)
			}
			return true
		}
		if !refused {
			changed := r.changed
			b.mu.Unlock()
			select {
			case <-changed:
			case <-late.C:
				refused = true
			}
			b.mu.Lock()
		}
		if refused {
			if now := b.now(); now.Sub(b.warned) >= ballotRepeat {
				b.warned = now
				b.logger.Warn("vote not counted: the node at this address has lost its data, or is another node",
					"asked", asked, "answered", string(answered), "term", term)
			}
			return false
		}
	}
}

// isPartner reports whether a stranger has elected this node for a term in place of the only other voter.
func (b *ballots) isPartner(stranger raft.ServerID, term uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.rounds[0]
	return r != nil && r.term == term && r.partner == stranger && b.areTwoVoters()
}

func (b *ballots) areTwoVoters() bool { return len(b.voters()) == 1 }

func (b *ballots) round(pre bool, term uint64) *round {
	i := 0
	if pre {
		i = 1
	}
	if r := b.rounds[i]; r != nil && r.term == term {
		return r
	}
	b.rounds[i] = &round{
		term:      term,
		granted:   map[raft.ServerID]bool{},
		strangers: map[raft.ServerID]bool{},
		changed:   make(chan struct{}),
	}
	return b.rounds[i]
}

// majorityLost reports whether entries can have been committed without any voter that has answered for itself, and
// records the voters for which strangers have answered.
func (b *ballots) majorityLost(r *round) bool {
	b.lost = nil
	strangers, voters := len(r.strangers), len(b.voters())+1
	if 2*strangers < voters || b.areTwoVoters() && b.isCurrent() {
		return false
	}
	b.lost = slices.Sorted(maps.Keys(r.strangers))
	if now := b.now(); now.Sub(b.warned) >= ballotRepeat {
		b.warned = now
		if 2*strangers == voters {
			b.logger.Warn("half of the voters have lost their data, so this node does not lead: another node may hold "+
				"newer acknowledged messages", "lost", b.lost)
		} else {
			b.logger.Error("a majority of the voters has lost its data: this node does not lead until an operator "+
				"accepts that acknowledged messages may be lost", "lost", b.lost)
		}
	}
	return true
}

// lostMajority is the majority that has lost its data, nil when there is none.
func (b *ballots) lostMajority() []raft.ServerID {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lost
}

// unanimous reports whether all voters have granted, or one has not.
func (b *ballots) unanimous(r *round) (all, refused bool) {
	voters := b.voters()
	all = len(voters) > 0
	for _, id := range voters {
		granted, answered := r.granted[id]
		all = all && granted
		refused = refused || answered && !granted
	}
	return all, refused
}
