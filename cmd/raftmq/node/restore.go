package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/fsm/raftnode"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// CheckBackup reads all of a backup.
func CheckBackup(dir string, out io.Writer) error {
	m, _, err := backup.Open(dir)
	if err != nil {
		return err
	}
	if err := m.CopyLog(dir, io.Discard); err != nil {
		return err
	}
	result.Set(out, result.Fields{"backup": m})
	_, err = fmt.Fprintf(out, "%s is whole: %s\n", dir, describeBackup(m))
	return err
}

// restoreMarker is in a data folder while a restore has not ended. The folder has no node.json
// then: no server starts with it.
const restoreMarker = "restoring"

// Restore makes the data folder of a node of a new cluster from a backup. token is what all
// members of the new cluster were given alike, "" for a cluster of one.
func Restore(
	ctx context.Context, dir string, cfg *Config, members []raftnode.Server, token string, out io.Writer,
) error {
	r := &restore{dir: dir, cfg: cfg, members: members, token: token, out: out, logger: hclog.NewNullLogger()}
	return r.run(ctx)
}

// restore is one run.
type restore struct {
	dir     string // the backup
	cfg     *Config
	members []raftnode.Server
	token   string
	out     io.Writer
	logger  hclog.Logger
}

func (r *restore) run(ctx context.Context) error {
	m, head, err := backup.Open(r.dir)
	if err != nil {
		return err
	}
	saved, err := fsm.ReadSaved(head)
	if err != nil {
		return err
	}
	if r.token == "" {
		if r.token, err = randomID(16); err != nil {
			return err
		}
	}
	r.identify(m)
	id := &identity{
		FormatVersion: plainFormat,
		NodeID:        r.cfg.NodeID,
		ClusterName:   m.ClusterName,
		BrokerName:    m.BrokerName,
		ClusterID:     r.clusterID(m),
		SegmentSize:   m.SegmentSize,
	}
	id.raise(saved.Level)
	for _, s := range r.members {
		if s.ID == id.NodeID {
			id.Incarnation = s.Incarnation
		}
	}
	settings := saved.Settings
	settings.ClusterID = id.ClusterID
	if err := checkSettings(r.cfg, id, settings); err != nil {
		return err
	}
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.fillStore(ctx, m, saved.Position); err != nil {
		return err
	}
	if head, err = fsm.Detach(head, id.ClusterID); err != nil {
		return err
	}
	dir := filepath.Join(r.cfg.DataDir, "raft")
	snapshots, err := raftnode.OpenSnapshotFiles(dir, 2, r.logger)
	if err != nil {
		return err
	}
	if err := raftnode.Seed(raftnode.Config{
		Dir:       dir,
		Snapshots: snapshots,
	}, m.RaftIndex, m.RaftTerm, r.members, head); err != nil {
		return err
	}
	if err := (mappedfile.OS{}).SyncDir(dir); err != nil {
		return err
	}
	// Last: with it the folder is a node's. Until it is written the marker stays.
	if err := id.save(r.cfg.DataDir); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(filepath.Join(r.cfg.DataDir, restoreMarker)),
		mappedfile.OS{}.SyncDir(r.cfg.DataDir)); err != nil {
		return err
	}
	result.Set(r.out, result.Fields{"backup": m, "nodeId": id.NodeID, "clusterId": id.ClusterID})
	_, err = fmt.Fprintf(r.out, "%s holds %s\nas node %s of the new cluster %s, members: %s\n", r.cfg.DataDir,
		describeBackup(m), id.NodeID, id.ClusterID, describeServers(r.members))
	return err
}

// identify gives the members the incarnations of the new cluster: the same on each of them.
func (r *restore) identify(m *backup.Manifest) {
	for i := range r.members {
		s := &r.members[i]
		s.Incarnation = r.derive(m, incarnationLen, "incarnation", s.ID)
	}
}

func (r *restore) clusterID(m *backup.Manifest) string { return r.derive(m, 8, "cluster") }

// derive makes an id of so many bytes from what all members of the new cluster were given alike.
func (r *restore) derive(m *backup.Manifest, size int, what ...string) string {
	parts := append(what, m.ID, r.token)
	for _, s := range r.members {
		parts = append(parts, s.ID, s.RaftAddr)
	}
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:size])
}

// prepare makes the folder, and takes away what a restore left there that did not end.
func (r *restore) prepare() error {
	dir := r.cfg.DataDir
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("--data-dir %s: %w", dir, err)
	}
	marker := filepath.Join(dir, restoreMarker)
	_, unfinished := os.Stat(marker)
	_, whole := os.Stat(filepath.Join(dir, identityFile)) // a node may have run since, even if the marker is there
	if unfinished == nil && errors.Is(whole, os.ErrNotExist) {
		lock, err := store.LockFolder(storeFolder(r.cfg)) // another restore may be filling it
		if err == nil {
			err = errors.Join(os.RemoveAll(storeFolder(r.cfg)), os.RemoveAll(filepath.Join(dir, "raft")), lock.Close())
		}
		if err != nil {
			return fmt.Errorf("--data-dir %s: %w", dir, err)
		}
	}
	for _, name := range []string{identityFile, "store", "raft"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("--data-dir %s has %s: it is a node's folder; name another one, or remove it",
				dir, name), err)
		}
	}
	return mappedfile.ReplaceFile(marker, nil)
}

// fillStore brings the log into a new store, which checks each message and builds the queues and the key index.
func (r *restore) fillStore(ctx context.Context, m *backup.Manifest, at store.Position) (err error) {
	var failed error
	s, err := store.Open(store.Config{
		Dir:                filepath.Join(r.cfg.DataDir, "store"),
		SegmentSize:        m.SegmentSize,
		QueueFileSize:      r.cfg.MappedFileSizeConsumeQueue,
		MessageIndexEnable: r.cfg.MessageIndexEnable,
		MaxHashSlotNum:     r.cfg.MaxHashSlotNum,
		MaxIndexNum:        r.cfg.MaxIndexNum,
		MaxMessageSize:     int(r.cfg.MaxMessageSize),
		DelayLevels:        r.cfg.delayLevels(),
		OnFatal:            func(err error) { failed = err },
		Logger:             r.logger,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(), failed) }()
	if err := s.Restore(store.Position{}); err != nil {
		return err
	}
	if m.LogEnd == 0 {
		return nil
	}
	in, err := s.Install(m.LogMin, m.LogEnd)
	if err != nil {
		return err
	}
	if err := m.CopyLog(r.dir, cancelled{ctx, in}); err != nil {
		return errors.Join(err, in.Abort())
	}
	return in.Commit(at)
}

// cancelled is a writer that ends with a context.
type cancelled struct {
	ctx context.Context
	io.Writer
}

func (c cancelled) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Writer.Write(p)
}

// describeBackup says whose backup it is, and from when.
func describeBackup(m *backup.Manifest) string {
	return fmt.Sprintf("cluster %s (%s), broker group %s, of %s by %s, Raft index %d, log [%d, %d), %s", m.ClusterName,
		m.ClusterID, m.BrokerName, m.Time.Format("2006-01-02 15:04:05 MST"), m.Node, m.RaftIndex, m.LogMin, m.LogEnd,
		remoting.FormatBytes(m.LogEnd-m.LogMin))
}
