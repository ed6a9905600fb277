// Package importer makes a raftmq backup from the store folder of a stopped RocketMQ broker (4.9 or 5.x). A restore of
// that backup is a new cluster with the broker's messages, topics, groups and offsets.
//
// Whatever is in the source is taken over, or named in the result, or stops the import, and all of it is checked before
// anything is written. The source is only read. The commit log is copied as it is: messages keep their physical
// offsets, and so their ids.
package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
	"raftmq/transport/api"
)

// Options of Run. Zero values are found out from the broker's configuration file, or from the store.
type Options struct {
	// Store is RocketMQ's storePathRootDir, CommitLog its storePathCommitLog if that is elsewhere.
	Store     string
	CommitLog []string
	// BrokerConf is the broker's configuration file.
	BrokerConf string
	// ClusterName and BrokerName are RocketMQ's brokerClusterName and brokerName.
	ClusterName, BrokerName string
	// MessageDelayLevel is RocketMQ's setting of that name.
	MessageDelayLevel string
	// Ignore are the kinds of loss that do not stop the import.
	Ignore []string
	// Check ends the run before anything is written.
	Check bool
	// Version is that of this raftmq.
	Version string
	// CheckSetting says why a node would refuse a value of one of its settings. It is required.
	CheckSetting func(name, value string) error
	// ErrOut gets progress bars if it is a terminal.
	ErrOut io.Writer
}

// The position of the imported log in the new cluster's Raft log: before everything.
const firstIndex, firstTerm = 1, 1

// plan is a source that has been read and checked, and what the backup will hold.
type plan struct {
	src      *source
	log      *logContent
	settings command.Settings
	tables   *metadata.Tables
	equal    int // queues that end where the broker's consume queue ends
}

// Run writes the backup into the folder dir. An interrupted run continues when it is repeated.
func Run(ctx context.Context, o Options, dir string, out io.Writer) error {
	r := &report{ignore: o.Ignore, notes: []note{}, obstacles: []note{}}
	p, err := newPlan(ctx, &o, r, out)
	if err != nil {
		return err
	}
	r.print(out)
	topics, _ := p.tables.Topics()
	groups, _ := p.tables.Groups()
	fields := result.Fields{"notes": r.notes, "obstacles": r.obstacles}
	result.Set(out, fields)
	if err := r.err(); err != nil {
		return err
	}
	m := newManifest(&o, p.src, p.settings, p.log)
	verb := "would hold"
	if !o.Check {
		if err := p.write(ctx, dir, m, out); err != nil {
			return err
		}
		verb, fields["backup"] = "holds", m
	} else if _, err := checkTarget(ctx, objects.Folder(dir), m); err != nil {
		return err
	}
	fields["messages"], fields["topics"], fields["groups"] = p.log.messages, len(topics), len(groups)
	fields["equalQueues"] = p.equal
	_, err = fmt.Fprintf(out, "%s %s %d messages, %s, %d topics and %d groups.\n"+
		"%d queues end where they end in RocketMQ; the notes name any others.\n"+
		"Restore it on each node, and start the node, with:\n"+
		"  --cluster-name %s --broker-name %s --mapped-file-size-commit-log %d --message-delay-level %q\n", dir, verb,
		p.log.messages, api.FormatBytes(p.log.end-p.log.min), len(topics), len(groups), p.equal, m.ClusterName,
		m.BrokerName, m.SegmentSize, p.settings.MessageDelayLevel)
	return err
}

// newPlan reads all of the source. What the user may accept goes into the report; the rest is an error.
func newPlan(ctx context.Context, o *Options, r *report, out io.Writer) (*plan, error) {
	src, err := open(o)
	if err != nil {
		return nil, err
	}
	src.errOut = o.ErrOut
	src.conf.check(r)
	from, err := readConfig(src, r)
	if err != nil {
		return nil, err
	}
	p := &plan{src: src}
	if p.settings, err = newSettings(o, src, from); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "reading %s\n", src.Dir)
	if p.log, err = scan(ctx, src, from, r); err != nil {
		return nil, err
	}
	p.settings.BrokerGroupID = clusterID(p.settings, p.log)
	if p.tables, err = newTables(from, p.settings, p.log); err != nil {
		return nil, err
	}
	queues, err := readQueues(ctx, src, p.log.delays)
	if err != nil {
		return nil, err
	}
	p.equal = queues.compare(src, p.log, func(topic string) bool { return hasTopic(p.tables, topic) }, r)
	p.log.delays.check(p.settings.DelayLevels(), o.MessageDelayLevel != "" || o.BrokerConf != "", p.log, r)
	p.log.timers.check(p.tables, src.SegmentSize, r)
	if end := p.log.next(timerQueue); end > 0 { // the store was RaftMQ's once
		p.tables.SkipTimers(end)
	}
	if err := p.log.pops.put(p.tables, src, p.log, r); err != nil {
		return nil, err
	}
	checkFeatures(src, from, p.log, r)
	if err := putOffsets(p.tables, from, p.log, r); err != nil {
		return nil, err
	}
	return p, errors.Join(hideDeleted(p.tables, from, p.log, r), checkFiles(src, r))
}

func (p *plan) write(ctx context.Context, dir string, m *backup.Manifest, out io.Writer) (err error) {
	to := objects.Folder(dir) // The copy is checked as a store's folder, so it cannot go to another target.
	begun, err := checkTarget(ctx, to, m)
	if err == nil && !begun {
		err = m.Claim(ctx, to)
	}
	if err == nil {
		err = os.MkdirAll(to.Where(backup.LogDir), 0o755)
	}
	if err != nil {
		return err
	}
	if m.Segments, err = copyLog(ctx, p.src, p.log, dir, out); err == nil {
		m.Segments, err = appendTimers(ctx, dir, m.SegmentSize, m.Segments, p.log)
	}
	if err == nil {
		m.LogEnd = p.log.end
		err = checkCopy(ctx, dir, m.SegmentSize, p.log, p.src.newBar("checking"))
	}
	if err != nil {
		return fmt.Errorf("%w\nthe import is not complete; run the command again to resume", err)
	}
	if err := p.src.checkStopped(); err != nil { // it may have been started meanwhile
		return err
	}
	head, err := fsm.Save(p.tables, p.log.min, p.log.position())
	if err == nil {
		err = m.PutSnapshot(ctx, to, head, nil)
	}
	if err != nil {
		return err
	}
	return m.Commit(ctx, to)
}

func newManifest(o *Options, src *source, s command.Settings, log *logContent) *backup.Manifest {
	return &backup.Manifest{
		BrokerGroupID: s.BrokerGroupID,
		ClusterName:   s.ClusterName,
		BrokerName:    s.BrokerName,
		SegmentSize:   s.SegmentSize,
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

// checkTarget refuses a folder that is neither empty nor holds an import of the same broker, which it reports as begun.
func checkTarget(ctx context.Context, dir objects.Folder, m *backup.Manifest) (begun bool, err error) {
	old, err := backup.ReadManifest(ctx, dir, backup.ClusterFile)
	switch {
	case err == nil && old.ClusterName == m.ClusterName && old.BrokerName == m.BrokerName &&
		old.SegmentSize == m.SegmentSize && old.BrokerGroupID == m.BrokerGroupID:
		return true, nil
	case err == nil:
		return false, fmt.Errorf("%s holds a backup of cluster %s (%s), broker %s: name another folder", dir,
			old.ClusterName, old.BrokerGroupID, old.BrokerName)
	case !errors.Is(err, os.ErrNotExist):
		return false, err
	}
	names, err := dir.List(ctx, "")
	if len(names) > 0 {
		err = fmt.Errorf("%s is not empty: name a new folder", dir)
	}
	return false, err
}
