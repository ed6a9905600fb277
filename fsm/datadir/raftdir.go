package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"raftmq/commitlog/mistake"
	"raftmq/commitlog/platform"
	"raftmq/commitlog/store"
	"raftmq/fsm/raftlog"
)

// With --raft-dir, the log, the term and the vote are in a second folder:
//
//	owner.json  the data folder that this one belongs to
//	raft/       the files of package raftlog
//	aside/      the logs that belong to the data folder's aside/
//
// The folder itself may be a mount point, so it is never renamed or removed. Snapshots and fetched log bytes stay in
// the data folder: they describe the store, can be as large as it, and no commit waits for them.
//
// Both folders carry the same stamp, which changes with each start. So neither can be replaced alone by an empty
// folder, another node's or a copy from before the last start, with which the node might vote twice in one term.

const (
	ownerFile = "owner.json"
	moveSteps = `"A second disk" in docs/reference/storage.md`
)

// stamp has the names of node.json, so that an operator who moves a log can copy that file to ownerFile.
type stamp struct {
	NodeID      string `json:"nodeId"`
	Incarnation string `json:"incarnation"`
	Starts      uint64 `json:"starts"`
}

func (id Identity) stamp() stamp { return stamp{id.NodeID, id.Incarnation, id.Starts} }

// owner is the content of ownerFile. Its stamp is zero until a node.json has been written for the folder.
type owner struct {
	stamp
	// Next is the stamp that node.json is about to get. After a crash it may have either.
	Next stamp `json:"next,omitzero"`
}

// readOwner returns nil if the folder has no ownerFile.
func readOwner(dir string) (*owner, error) {
	path := filepath.Join(dir, ownerFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	o := new(owner)
	if err := json.Unmarshal(b, o); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; empty both of the node's folders so that it joins again", path, err)
	}
	return o, nil
}

// RaftLog returns the folder of the log, the term and the vote. raftDir is --raft-dir, here and in all methods.
func (d Dir) RaftLog(raftDir string) string { return Dir(cmp.Or(raftDir, string(d))).Raft() }

// FindRaftLog returns RaftLog for the --raft-dir with which the node last ran.
func (d Dir) FindRaftLog() (string, error) {
	id, err := d.ReadIdentity()
	if err != nil || id.RaftDir == "" {
		return d.Raft(), nil
	}
	return d.RaftLog(id.RaftDir), d.checkRaftDir(id, id.RaftDir)
}

// checkRaftDir returns an error unless RaftLog is the log of the data folder with this identity. It changes nothing.
func (d Dir) checkRaftDir(id Identity, raftDir string) error {
	if raftDir == "" && id.RaftDir == "" {
		return nil
	}
	if raftDir != "" && raftlog.Exists(d.Raft()) {
		return mistake.Errorf("--raft-dir %s is given, but --data-dir %s holds a Raft log: start without "+
			"--raft-dir, or move all of the log first (%s)", raftDir, d, moveSteps)
	}
	dir := cmp.Or(raftDir, string(d)) // A log that has been moved back has brought its ownerFile along.
	o, err := readOwner(dir)
	switch want := id.stamp(); {
	case err != nil:
		return err
	case o == nil && raftDir == "":
		return mistake.Errorf("--data-dir %s has its Raft log in another folder: start with --raft-dir %s, or move "+
			"the log back first (%s)", d, id.RaftDir, moveSteps)
	case o == nil:
		return fmt.Errorf("--raft-dir %s has no %s, but --data-dir %s holds data of node %s: mount the volume with "+
			"its Raft log, or name the right folder. If the log is lost for good, see %s",
			raftDir, ownerFile, d, id.NodeID, moveSteps)
	case o.stamp == want || o.Next == want:
		return nil
	case o.NodeID != id.NodeID || o.Incarnation != id.Incarnation:
		return fmt.Errorf("the Raft log in %s belongs to node %s (incarnation %s), and --data-dir %s to node %s (%s): "+
			"name the right folders", dir, o.NodeID, o.Incarnation, d, id.NodeID, id.Incarnation)
	}
	older, newer := "the Raft log in "+dir, "--data-dir "+string(d)
	if o.Starts > id.Starts {
		older, newer = newer, older
	}
	return fmt.Errorf("%s is an older copy: the node has been started with %s since. Bring back the present one, or "+
		"empty both folders so that the node joins again", older, newer)
}

// checkUnused returns an error unless a new data folder can take raftDir.
func (d Dir) checkUnused(raftDir string) error {
	if raftDir == "" {
		return nil
	}
	if Dir(raftDir).BelongsToNode() {
		return mistake.Errorf("--raft-dir %s is a node's data folder: name it with --data-dir", raftDir)
	}
	o, err := readOwner(raftDir)
	if err != nil || (o == nil || o.stamp == stamp{}) && !raftlog.Exists(d.RaftLog(raftDir)) {
		return err
	}
	whose := "a node"
	if o != nil {
		whose = "node " + cmp.Or(o.NodeID, o.Next.NodeID)
	}
	return fmt.Errorf("--data-dir %s holds no data, but --raft-dir %s has the Raft log of %s: mount the volume with "+
		"the data, or name the right folders. If the data is lost for good, empty %[2]s too", d, raftDir, whose)
}

// lockRaftDir keeps other processes out of raftDir, which it makes. The lock is nil without that folder.
func lockRaftDir(raftDir string) (*store.Lock, error) {
	if raftDir == "" {
		return nil, nil
	}
	lock, err := store.LockFolder(raftDir)
	if err != nil {
		return nil, fmt.Errorf("--raft-dir %s: %w", raftDir, err)
	}
	return lock, nil
}

// stampWrite is one of the writes that give both folders a new stamp.
type stampWrite struct {
	path    string
	content any
}

// stampWrites returns the identity that follows old, and the writes that save it. After each of them the folders fit.
func (d Dir) stampWrites(old, next Identity, raftDir string) (Identity, []stampWrite) {
	if raftDir != "" || old.RaftDir != "" {
		next.RaftDir, next.Starts = raftDir, old.Starts+1
		next.FormatVersion = next.format()
	}
	identity, path := stampWrite{d.join(identityFile), next}, filepath.Join(raftDir, ownerFile)
	if raftDir == "" {
		return next, []stampWrite{identity}
	}
	return next, []stampWrite{{path, owner{old.stamp(), next.stamp()}}, identity, {path, owner{stamp: next.stamp()}}}
}

// restamp replaces the identity old, which is zero in a new folder, and ties raftDir to the new one.
func (d Dir) restamp(old, next Identity, raftDir string) (Identity, error) {
	next, writes := d.stampWrites(old, next, raftDir)
	for _, w := range writes {
		if err := writeJSON(w.path, w.content); err != nil {
			return old, err
		}
	}
	return next, nil
}

// noteStart gives the checked folders of a node that starts a new stamp.
func (d Dir) noteStart(id Identity, raftDir string) (Identity, error) {
	if raftDir != "" || id.RaftDir != "" {
		next, err := d.restamp(id, id, raftDir)
		if platform.IsDiskFull(err) && raftDir == id.RaftDir {
			return d.ReadIdentity() // The node must start, because that is how it frees space.
		} else if err != nil {
			return id, err
		}
		id = next
	}
	if d.has(ownerFile) {
		return id, d.wrap(os.Remove(d.join(ownerFile)))
	}
	return id, nil
}

// setLogAside moves the log in raftDir to that folder's own aside/, since no rename leaves a device. It returns the
// identity with which the data that was set aside finds it there.
func setLogAside(raftDir, folder string, old Identity) (Identity, error) {
	if old.RaftDir = ""; raftDir == "" {
		return old, nil
	}
	from := Dir(raftDir)
	old.RaftDir = from.join(asideDir, folder)
	to := Dir(old.RaftDir)
	if err := os.MkdirAll(old.RaftDir, 0o755); err != nil {
		return old, err
	}
	if !to.has(raftPart) {
		if err := os.Rename(from.Raft(), to.Raft()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return old, err
		}
	}
	return old, errors.Join(writeJSON(to.join(ownerFile), owner{stamp: old.stamp()}), syncDir(from.join(asideDir)),
		syncDir(raftDir))
}
