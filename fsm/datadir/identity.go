package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
)

// Identity is the content of node.json, which says whose folder this is.
type Identity struct {
	FormatVersion int    `json:"formatVersion"`
	NodeID        string `json:"nodeId"`
	Incarnation   string `json:"incarnation"` // see raftnode.Config
	ClusterName   string `json:"clusterName"`
	BrokerName    string `json:"brokerName"`
	BrokerGroupID string `json:"clusterId,omitempty"`
	SegmentSize   int64  `json:"mappedFileSizeCommitLog"`
	// HomeGroup names the home group in the folder of a further broker group. It is recorded with BrokerGroupID. HomeID
	// is the cluster's id, once the group has joined.
	HomeGroup string `json:"homeGroup,omitempty"`
	HomeID    string `json:"homeId,omitempty"`
	// Level is the cluster's feature level as this node last knew it. Format 1 has none, which means command.Oldest.
	Level command.Level `json:"level,omitempty"`
	// Rejoined is the node's former incarnation until it has caught up as a new member. Until then its Raft log may be
	// behind its commit log.
	Rejoined string `json:"rejoined,omitempty"`
	// Differs says how the folder's data differs from the majority's. Such data is set aside and never served again.
	Differs string `json:"differs,omitempty"`
	// Standalone says that the folder was made with the defaults of --standalone.
	Standalone bool `json:"standalone,omitempty"`
	// Left is the incarnation that has left its cluster for good. The folder does not start while it has that one.
	Left string `json:"left,omitempty"`
	// ReplacedBy is the id of a higher generation of the cluster that this node has met. The folder does not start
	// again (Newer-Generation-Wins). Earlier releases ignore the field, and that generation refuses them.
	ReplacedBy string `json:"replacedBy,omitempty"`
	// RaftDir is the --raft-dir with which the node last ran. Starts counts its starts with one (raftdir.go).
	RaftDir string `json:"raftDir,omitempty"`
	Starts  uint64 `json:"starts,omitempty"`
}

const (
	identityFile   = "node.json"
	plainFormat    = 1
	levelFormat    = 2 // with Level
	raftDirFormat  = 3 // with RaftDir: an earlier raftmq would not find the log
	incarnationLen = 4
	clusterIDLen   = 8
)

// Behind reports whether the identity does not record this feature level yet.
func (id Identity) Behind(level command.Level) bool { return level > max(id.Level, command.Oldest) }

// Raise records the cluster's feature level. From level 2 on, the format version makes a raftmq that knows no levels
// refuse the folder.
func (id *Identity) Raise(level command.Level) {
	if id.Behind(level) {
		id.Level = level
		id.FormatVersion = id.format()
	}
}

// format returns the lowest format version that can hold the identity.
func (id Identity) format() int {
	switch {
	case id.RaftDir != "":
		return raftDirFormat
	case id.Level > command.Oldest:
		return levelFormat
	}
	return plainFormat
}

// ReadIdentity reads node.json.
func (d Dir) ReadIdentity() (id Identity, err error) {
	b, err := os.ReadFile(d.join(identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return id, fmt.Errorf("--data-dir %s is not a node's data folder: it has no %s", d, identityFile)
	}
	if err != nil {
		return id, d.wrap(err)
	}
	if err := json.Unmarshal(b, &id); err != nil {
		return id, fmt.Errorf("%s is damaged: %w; restore it from a backup, or wipe the node so that it joins again",
			d.join(identityFile), err)
	}
	return id, nil
}

// check refuses a folder with which no node can start: one of a newer raftmq, one whose Raft log is not in the place
// that raftDir says, and one that has data but no identity. It changes nothing.
func (d Dir) check(raftDir string) error {
	path := d.join(identityFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return d.checkNew(raftDir)
	}
	id, err := d.ReadIdentity()
	switch {
	case id.FormatVersion > raftDirFormat:
		return fmt.Errorf("%s has format version %d, this raftmq reads up to %d: start the newer raftmq that wrote it",
			path, id.FormatVersion, raftDirFormat)
	case id.Level > command.Newest:
		return fmt.Errorf("%s: %w", path, command.TooNew(id.Level))
	case err != nil:
		return err
	}
	return d.checkRaftDir(id, raftDir)
}

// openIdentity reads node.json of a checked folder, or writes it in a new one.
func (d Dir) openIdentity(fresh Identity) (Identity, error) {
	if err := (mappedfile.OS{}).MkdirAll(string(d)); err != nil {
		return Identity{}, d.wrap(err)
	}
	if _, err := os.Stat(d.join(identityFile)); errors.Is(err, fs.ErrNotExist) {
		fresh.FormatVersion, fresh.Incarnation = plainFormat, clusterid.Random(incarnationLen)
		id, err := d.restamp(Identity{}, fresh, fresh.RaftDir)
		return id, d.wrap(err)
	}
	if err := d.finishAside(fresh.RaftDir); err != nil {
		return Identity{}, d.wrap(fmt.Errorf("finish setting data aside: %w", err))
	}
	id, err := d.ReadIdentity()
	if err != nil {
		return id, err
	}
	return d.noteStart(id, fresh.RaftDir)
}

// checkNew is check for a folder without node.json.
func (d Dir) checkNew(raftDir string) error {
	if d.has(restoreMarker) {
		return fmt.Errorf("--data-dir %s was being restored from a backup, and that did not finish: run raftmq "+
			"cluster restore again", d)
	}
	if d.has(ownerFile) && !d.has(storePart) {
		return fmt.Errorf("--data-dir %s holds only a node's Raft log: name it with --raft-dir", d)
	}
	// A folder with data but without node.json is another program's, or has lost that file (Never-Guess).
	for _, part := range []string{raftPart, storePart} {
		if d.has(part) {
			return fmt.Errorf("--data-dir %s holds %s/ but no %s: restore that file from a backup, or wipe the node "+
				"so that it joins again", d, part, identityFile)
		}
	}
	return d.checkUnused(raftDir)
}

// save replaces node.json durably.
func (d Dir) save(id Identity) error { return d.wrap(writeJSON(d.join(identityFile), id)) }

func writeJSON(path string, value any) error {
	b, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return mappedfile.ReplaceFile(path, append(b, '\n'))
}

// ReplacedError returns why a node whose cluster was replaced does not run, and what its operator can do.
func (d Dir) ReplacedError(id Identity) error {
	return fmt.Errorf("--data-dir %[1]s belongs to cluster %[2]s, which raftmq cluster recover or restore has "+
		"replaced by %[3]s. Its data is kept, and may hold messages that the new cluster lacks: %[4]s lists them. "+
		"To join the new cluster, start this node with an empty folder",
		d, id.BrokerGroupID, id.ReplacedBy, suggest.Command("store compare", string(d), "--broker ADDRESS"))
}
