package raftnode

import (
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// Folder describes a stopped node's Raft folder.
type Folder struct {
	Term, FirstIndex, LastIndex uint64
	SnapshotIndex               uint64    // 0: none
	LastTime                    time.Time // when the last entry was written; zero when that is not known
	Servers                     []Server
}

// Inspect reads the Raft folder of a stopped node.
func Inspect(dir string, snapshots raft.SnapshotStore) (f Folder, err error) {
	err = raftlog.WithStopped(dir, snapshots, func(logs *raftlog.Log, stable raftlog.Stable) error {
		f, err = readFolder(logs, stable)
		return err
	})
	return f, err
}

// Recover makes the node with this id and incarnation the only member of the group, in a stopped
// node's Raft folder: for when a majority of the voters is gone for good. All entries of its log
// count as committed from then on. Entries that the lost nodes had committed and this one does not
// have are lost. The caller must ensure that Raft on those nodes never reaches this one again.
//
// It appends a configuration to the log, in a new term, and behind it the given commands' entry, if
// any. It may be repeated without harm.
func Recover(dir string, snapshots raft.SnapshotStore, nodeID, incarnation string, entry []byte) (f Folder, err error) {
	err = raftlog.WithStopped(dir, snapshots, func(logs *raftlog.Log, stable raftlog.Stable) error {
		if err := logs.DropReplaced(); err != nil {
			return err
		}
		if f, err = readFolder(logs, stable); err != nil {
			return err
		}
		i := slices.IndexFunc(f.Servers, func(s Server) bool { return s.ID == nodeID && s.Incarnation == incarnation })
		if i < 0 {
			return fmt.Errorf("raftnode: %s is not a member of the configuration in %s, so it holds nothing to "+
				"recover from", serverID(nodeID, incarnation), dir)
		}
		self := f.Servers[i]
		term := f.Term + 1
		alone := raft.Configuration{
			Servers: []raft.Server{{
				Suffrage: raft.Voter,
				ID:       serverID(self.ID, self.Incarnation),
				Address:  raft.ServerAddress(self.RaftAddr),
			}},
		}
		at := max(f.LastIndex, f.SnapshotIndex) + 1
		added := []*raft.Log{{
			Index:      at,
			Term:       term,
			Type:       raft.LogConfiguration,
			Data:       raft.EncodeConfiguration(alone),
			AppendedAt: time.Now(),
		}}
		if len(entry) > 0 {
			added = append(added, &raft.Log{
				Index:      at + 1,
				Term:       term,
				Type:       raft.LogCommand,
				Data:       entry,
				AppendedAt: time.Now(),
			})
		}
		// The term first: an entry of a term that the node does not know yet must not exist.
		if err := stable.SetUint64(raftlog.KeyCurrentTerm, term); err != nil {
			return fmt.Errorf("raftnode: save term %d: %w", term, err)
		}
		if err := logs.StoreLogs(added); err != nil {
			return fmt.Errorf("raftnode: append the new configuration: %w", err)
		}
		f, err = readFolder(logs, stable)
		return err
	})
	return f, err
}

// readFolder finds the end of the log and the latest configuration, committed or not, as Raft does at its start.
func readFolder(logs *raftlog.Log, stable raftlog.Stable) (f Folder, err error) {
	if f.FirstIndex, f.LastIndex, err = logs.Range(); err != nil {
		return f, err
	}
	if f.Term, err = raftlog.Term(stable); err != nil {
		return f, err
	}
	snapshot, err := logs.NewestSnapshot()
	if err != nil {
		return f, err
	}
	f.SnapshotIndex, f.Term = snapshot.Index, max(f.Term, snapshot.Term)
	latest := snapshot.Configuration
	for i := f.LastIndex; i > 0 && i >= f.FirstIndex; i-- {
		l, err := logs.Entry(i)
		if err != nil {
			return f, err
		}
		if i == f.LastIndex {
			f.LastTime = l.AppendedAt
		}
		f.Term = max(f.Term, l.Term)
		if l.Type == raft.LogConfiguration {
			latest = raft.DecodeConfiguration(l.Data)
			break
		}
	}
	for _, s := range latest.Servers {
		id, incarnation := splitServerID(s.ID)
		f.Servers = append(f.Servers, Server{
			ID:          id,
			Incarnation: incarnation,
			RaftAddr:    string(s.Address),
			Voter:       s.Suffrage == raft.Voter,
		})
	}
	return f, nil
}
