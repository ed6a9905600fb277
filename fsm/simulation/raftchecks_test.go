package simulation

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"raftmq/fsm"
	"raftmq/fsm/command"
)

// The names of the checks. The first five are Raft's safety properties, and docs/internals/invariants.md has the next
// six.
const (
	checkElection     = "election safety"
	checkMatching     = "log matching"
	checkCompleteness = "leader completeness"
	checkApplied      = "state machine safety"
	checkTerms        = "terms and votes never go back"
	checkDurable      = "Quorum-Durable"
	checkBytes        = "Same-Bytes"
	checkIndex        = "Index-With-Bytes"
	checkFlush        = "Flush-Before-Truncate"
	checkLease        = "Lease-Before-Answer"
	checkAccounted    = "Accounted-For"
	checkAcknowledged = "nothing acknowledged is lost"
	checkRefused      = "nothing refused is stored"
	checkSums         = "running sums of replicas agree"
	checkResume       = "writes resume"
	checkConverge     = "all members catch up"
	checkBounded      = "the Raft log is bounded"
	checkRuns         = "a node with a sound disk runs"
)

// position names an entry.
type position struct{ index, term uint64 }

func positionOf(l *raft.Log) position { return position{l.Index, l.Term} }

func (p position) String() string { return fmt.Sprintf("%d@%d", p.index, p.term) }

// history is what all nodes together have done. The checks compare each step of a node with it.
type history struct {
	disks   map[raft.ServerID]*raftDisk // of wiped machines too
	entries map[position]knownEntry     // all that any node has stored or sent
	leaders map[uint64]raft.ServerID    // by term
	term    uint64                      // the newest that had a leader
	votes   map[ballot]raft.ServerID

	configurations map[position]raft.Configuration
	configuration  position // the newest that was applied

	committed []uint64                   // the term of each entry up to the newest that was applied
	results   map[uint64]command.Results // of each entry that was applied
	progress  map[uint64]fsm.Progress    // what each of them added to the running sums
	ends      map[uint64]int64           // the end of the commit log after each entry that added bytes
	bytes     []byte                     // the commit log
}

type knownEntry struct {
	kind     raft.LogType
	data     []byte
	previous uint64 // the term of the entry before it
}

type ballot struct {
	voter raft.ServerID
	term  uint64
}

func newHistory() history {
	return history{
		disks:          map[raft.ServerID]*raftDisk{},
		entries:        map[position]knownEntry{},
		leaders:        map[uint64]raft.ServerID{},
		votes:          map[ballot]raft.ServerID{},
		configurations: map[position]raft.Configuration{},
		committed:      []uint64{0},
		results:        map[uint64]command.Results{},
		progress:       map[uint64]fsm.Progress{},
		ends:           map[uint64]int64{},
	}
}

func (h *history) lastCommitted() position {
	last := len(h.committed) - 1
	return position{uint64(last), h.committed[last]}
}

func (h *history) isCommitted(at position) bool {
	return at.index < uint64(len(h.committed)) && h.committed[at.index] == at.term
}

func nodeOf(id raft.ServerID) string {
	name, _, _ := strings.Cut(string(id), "/")
	return name
}

// actsAsLeaderLocked is called when a process sends a leader's request, or creates an entry, in a term.
func (p *process) actsAsLeaderLocked(term uint64) {
	w, h := p.w, &p.w.history
	leader, known := h.leaders[term]
	if !w.checkLocked(checkElection, !known || leader == p.id) {
		w.failLocked(checkElection, "%s acts as the leader of term %d, which %s leads", p.id, term, leader)
	}
	if known {
		return
	}
	h.leaders[term] = p.id
	p.votedLocked(term, p.id)
	if term < h.term {
		return // it was elected before the newest leader, and paused
	}
	w.noteLocked(p.machine, "LEADS term %d", term)
	w.tally.events["elected leader"]++
	if h.term > 1 && nodeOf(h.leaders[h.term]) != p.name {
		w.tally.leaderChanges++
	}
	h.term = term
	signal(w.wake)
	if last := h.lastCommitted(); !w.checkLocked(checkCompleteness, p.disk.has(last)) {
		w.failLocked(checkCompleteness, "%s leads term %d without the committed entry %v", p.id, term, last)
	}
	w.checkLeasesLocked()
}

func (p *process) votedLocked(term uint64, candidate raft.ServerID) {
	w, key := p.w, ballot{p.id, term}
	if earlier, voted := w.history.votes[key]; !w.checkLocked(checkTerms, !voted || earlier == candidate) {
		w.failLocked(checkTerms, "%s votes for %s and for %s in term %d", p.id, earlier, candidate, term)
	}
	w.history.votes[key] = candidate
}

// checkEntriesLocked checks that entries with the same index and term are equal and follow equal entries. By induction
// the logs that hold them are then equal up to there.
func (p *process) checkEntriesLocked(previous uint64, logs []*raft.Log) {
	w, h := p.w, &p.w.history
	for _, l := range logs {
		at := positionOf(l)
		e, known := h.entries[at]
		if !known {
			p.actsAsLeaderLocked(l.Term)
			e = knownEntry{l.Type, l.Data, previous}
			if h.entries[at] = e; l.Type == raft.LogConfiguration {
				h.configurations[at] = raft.DecodeConfiguration(l.Data)
			}
		}
		if !w.checkLocked(checkMatching, e.kind == l.Type && bytes.Equal(e.data, l.Data) && e.previous == previous) {
			w.failLocked(checkMatching, "%s has %v as a %v of %d bytes after term %d, another node as a %v of %d "+
				"bytes after term %d", p.id, at, l.Type, len(l.Data), previous, e.kind, len(e.data), e.previous)
		}
		previous = l.Term
	}
}

func (p *process) checkSentLocked(request any) {
	if p.dead {
		return
	}
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		p.actsAsLeaderLocked(r.Term)
		p.checkEntriesLocked(r.PrevLogTerm, r.Entries)
	case *raft.InstallSnapshotRequest:
		p.actsAsLeaderLocked(r.Term)
	}
}

// checkAnswerLocked checks an answer against the disk. term was on the disk when the request arrived.
func (p *process) checkAnswerLocked(from *process, request any, answer raft.RPCResponse, term uint64) {
	w := p.w
	if p.dead || answer.Error != nil {
		return
	}
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		if !answer.Response.(*raft.AppendEntriesResponse).Success {
			w.noteLocked(p.machine, "-> n%d rejects", from.number)
			return
		}
		if !w.checkLocked(checkTerms, r.Term >= term) {
			w.failLocked(checkTerms, "%s follows %s in term %d after it has saved term %d", p.id, from.id, r.Term, term)
		}
		if n := len(r.Entries); n > 0 && !w.checkLocked(checkDurable, p.disk.has(positionOf(r.Entries[n-1]))) {
			w.failLocked(checkDurable, "%s acknowledges %v, which is not on its disk", p.id, positionOf(r.Entries[n-1]))
		}
	case *raft.RequestVoteRequest:
		if !answer.Response.(*raft.RequestVoteResponse).Granted {
			return
		}
		w.noteLocked(p.machine, "-> n%d grants its vote in term %d", from.number, r.Term)
		p.votedLocked(r.Term, from.id)
		own, theirs := p.disk.end(), position{r.LastLogIndex, r.LastLogTerm}
		older := theirs.term < own.term || theirs.term == own.term && theirs.index < own.index
		if own.term < r.Term && !w.checkLocked(checkCompleteness, !older) {
			w.failLocked(checkCompleteness, "%s, whose log ends with %v, votes in term %d for %s, whose log ends "+
				"with %v", p.id, own, r.Term, from.id, theirs)
		}
	}
}

func (p *process) checkSavedLocked(key string, value uint64) {
	w := p.w
	if p.dead || key != keyTerm && key != keyVoteTerm {
		return
	}
	if key == keyTerm {
		w.noteLocked(p.machine, "saves term %d", value)
	} else {
		w.noteLocked(p.machine, "saves that it votes in term %d", value)
	}
	if before := p.disk.numbers[key]; !w.checkLocked(checkTerms, value >= before) {
		w.failLocked(checkTerms, "%s lowers its %s from %d to %d", p.id, key, before, value)
	}
}

func (p *process) checkStoredLocked(logs []*raft.Log) {
	if p.dead {
		return
	}
	w, first, last := p.w, logs[0], logs[len(logs)-1]
	w.noteLocked(p.machine, "stores %d@%d to %d@%d", first.Index, first.Term, last.Index, last.Term)
	w.tally.largestRaftLog = max(w.tally.largestRaftLog, len(p.disk.entries)+len(logs))
	var previous uint64
	switch before, covered := p.disk.entry(first.Index-1), p.disk.covered(); {
	case before != nil:
		previous = before.Term
	case covered.index == first.Index-1:
		previous = covered.term
	case covered.index > first.Index-1:
		previous = w.history.committed[first.Index-1]
	default:
		w.failLocked(checkMatching, "%s stores %v, and has nothing after %v", p.id, positionOf(first), covered)
	}
	p.checkEntriesLocked(previous, logs)
}

// checkDeletedLocked checks that a committed entry is deleted only if a snapshot and the store replace it.
func (p *process) checkDeletedLocked(from, to uint64) {
	if p.dead {
		return
	}
	w, covered := p.w, p.disk.covered()
	w.noteLocked(p.machine, "deletes entries %d to %d", from, to)
	if next := max(from, covered.index+1); next <= to {
		w.tally.events["cut of a Raft log's end"]++
		if at := positionOf(p.disk.entry(next)); !w.checkLocked(checkDurable, !w.history.isCommitted(at)) {
			w.failLocked(checkDurable, "%s deletes the committed entry %v, its snapshot is at %v", p.id, at, covered)
		}
	}
	if from <= covered.index {
		w.tally.events["compaction"]++
		p.checkFlushedLocked(covered.index)
	}
}

func (p *process) checkSnapshotLocked(at position) {
	if p.dead {
		return
	}
	w := p.w
	w.noteLocked(p.machine, "stores a snapshot at %d@%d", at.index, at.term)
	w.tally.events["stored snapshot"]++
	// The state machine does not see a barrier, which may be the last entry of a snapshot.
	w.commitLocked(p, at)
}

// commitLocked is called when a process treats an entry, and so all before it, as committed.
func (w *world) commitLocked(p *process, at position) {
	h := &w.history
	if last := h.lastCommitted(); at.index > last.index {
		w.checkQuorumLocked(p, at)
		h.committed = append(h.committed, make([]uint64, at.index-last.index)...)
		for ; at.index > last.index; at = (position{at.index - 1, h.entries[at].previous}) {
			h.committed[at.index] = at.term
			if _, ok := h.configurations[at]; ok && at.index > h.configuration.index {
				h.configuration = at
			}
		}
	}
	if !w.checkLocked(checkApplied, h.isCommitted(at)) {
		w.failLocked(checkApplied, "%s applies %v, and another node has applied term %d at that index", p.id, at,
			h.committed[at.index])
	}
}

// checkQuorumLocked checks that an entry is on the disks of a majority of the voters, in one of the configurations that
// its leader may have had. A wiped machine answers in place of its former self until that is removed.
func (w *world) checkQuorumLocked(p *process, at position) {
	h, durable := &w.history, false
	for from, c := range h.configurations {
		if from.index < h.configuration.index || durable {
			continue
		}
		voters, copies := 0, 0
		for _, s := range c.Servers {
			if s.Suffrage != raft.Voter {
				continue
			}
			if voters++; h.disks[s.ID].has(at) || w.machineAt(string(s.Address)).disk.has(at) {
				copies++
			}
		}
		durable = copies > voters/2
	}
	if !w.checkLocked(checkDurable, durable) {
		w.failLocked(checkDurable, "%s applies %v, which is not on the disks of a majority", p.id, at)
	}
}

// checkLeasesLocked checks that no node is certain to lead after a newer leader has begun.
func (w *world) checkLeasesLocked() {
	for _, m := range w.machines {
		p := m.process
		if p == nil || !p.state.Ready {
			continue
		}
		if !w.checkLocked(checkLease, p.node.State().Term >= w.history.term || !p.node.Certain()) {
			w.failLocked(checkLease, "%s is certain that it leads term %d, and %s leads term %d", p.id, p.state.Term,
				w.history.leaders[w.history.term], w.history.term)
		}
	}
}
