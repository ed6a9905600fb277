package raftnode

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// logEnd corrects where Raft thinks that its log ends. Raft empties the log when it installs a
// snapshot, but keeps the index and term of its last entry in memory. If that entry was never
// committed and lies at or behind the snapshot's end, Raft refuses all entries that follow the
// snapshot, and the leader sends the snapshot again and again.
//
// Raft changes that memory only when it stores entries. So it is given a marker with the index and
// term of the snapshot's last entry, which replaces the entries that are gone and is not stored.
type logEnd struct {
	empty   func() bool   // whether the log store has no entry
	marking atomic.Uint64 // the index of the marker that Raft is handling, else 0
}

// endMarker is the type of a marker. It is never stored or sent.
const endMarker raft.LogType = 0xff

// correct makes Raft's log end with the entry that a request follows, which is the last one of the
// installed snapshot, unless entries have been stored since.
func (e *logEnd) correct(next *raft.AppendEntriesRequest, ask func(any) raft.RPCResponse) {
	if !e.empty() {
		return
	}
	e.marking.Store(next.PrevLogEntry)
	defer e.marking.Store(0)
	// What Raft refuses here, such as a former leader's term, it refuses in the next request too.
	ask(&raft.AppendEntriesRequest{
		RPCHeader: next.RPCHeader,
		Term:      next.Term,
		Entries:   []*raft.Log{{Index: next.PrevLogEntry, Term: next.PrevLogTerm, Type: endMarker}},
	})
}

// replaces reports whether a marker for this index is being handled. e may be nil.
func (e *logEnd) replaces(index uint64) bool {
	return e != nil && index > 0 && e.marking.Load() == index
}
