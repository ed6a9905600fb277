package raftnode

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// errSuspended is the error of Raft's own calls while this node is suspended (see watchdog.go).
var errSuspended = errors.New("raftnode: this node sends no Raft requests until its disk recovers")

// errDeposed is the error of a call that Raft makes for a term that has ended.
var errDeposed = errors.New("raftnode: this node no longer leads")

// link is Raft's transport with some additions. It calls peers at their current addresses, which
// Raft learns only from a leader (F59). It passes on only votes that count (see ballots). It
// retries snapshots until the follower has fetched their log bytes (see install.go). It records
// each peer's last answer, which Raft does not export. And it can be shut in one direction: calls
// from this node fail at once, calls from others still reach it. While it is shut, no peer gets a
// heartbeat or a vote request from this node, so it neither leads nor stands for election; it can
// still follow. Raft has no switch for that, and its main loop may be stuck in a write at that
// moment.
type link struct {
	raft.Transport
	shut    atomic.Bool
	now     func() time.Time
	ballots *ballots
	addr    func(nodeID string) string // where a peer is now, "" when unknown; nil: as Raft says
	asked   sync.Map                   // address → id of the node that was last called there
	intake  *intake
	term    func() uint64 // Raft's
	leads   func(term uint64, id raft.ServerID) bool
	stop    <-chan struct{}
	obeyed  atomic.Uint64 // the newest term whose leader has chosen this node as the next one
	led     atomic.Uint64 // a term in which this process has led, normally the newest
	// turn and campaigns order the candidates after a leader has ended (see deadleader.go)
	turn            func(term uint64) (from, until time.Time)
	campaigns       func(term uint64) bool
	outranksRival   func() bool   // see rival.go
	longestCampaign time.Duration // after this time, Raft has asked for pre-votes again
	lease           *lease        // gets each answer; nil: not needed
	// heartbeatTimeout is that of the node at an address, 0 when it is not known
	heartbeatTimeout func(address string) time.Duration
	notices          *commitNotices
	idle             chan func() // to a goroutine of beside that has nothing to do
	// extend adds entries to a request of Raft's (see extend.go); nil: none
	extend func(id raft.ServerID, args *raft.AppendEntriesRequest, postponed bool)

	mu    sync.Mutex
	peers map[raft.ServerID]contact // guarded by mu
}

type contact struct {
	at     time.Time // of the last answer
	stored time.Time // of the last one to a call that names entries: its log was equal to ours up to there
	last   uint64
}

func newLink(t raft.Transport, b *ballots, addr func(string) string, now func() time.Time) *link {
	return &link{
		Transport: t,
		ballots:   b,
		idle:      make(chan func()),
		addr:      addr,
		now:       now,
		term:      func() uint64 { return 0 },
		peers:     map[raft.ServerID]contact{},
		notices:   newCommitNotices(),
	}
}

func (l *link) note(id raft.ServerID, last uint64) {
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.peers[id]
	c.at = now
	if last > 0 {
		c.stored, c.last = now, max(c.last, last)
	}
	l.peers[id] = c
}

// forget drops a peer's answers of earlier terms: its log may have been truncated since.
func (l *link) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.peers)
}

// answering are those of the given servers that have answered within the last while.
func (l *link) answering(among []raft.ServerID, within time.Duration) (ids []raft.ServerID) {
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range among {
		if now.Sub(l.peers[id].at) < within {
			ids = append(ids, id)
		}
	}
	return ids
}

func (l *link) contactOf(id raft.ServerID) contact {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peers[id]
}

// where is the address to reach id at. A leader has the configuration changed when a node moves,
// but when all nodes have moved, none can be elected with the old addresses.
func (l *link) where(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	nodeID, _ := splitServerID(id)
	at := configured
	if l.addr != nil {
		if now := l.addr(nodeID); now != "" {
			at = raft.ServerAddress(now)
		}
	}
	if was, ok := l.asked.Load(string(at)); !ok || was.(string) != nodeID {
		l.asked.Store(string(at), nodeID)
	}
	return at
}

// maxAppendBytes bounds one replication call, which carries one entry at least. Raft counts entries
// only, and sixteen of 1 MiB do not pass a link of 1 MB/s before the call's deadline: Raft would
// send them again and again.
const maxAppendBytes = 4 << 20

// AppendEntries implements raft.Transport. It sends as many entries as one call may carry: Raft
// continues behind the last one that is in args when the call returns.
func (l *link) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	postponed := l.notices.postpone(id, args)
	if l.shut.Load() {
		return errSuspended
	}
	if l.extend != nil {
		l.extend(id, args, postponed)
	}
	// Raft's goroutine for a follower may outlive the leadership. What it has read from the log since
	// the term changed may be partly this node's entries and partly the next leader's.
	if l.term() > args.Term {
		return errDeposed
	}
	l.led.Store(args.Term)
	args.Entries = firstBytes(args.Entries, maxAppendBytes)
	boundCommit(args) // followers of earlier builds do not
	var began time.Duration
	if l.lease != nil {
		began = l.lease.clock()
	}
	sent := l.presentTo(id, args)
	names := lastOf(args) > 0 // heartbeats name no entry
	if names {
		l.notices.begin(id, args)
	}
	at := l.where(id, target)
	var err error
	if sent != nil {
		*resp, began = sent.resp, sent.began
	} else {
		err = l.Transport.AppendEntries(id, at, args, resp)
	}
	if err == nil {
		err = l.checkAnswerer(id, at, raft.ServerID(resp.ID), args.Term)
	}
	if names {
		l.notices.end(id, target, args, err == nil && resp.Success && resp.Term == args.Term)
	}
	// A stranger at the address is not the voter whose vote is bound.
	if err == nil && l.lease != nil && resp.Success && resp.Term == args.Term &&
		(len(resp.ID) == 0 || raft.ServerID(resp.ID) == id) {
		l.lease.answered(id, args.Term, began, l.heartbeatTimeout(string(at)))
		if len(args.Entries) > 0 {
			voters, _ := l.lease.voters()
			l.notices.noteCopy(id, args, voters, l.lease.clock()-began)
		}
	}
	if err == nil { // in a newer term too: Raft's next call then ends this leadership
		var last uint64
		if resp.Success { // up to here its log is equal to ours; resp.LastLog may lie beyond that
			last = args.PrevLogEntry
			if n := len(args.Entries); n > 0 {
				last = args.Entries[n-1].Index
			}
		}
		l.note(id, last)
	}
	if err != nil && names {
		l.awaitHeartbeat(id, args.Term)
	}
	return err
}

// checkAnswerer refuses the answer of another node that has a member's address now. Raft would count
// that node's copy of an entry twice.
//
// It also refuses the answer of a member that was wiped. That node has forgotten its term, so it would follow a leader
// that its former self has helped to depose. And its former data may come back, and elect a node without these entries.
// The exception is the second of two voters, once it has elected this leader: each majority includes this leader then.
func (l *link) checkAnswerer(asked raft.ServerID, at raft.ServerAddress, answered raft.ServerID, term uint64) error {
	if answered == "" || answered == asked {
		return nil
	}
	want, _ := splitServerID(asked)
	if got, _ := splitServerID(answered); got != want {
		return fmt.Errorf("raftnode: node %s answers at %s, the address of node %s", got, at, want)
	}
	if !l.ballots.isPartner(answered, term) {
		return fmt.Errorf("raftnode: node %s has lost its data, so it counts again only as a new member", want)
	}
	return nil
}

// heartbeatPoll is how often a failed call looks for an answered heartbeat.
const heartbeatPoll = 20 * time.Millisecond

// awaitHeartbeat keeps a replication call that has failed until the peer answers heartbeats again. Raft waits longer
// after each failure, up to ten seconds, so a node that came back would get no entries for that time, and could not
// serve clients.
func (l *link) awaitHeartbeat(id raft.ServerID, term uint64) {
	failed := l.now()
	tick := time.NewTicker(heartbeatPoll)
	defer tick.Stop()
	for l.leads(term, id) && !l.contactOf(id).at.After(failed) {
		select {
		case <-tick.C:
		case <-l.stop:
			return
		}
	}
}

// firstBytes is a head of entries of at most limit bytes, the first one in any case.
func firstBytes(entries []*raft.Log, limit int64) []*raft.Log {
	for i, e := range entries {
		if limit -= raftlog.EntrySize(e); limit < 0 && i > 0 {
			return entries[:i]
		}
	}
	return entries
}

// AppendEntriesPipeline implements raft.Transport: never (F91).
func (l *link) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// RequestVote implements raft.Transport.
func (l *link) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if l.shut.Load() {
		return errSuspended
	}
	args = chosenIn(l.obeyed.Load(), args)
	err := l.Transport.RequestVote(id, l.where(id, target), args, resp)
	resp.Granted = l.ballots.counts(false, args.Term, id, resp.ID, err == nil && resp.Granted)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (l *link) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if l.shut.Load() {
		return errSuspended
	}
	t, ok := l.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("raftnode: the transport has no pre-vote")
	}
	return l.askInTurn(args.Term, resp, func() error {
		if l.shut.Load() { // The node may have been suspended while it waited.
			return errSuspended
		}
		err := t.RequestPreVote(id, l.where(id, target), args, resp)
		resp.Granted = l.ballots.counts(true, args.Term, id, resp.ID, err == nil && resp.Granted)
		return err
	})
}

// Close implements raft.WithClose.
func (l *link) Close() error {
	if c, ok := l.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}
