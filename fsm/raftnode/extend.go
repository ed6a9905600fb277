package raftnode

import (
	"slices"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// maxExtendedEntries bounds a replication call to which entries are added.
const maxExtendedEntries = 2048

// extend adds entries to a request that was postponed, and to a full request for a member without a vote. Nothing waits
// for such a member, so entries stay small however far away it is, and maxAppendEntries for each round trip of 50 ms
// would be 320 per second.
//
// The caller must check afterwards that the request's term has not ended. A leader's log only grows during its term, so
// the result is then a request that Raft could have made.
func (n *Node) extend(id raft.ServerID, args *raft.AppendEntriesRequest, postponed bool) {
	switch {
	case postponed:
		r := n.running.Load()
		if r != nil {
			args.LeaderCommitIndex = r.CommitIndex()
			n.addEntries(args, r.LastIndex())
		}
	case len(args.Entries) >= maxAppendEntries && !slices.Contains(n.otherVoters(), id):
		n.addEntries(args, args.LeaderCommitIndex)
	}
}

func (n *Node) addEntries(args *raft.AppendEntriesRequest, upTo uint64) {
	size := sizeOf(args.Entries)
	for size < maxAppendBytes && len(args.Entries) < maxExtendedEntries && lastOf(args) < upTo {
		e := new(raft.Log)
		if n.logs.GetLog(lastOf(args)+1, e) != nil {
			return // It was compacted. Raft's next request finds that out.
		}
		args.Entries = append(args.Entries, e)
		size += raftlog.EntrySize(e)
	}
}

func sizeOf(entries []*raft.Log) (size int64) {
	for _, e := range entries {
		size += raftlog.EntrySize(e)
	}
	return size
}
