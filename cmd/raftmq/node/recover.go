package node

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
)

// Recover makes the stopped node of a folder the only voter of its group, or only says what it would do.
func Recover(out io.Writer, dir string, yes bool) error {
	id, err := readIdentity(dir)
	if err != nil {
		return err
	}
	// Only what the snapshots say of themselves is needed; whether their log is complete shows at the start.
	snapshots, err := raftnode.OpenSnapshotFiles(filepath.Join(dir, "raft"), 2, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	cfg := raftnode.Config{
		NodeID:      id.NodeID,
		Incarnation: id.Incarnation,
		Dir:         filepath.Join(dir, "raft"),
		LogStore:    raftnode.LogStoreIn(filepath.Join(dir, "raft")),
		Snapshots:   snapshots,
	}
	folder, err := raftnode.Inspect(cfg)
	if err != nil {
		return err
	}
	describeFolder(out, dir, id, folder)
	lost := lostMembers(id, folder.Servers)
	found := result.Fields{"lastRaftIndex": folder.LastIndex, "term": folder.Term, "lost": lost, "recovered": false}
	result.Set(out, found)
	if len(folder.Servers) == 1 && len(lost) == 0 {
		fmt.Fprintf(out, "%s is the only member already: start it, it needs no other node\n", id.NodeID)
		return nil
	}
	if !yes {
		fmt.Fprintf(out, "\nWith --yes %s becomes the only member, and all of its log counts as committed. What "+
			"only %s held is lost.\n"+
			"They must never be started again with the data that they have: wipe them, and they join as newcomers.\n"+
			"Nothing has been changed.\n", id.NodeID, strings.Join(lost, " and "))
		return nil
	}
	entry, err := recoveryEntry(id, folder.Servers)
	if err != nil {
		return err
	}
	if id.Differs != "" { // the operator accepts this copy
		id.Differs = ""
		if err := id.save(dir); err != nil {
			return fmt.Errorf("--data-dir %s: %w", dir, err)
		}
	}
	if folder, err = raftnode.Recover(cfg, entry); err != nil {
		return err
	}
	found["recovered"] = true
	fmt.Fprintf(out, "\ndone: members: %s, Raft log up to entry %d of term %d\nNow start %s. Wipe the data of %s "+
		"before they are started again.\n",
		describeServers(folder.Servers), folder.LastIndex, folder.Term, id.NodeID, strings.Join(lost, " and "))
	return nil
}

func describeFolder(out io.Writer, dir string, id *identity, folder raftnode.Folder) {
	fmt.Fprintf(out, "%s: node %s of cluster %s (%s), broker group %s\n", dir, id.NodeID, id.ClusterName,
		cmp.Or(id.ClusterID, "-"), id.BrokerName)
	fmt.Fprintf(out, "Raft log: entries %d to %d, term %d, snapshot at entry %d\n", folder.FirstIndex, folder.LastIndex,
		folder.Term, folder.SnapshotIndex)
	if !folder.LastTime.IsZero() {
		fmt.Fprintf(out, "last entry written: %s; messages that were acknowledged later are not here\n",
			folder.LastTime.UTC().Format(time.RFC3339))
	}
	fmt.Fprintf(out, "members: %s\n", describeServers(folder.Servers))
	if id.Differs != "" {
		fmt.Fprintf(out, "its data differs from the majority's, so prefer another node's folder: %s\n", id.Differs)
	}
}

// lostMembers are the ids of all members but this folder's node.
func lostMembers(id *identity, servers []raftnode.Server) []string {
	lost := []string{}
	for _, s := range servers {
		if s.ID != id.NodeID || s.Incarnation != id.Incarnation {
			lost = append(lost, s.ID)
		}
	}
	return lost
}

// recoveryEntry keeps the lost members out if they come back with their old data, and forgets their addresses.
func recoveryEntry(id *identity, servers []raftnode.Server) ([]byte, error) {
	entry := command.AppendEntryHead(nil)
	var err error
	for _, s := range servers {
		if s.ID == id.NodeID {
			continue
		}
		bar := command.KVPut{
			Namespace: metadata.RemovedNamespace,
			Key:       metadata.RemovedKey(s.ID, s.Incarnation),
			Value:     "recovered without it " + time.Now().UTC().Format(time.RFC3339),
		}
		if entry, err = command.AppendJSON(entry, command.KindKVPut, bar); err != nil {
			return nil, err
		}
		if entry, err = command.AppendJSON(entry, command.KindNodeDelete, command.NodeDelete{ID: s.ID}); err != nil {
			return nil, err
		}
	}
	return entry, nil
}

func describeServers(servers []raftnode.Server) string {
	if len(servers) == 0 {
		return "none"
	}
	var list []string
	for _, s := range servers {
		role := "no vote"
		if s.Voter {
			role = "voter"
		}
		list = append(list, fmt.Sprintf("%s (%s, %s)", s.ID, s.RaftAddr, role))
	}
	return strings.Join(list, ", ")
}

// readIdentity reads a folder's identity without a configuration to compare it with.
func readIdentity(dir string) (*identity, error) {
	path := filepath.Join(dir, identityFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("--data-dir %s is not a node's data folder: it has no %s", dir, identityFile)
	}
	if err != nil {
		return nil, fmt.Errorf("--data-dir %s: %w", dir, err)
	}
	id := new(identity)
	if err := json.Unmarshal(b, id); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return id, nil
}
