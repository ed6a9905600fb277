package datadir

import (
	"fmt"
	"time"

	"raftmq/fsm/clusterid"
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
	raftDir   string
	snapshots raft.SnapshotStore
}

// Inspect reads the folder of a stopped node.
func (d Dir) Inspect(raftDir string) (s *Stopped, err error) {
	s = &Stopped{dir: d, raftDir: raftDir}
	if s.Identity, err = d.ReadIdentity(); err != nil {
		return nil, err
	}
	if err := d.checkRaftDir(s.Identity, raftDir); err != nil {
		return nil, err
	}
	// Only the snapshots' own descriptions are read here. The next start checks whether their log is complete.
	if s.snapshots, err = d.OpenSnapshots(hclog.NewNullLogger()); err != nil {
		return nil, err
	}
	s.Folder, err = raftnode.Inspect(d.RaftLog(raftDir), s.snapshots)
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

// NeedsRecovery reports whether the node cannot lead by itself.
func (s *Stopped) NeedsRecovery() bool {
	return len(s.Servers) != 1 || len(s.Others()) > 0 || s.Differs+s.ReplacedBy != ""
}

// Recover makes the node the only voter of the next generation of its cluster (Newer-Generation-Wins), and forgets the
// other members' addresses.
//
// The steps are ordered for a crash. From the first one on the node refuses its former cluster, and only the last one
// lets it lead. In between, Recover must be called again.
func (s *Stopped) Recover() error {
	if len(s.Others()) == len(s.Servers) {
		return fmt.Errorf("%s is not a member of the configuration in %s, so it holds nothing to recover from",
			s.NodeID, s.dir)
	}
	entry, err := s.farewell()
	if err != nil {
		return err
	}
	// If the data folder is a copy, the original must not start with the log that is changed here.
	if s.Identity, err = s.dir.noteStart(s.Identity, s.raftDir); err != nil {
		return err
	}
	if err := s.dir.rename(s.raftDir, s.beginGeneration); err != nil {
		return err
	}
	s.Folder, err = raftnode.Recover(s.dir.RaftLog(s.raftDir), s.snapshots, s.NodeID, s.Incarnation, entry)
	if err != nil || s.Differs+s.Left+s.ReplacedBy == "" {
		return err
	}
	s.Differs, s.Left, s.ReplacedBy = "", "", "" // The operator accepts this copy.
	return s.dir.save(s.Identity)
}

// beginGeneration records an id whose generation is above all that this node knows of.
func (s *Stopped) beginGeneration(inTables string) (string, error) {
	newest := inTables
	for _, id := range []string{s.BrokerGroupID, s.ReplacedBy} {
		if clusterid.Succeeds(id, newest) {
			newest = id
		}
	}
	s.BrokerGroupID = clusterid.Next(newest)
	return s.BrokerGroupID, s.dir.save(s.Identity)
}

// farewell returns the entry that removes the other members from the tables and bars their incarnations. It also
// records that the end of the log may be lost.
func (s *Stopped) farewell() ([]byte, error) {
	mark := metadata.RollbackAt(metadata.RollbackPending)
	entry, err := command.AppendJSON(command.AppendEntryHead(nil), mark.Kind(), mark)
	if err != nil {
		return nil, err
	}
	for _, m := range s.Servers {
		if m.ID == s.NodeID {
			continue
		}
		bar := metadata.Bar(m.ID, m.Incarnation, time.Now())
		bar.Value = "recovered without it " + bar.Value
		if entry, err = command.AppendJSON(entry, bar.Kind(), bar); err != nil {
			return nil, err
		}
		if entry, err = command.AppendJSON(entry, command.KindNodeDelete, command.NodeDelete{ID: m.ID}); err != nil {
			return nil, err
		}
	}
	return entry, nil
}
