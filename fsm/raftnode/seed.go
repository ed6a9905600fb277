package raftnode

import (
	"errors"
	"fmt"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// Seed makes the Raft folder of a node of a new cluster that begins with a snapshot: what the state
// machine held at an entry of another cluster's log. All of the new cluster's first members are
// seeded with the same state, index, term and servers. The folder and its snapshots must be empty.
func Seed(dir string, snapshots raft.SnapshotStore, index, term uint64, servers []Server, state []byte) error {
	if list, err := snapshots.List(); err != nil || len(list) > 0 {
		return errors.Join(fmt.Errorf("%w: it has snapshots: %s", raftlog.ErrNotEmpty, dir), err)
	}
	// The term comes first: with a snapshot of an unknown term, the node would elect leaders in past terms.
	if err := raftlog.Begin(dir, term); err != nil {
		return err
	}
	var c raft.Configuration
	for _, s := range servers {
		suffrage := raft.Nonvoter
		if s.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{
			Suffrage: suffrage,
			ID:       serverID(s.ID, s.Incarnation),
			Address:  raft.ServerAddress(s.RaftAddr),
		})
	}
	meta := raft.SnapshotMeta{Index: index, Term: term, Configuration: c, ConfigurationIndex: index}
	return raftlog.WriteSnapshot(snapshots, meta, state)
}
