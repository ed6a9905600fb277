package datadir

import (
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Stopped is what the folder of a stopped node says about the node and its group.
type Stopped struct {
	Identity
	raftnode.Folder

	dir       Dir
	snapshots raft.SnapshotStore
}

// Inspect reads the folder of a stopped node.
func (d Dir) Inspect() (s *Stopped, err error) {
	s = &Stopped{dir: d}
	if s.Identity, err = d.ReadIdentity(); err != nil {
		return nil, err
	}
	// Only the snapshots' own descriptions are read here. The next start checks whether their log is complete.
	if s.snapshots, err = d.OpenSnapshots(hclog.NewNullLogger()); err != nil {
		return nil, err
	}
	s.Folder, err = raftnode.Inspect(d.Raft(), s.snapshots)
	return s, err
}

// Others returns the ids of all members except this folder's node.
func (s *Stopped) Others() []string {
	others := []string{}
	for _, m := range s.Servers {
		if m.ID != s.NodeID || m.Incarnation != s.Incarnation {
			others = append(others, m.ID)
		}
	}
	return others
}

// Recover makes the node the only voter of its group. The other members are kept out if they come back with their old
// data, and their addresses are forgotten.
func (s *Stopped) Recover() (err error) {
	entry := command.AppendEntryHead(nil)
	for _, m := range s.Servers {
		if m.ID == s.NodeID {
			continue
		}
		bar := command.KVPut{
			Namespace: metadata.RemovedNamespace,
			Key:       metadata.RemovedKey(m.ID, m.Incarnation),
			Value:     "recovered without it " + time.Now().UTC().Format(time.RFC3339),
		}
		if entry, err = command.AppendJSON(entry, command.KindKVPut, bar); err != nil {
			return err
		}
		if entry, err = command.AppendJSON(entry, command.KindNodeDelete, command.NodeDelete{ID: m.ID}); err != nil {
			return err
		}
	}
	if s.Differs != "" || s.Left != "" { // The operator accepts this copy.
		s.Differs, s.Left = "", ""
		if err := s.dir.save(s.Identity); err != nil {
			return err
		}
	}
	s.Folder, err = raftnode.Recover(s.dir.Raft(), s.snapshots, s.NodeID, s.Incarnation, entry)
	return err
}
