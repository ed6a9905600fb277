package datadir

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
)

// restoreMarker is in a data folder until a restore has ended. The folder has no node.json then, so no server starts
// with it.
const restoreMarker = "restoring"

// Restoration describes how a node of a new cluster is made from a backup.
type Restoration struct {
	Backup *backup.Backup
	NodeID string
	// RaftDir is the node's --raft-dir.
	RaftDir string
	// Members are the first members of the new cluster. Restore fills in their incarnations.
	Members []raftnode.Server
	// Token is a text that all members were given; "" for a cluster of one.
	Token string
	// Replace makes the new cluster the next generation of the one in the backup (Newer-Generation-Wins).
	Replace bool
	// HomeGroup names the home group if the node is one of a further broker group.
	HomeGroup string
	// Overrides must be the same for all members.
	Overrides metadata.Overrides
	// Store has the node's settings of the store.
	Store store.Config
	// Check returns an error if the node's settings do not fit those of the cluster in the backup.
	Check func(command.Settings) error
	// Progress, if it is set, is called with the number of bytes of the log that are restored.
	Progress func(done, total int64)
}

// Restore fills the folder from a backup. It returns the id of the new cluster.
func (d Dir) Restore(ctx context.Context, r Restoration) (clusterID string, err error) {
	m, saved := r.Backup.Manifest, r.Backup.Saved
	id, err := r.identify(m)
	if err != nil {
		return "", err
	}
	id.Raise(saved.Level)
	if err := errors.Join(r.Check(saved.Settings), r.findHome(&id)); err != nil {
		return "", err
	}
	if err := d.beginRestore(r.RaftDir); err != nil {
		return "", err
	}
	lock, err := claimRaftDir(r.RaftDir, id)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := d.fillStore(ctx, r); err != nil {
		return "", err
	}
	head, err := fsm.Detach(r.Backup.Head, id.BrokerGroupID, r.Overrides)
	if err != nil {
		return "", err
	}
	snapshots, err := d.OpenSnapshots(hclog.NewNullLogger())
	if err != nil {
		return "", err
	}
	log := d.RaftLog(r.RaftDir)
	err = raftnode.Seed(log, snapshots, m.RaftIndex, m.RaftTerm, r.Members, head)
	if err == nil {
		err = errors.Join(syncDir(d.Raft()), syncDir(log), syncDir(filepath.Dir(log)))
	}
	if err == nil {
		_, err = d.restamp(Identity{}, id, r.RaftDir) // This comes last, because it makes the folder a node's.
	}
	if err != nil {
		return "", err
	}
	return id.BrokerGroupID, errors.Join(os.Remove(d.join(restoreMarker)), syncDir(string(d)))
}

// findHome notes the cluster of a further broker group in its identity. A group that takes the place of another one
// stays in its cluster. Any other begins alone, and joins the home group that it is given.
func (r *Restoration) findHome(id *Identity) error {
	id.HomeGroup = r.HomeGroup
	switch d := r.Backup.Saved.Tables.Directory(); {
	case !r.Replace || !d.Several():
	case d.Home != r.HomeGroup:
		return fmt.Errorf("broker group %s belongs to a cluster with several, and with --replace it stays there: use "+
			"--home-group %s", id.BrokerName, cmp.Or(d.Home, id.BrokerName))
	case d.Home != "":
		home, _ := d.Entry(d.Home)
		id.HomeID = home.ID
	}
	return nil
}

// identify derives the new cluster's id and its members' incarnations from what all members were given, so that they
// agree on them. It returns this node's identity.
func (r *Restoration) identify(m *backup.Manifest) (id Identity, err error) {
	given := []string{m.ID, cmp.Or(r.Token, clusterid.Random(16))}
	for _, s := range r.Members {
		given = append(given, s.ID, s.RaftAddr)
	}
	if !r.Overrides.Empty() { // Members with different tables must not form one cluster.
		given = append(given, fmt.Sprint(r.Overrides))
	}
	derive := func(size int, what ...string) string {
		sum := sha256.Sum256([]byte(strings.Join(append(what, given...), "\x00")))
		return hex.EncodeToString(sum[:size])
	}
	for i, s := range r.Members {
		r.Members[i].Incarnation = derive(incarnationLen, "incarnation", s.ID)
	}
	clusterID := derive(clusterIDLen, "cluster")
	if r.Replace {
		if clusterID, err = r.successor(clusterID[:8]); err != nil {
			return id, err
		}
	}
	return Identity{
		FormatVersion: plainFormat,
		NodeID:        r.NodeID,
		Incarnation:   derive(incarnationLen, "incarnation", r.NodeID),
		ClusterName:   m.ClusterName,
		BrokerName:    m.BrokerName,
		BrokerGroupID: clusterID,
		SegmentSize:   m.SegmentSize,
	}, nil
}

// successor returns an id of a generation above all that have points in the backup. The id shows its token, since a
// member that is restored after the others have begun to write points would end their cluster.
func (r *Restoration) successor(unique string) (string, error) {
	newest, mark := r.Backup.BrokerGroupID, backup.Sum([]byte(r.Token))
	if r.Token != "" {
		unique += mark
	}
	for _, p := range r.Backup.Points {
		if r.Token != "" && clusterid.IsSuccessor(p.BrokerGroupID) && strings.HasSuffix(p.BrokerGroupID, mark) {
			return "", fmt.Errorf("the token %q was used to restore cluster %s, which has run since: start this node "+
				"with an empty folder to join it, or choose another --token to replace it", r.Token, p.BrokerGroupID)
		}
		if clusterid.Succeeds(p.BrokerGroupID, newest) {
			newest = p.BrokerGroupID
		}
	}
	return clusterid.NextWith(newest, unique), nil
}

// beginRestore makes the folder and removes what an unfinished restore has left in it.
func (d Dir) beginRestore(raftDir string) error {
	if err := os.MkdirAll(string(d), 0o755); err != nil {
		return d.wrap(err)
	}
	_, whole := os.Stat(d.join(identityFile)) // A node may have run since, even if the marker is there.
	if d.has(restoreMarker) && errors.Is(whole, os.ErrNotExist) {
		lock, err := store.LockFolder(d.Store()) // Another restore may be filling it.
		if err == nil {
			err = errors.Join(os.RemoveAll(d.Store()), os.RemoveAll(d.Raft()), removeClaimedLog(raftDir), lock.Close())
		}
		if err != nil {
			return d.wrap(err)
		}
	}
	for _, name := range []string{identityFile, storePart, raftPart} {
		if _, err := os.Stat(d.join(name)); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("--data-dir %s has %s: it is a node's folder; name another one, or remove it",
				d, name), err)
		}
	}
	if err := d.checkUnused(raftDir); err != nil {
		return err
	}
	return mappedfile.ReplaceFile(d.join(restoreMarker), nil)
}

// claimRaftDir locks an unused raftDir, and notes in it that the log which is about to be written is no node's yet.
func claimRaftDir(raftDir string, id Identity) (*store.Lock, error) {
	lock, err := lockRaftDir(raftDir)
	if lock == nil {
		return nil, err
	}
	if err := writeJSON(filepath.Join(raftDir, ownerFile), owner{Next: id.stamp()}); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// removeClaimedLog removes the log that an unfinished restore has left in raftDir, and never that of a node.
func removeClaimedLog(raftDir string) error {
	if raftDir == "" {
		return nil
	}
	o, err := readOwner(raftDir)
	if o == nil || o.stamp != (stamp{}) {
		return err
	}
	return os.RemoveAll(Dir(raftDir).Raft())
}

// fillStore copies the log into a new store, which checks each message and builds the queues and the key index.
func (d Dir) fillStore(ctx context.Context, r Restoration) (err error) {
	m := r.Backup
	var failed error
	cfg := r.Store
	cfg.Dir, cfg.OnFatal = d.Store(), func(err error) { failed = err }
	// These serve a running node only.
	cfg.TransientStorePoolSize, cfg.WarmMappedFile, cfg.ScrubRate = 0, false, 0
	s, err := store.Open(cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(), failed) }()
	if err := s.Restore(store.Position{}); err != nil || m.LogEnd == 0 {
		return err
	}
	in, err := s.Install(m.LogMin, m.LogEnd)
	if err != nil {
		return err
	}
	counter := &backup.Counter{Total: m.LogEnd - m.LogMin, Progress: r.Progress}
	if err := m.CopyLog(ctx, m.LogMin, m.LogEnd, io.MultiWriter(in, counter)); err != nil {
		return errors.Join(err, in.Abort())
	}
	return in.Commit(m.Saved.Position)
}
