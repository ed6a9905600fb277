// Package importer makes a raftmq backup from the store folder of a stopped RocketMQ broker (4.9 or 5.x). A restore of
// that backup is a new cluster with the broker's messages, topics, groups and offsets.
//
// The commit log is copied as it is: messages keep their physical offsets, and so their ids. The source is only read.
package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"raftmq/cmd/raftmq/backup"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/mappedfile"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// Options of Run. Zero values are found out from the store.
type Options struct {
	// Store is RocketMQ's storePathRootDir, CommitLog its storePathCommitLog if that is elsewhere.
	Store     string
	CommitLog []string
	// ClusterName and BrokerName are RocketMQ's brokerClusterName and brokerName.
	ClusterName, BrokerName string
	// MessageDelayLevel is RocketMQ's setting of that name.
	MessageDelayLevel string
	// IgnoreTimerMessages imports a store with timer messages that are not due yet. They are never delivered.
	IgnoreTimerMessages bool
	// Version is that of this raftmq.
	Version string

	segmentSize int64 // of a DLedger store's new log; 0: defaultSegment
	unpacked    bool  // CommitLog is a DLedger log that was unpacked
}

// defaultSegment is RocketMQ's and raftmq's mappedFileSizeCommitLog.
const defaultSegment = 1 << 30

// The position of the imported log in the new cluster's Raft log: before everything.
const firstIndex, firstTerm = 1, 1

// Run writes the backup into the folder dir. An interrupted run continues when it is repeated.
func Run(ctx context.Context, o Options, dir string, out io.Writer) (err error) {
	src, err := open(o)
	if err != nil {
		return err
	}
	if src.Format == inspect.DLedger {
		unpacked := filepath.Clean(dir) + ".tmp" // beside DIR, so that its files can be linked
		defer func() { err = errors.Join(err, os.RemoveAll(unpacked)) }()
		fmt.Fprintf(out, "%s is a DLedger store: writing its messages to %s first\n", src.Dir, unpacked)
		d := &dledger{segmentSize: cmp.Or(o.segmentSize, defaultSegment), dir: unpacked}
		if err := d.unpack(ctx, src.Dir); err != nil {
			return err
		}
		o.CommitLog, o.unpacked = []string{unpacked}, true
		if src, err = open(o); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "reading %d segments of %s\n", len(src.Segments), src.Dir)
	log, err := scan(ctx, src)
	if err != nil {
		return err
	}
	if log.timers > 0 && !o.IgnoreTimerMessages {
		return fmt.Errorf("%d timer messages are not due yet, the last one at %s. raftmq has delay levels, no "+
			"timer messages: start the broker again and wait until they are delivered, or import without them "+
			"(--ignore-timer-messages)", log.timers, time.UnixMilli(log.lastTimer).Format(time.RFC3339))
	}
	tables, settings, err := readTables(src, log, &o)
	if err != nil {
		return err
	}
	m := newManifest(&o, src, settings, log)
	if err := prepare(dir, m); err != nil {
		return err
	}
	if m.Segments, err = copyLog(ctx, src, log, dir, o.unpacked, out); err != nil {
		return fmt.Errorf("%w\nthe import is not complete; give the command again to continue it", err)
	}
	if err := finish(dir, m, tables, log); err != nil {
		return err
	}
	topics, _ := tables.Topics()
	groups, _ := tables.Groups()
	result.Set(out, result.Fields{"backup": m, "messages": log.messages, "topics": len(topics), "groups": len(groups)})
	_, err = fmt.Fprintf(out, "%s holds %d messages, %s, %d topics and %d groups.\n"+
		"Restore it on each node, and start the node, with:\n"+
		"  --cluster-name %s --broker-name %s --mapped-file-size-commit-log %d --message-delay-level %q\n", dir,
		log.messages, remoting.FormatBytes(log.end-log.min), len(topics), len(groups), m.ClusterName, m.BrokerName,
		m.SegmentSize, settings.MessageDelayLevel)
	return err
}

func newManifest(o *Options, src *inspect.Store, s command.Settings, log *logContent) *backup.Manifest {
	return &backup.Manifest{
		Format:        backup.Format,
		Version:       backup.Version,
		ClusterID:     s.ClusterID,
		ClusterName:   s.ClusterName,
		BrokerName:    s.BrokerName,
		SegmentSize:   s.SegmentSize,
		ID:            rand.Text(),
		Time:          time.Now().UTC().Truncate(time.Second),
		Node:          "import of " + filepath.Base(src.Dir),
		RaftmqVersion: o.Version,
		Level:         command.Newest,
		RaftIndex:     firstIndex,
		RaftTerm:      firstTerm,
		LogMin:        log.min,
		LogEnd:        log.end,
	}
}

// finish writes the tables, and at last the manifest: with it the backup is whole.
func finish(dir string, m *backup.Manifest, tables *metadata.Tables, log *logContent) error {
	head, err := fsm.Save(tables, log.min, log.position())
	if err != nil {
		return err
	}
	m.Snapshot = backup.File{Name: backup.SnapshotName(firstIndex), Length: int64(len(head)), CRC32C: backup.Sum(head)}
	if err := m.Check(); err != nil {
		return err
	}
	if err := mappedfile.ReplaceFile(filepath.Join(dir, m.Snapshot.Name), head); err != nil {
		return err
	}
	return m.Write(dir, backup.ManifestFile)
}

// open refuses what cannot be imported, before anything is read or written.
func open(o Options) (*inspect.Store, error) {
	src, err := inspect.Open(o.Store, inspect.Options{CommitLogDirs: o.CommitLog})
	if err != nil {
		return nil, err
	}
	switch {
	case src.Format == inspect.RaftMQ:
		return nil, fmt.Errorf("%s is a store of raftmq: copy a cluster with raftmq cluster backup", src.Dir)
	case src.InUse.Running:
		return nil, fmt.Errorf("a broker (process %d) is running on %s: stop it first", src.InUse.PID, src.Dir)
	case src.Format == inspect.DLedger:
		return src, nil
	case len(src.Segments) == 0:
		return nil, fmt.Errorf(
			"%s has no commit log. Is it storePathRootDir? If storePathCommitLog is elsewhere, name "+
				"that folder too (--commit-log)", src.Dir)
	}
	for i, seg := range src.Segments {
		if seg.Size != src.SegmentSize || seg.From != src.Segments[0].From+int64(i)*src.SegmentSize {
			return nil, fmt.Errorf(
				"%s: the segment does not continue the one before, or has %d bytes and not %d: is it a "+
					"whole copy of the store?", seg.Path, seg.Size, src.SegmentSize)
		}
	}
	return src, nil
}

// prepare makes the folder, or finds an import of the same broker in it. The cluster's id is kept then.
func prepare(dir string, m *backup.Manifest) error {
	old, err := backup.ReadManifest(dir, backup.ClusterFile)
	switch {
	case err == nil && old.ClusterName == m.ClusterName && old.BrokerName == m.BrokerName &&
		old.SegmentSize == m.SegmentSize && old.ClusterID == m.ClusterID:
		return nil
	case err == nil:
		return fmt.Errorf("%s holds a backup of cluster %s (%s), broker %s: name another folder", dir, old.ClusterName,
			old.ClusterID, old.BrokerName)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	names, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if len(names) > 0 {
		return fmt.Errorf("%s is not empty: name a new folder", dir)
	}
	if err := os.MkdirAll(filepath.Join(dir, backup.LogDir), 0o755); err != nil {
		return err
	}
	cluster := backup.Manifest{
		Format:      m.Format,
		Version:     m.Version,
		ClusterID:   m.ClusterID,
		ClusterName: m.ClusterName,
		BrokerName:  m.BrokerName,
		SegmentSize: m.SegmentSize,
	}
	return cluster.Write(dir, backup.ClusterFile)
}
