package importer

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/inspect"
	"raftmq/transport/api"
)

// defaultSegment is RocketMQ's and raftmq's mappedFileSizeCommitLog.
const defaultSegment = 1 << 30

// source is the broker's files. Its log is the segments, followed by DLedger's log if the broker was changed to that.
// Either may be missing.
type source struct {
	errOut io.Writer
	*inspect.Store
	conf    brokerConf
	logDirs []string
	dledger *dledger
}

// open finds the logs, and refuses a folder that cannot be imported whatever it holds.
func open(o *Options) (*source, error) {
	conf, err := readConf(o.BrokerConf)
	if err != nil {
		return nil, err
	}
	src := &source{conf: conf, logDirs: o.CommitLog}
	if len(src.logDirs) == 0 {
		src.logDirs = conf.commitLogDirs(o.Store)
	}
	named := len(src.logDirs) > 0
	if !named {
		src.logDirs = []string{filepath.Join(o.Store, "commitlog")}
	}
	src.logDirs = slices.Compact(slices.Sorted(slices.Values(src.logDirs)))
	if src.Store, err = inspect.Open(o.Store, inspect.Options{CommitLogDirs: src.logDirs}); err != nil {
		return nil, err
	}
	if src.Format == inspect.RaftMQ {
		return nil, fmt.Errorf("%s is a store of raftmq: copy a cluster with raftmq cluster backup", src.Dir)
	}
	if err := src.checkStopped(); err != nil {
		return nil, err
	}
	dir := src.Dir
	if conf.dledgerDir != "" {
		dir = conf.locate(conf.dledgerDir, src.Dir)
	}
	if src.dledger, err = findDLedger(dir, src.Dir); err != nil {
		return nil, err
	}
	for _, dir := range src.logDirs {
		if _, err := os.Stat(dir); err != nil && (len(o.CommitLog) > 0 || named && src.dledger == nil) {
			return nil, fmt.Errorf("a folder of the commit log is missing: %w. If the log was copied, name its "+
				"folders with --commit-log", err)
		}
	}
	return src, src.checkSegments()
}

func (src *source) checkStopped() error {
	switch use := inspect.Used(src.Dir); {
	case use.Running && use.PID > 0:
		return fmt.Errorf("a broker (process %d) is running on %s: stop it first", use.PID, src.Dir)
	case use.Running:
		return fmt.Errorf("a broker is running on %s, in a container or on another machine: stop it first", src.Dir)
	}
	return nil
}

func (src *source) checkSegments() error {
	if n := len(src.Segments); n > 0 && src.Segments[n-1].Size == 0 { // the broker ended while it created the file
		src.Segments = src.Segments[:n-1]
	}
	if len(src.Segments) == 0 {
		if src.dledger == nil {
			return fmt.Errorf("%s has no commit log. Is it storePathRootDir? If the log is elsewhere, name the "+
				"broker's configuration file (--broker-conf) or the log's folder (--commit-log)", src.Dir)
		}
		src.SegmentSize = cmp.Or(src.conf.segmentSize, defaultSegment)
	}
	for i, seg := range src.Segments {
		if seg.Size != src.SegmentSize || seg.From != src.Segments[0].From+int64(i)*src.SegmentSize {
			return fmt.Errorf("%s: the segment does not continue the one before, or has %d bytes and not %d: is it a "+
				"whole copy of the store?", seg.Path, seg.Size, src.SegmentSize)
		}
	}
	return nil
}

func (src *source) has(name string) bool {
	_, err := os.Lstat(filepath.Join(src.Dir, name))
	return err == nil
}

// rocksDBConfig lists the folders in which the broker keeps its configuration in place of the JSON files. Folders that
// are left from earlier times do not count, but only the broker's file tells them apart.
func (src *source) rocksDBConfig() (dirs []string) {
	if src.conf.path != "" && !src.conf.rocksDB {
		return nil
	}
	for _, name := range []string{"topics", "subscriptionGroups", "consumerOffsets", "rdb", "metadata"} {
		if dir := filepath.Join("config", name); src.has(filepath.Join(dir, "CURRENT")) {
			dirs = append(dirs, dir)
		}
	}
	if len(dirs) == 0 && src.conf.rocksDB { // the copy may lack them
		return []string{"config"}
	}
	return dirs
}

// rocksDBQueues reports whether the broker keeps its consume queues in RocksDB. Queue files are of earlier times then.
func (src *source) rocksDBQueues() bool {
	if src.conf.path != "" {
		return src.conf.rocksDBQueues
	}
	return src.has("consumequeue/CURRENT") || src.has("consumequeue_r/CURRENT")
}

// newBar returns the progress bar of one pass over the log.
func (src *source) newBar(title string) *result.Bar {
	return result.NewBar(src.errOut, title, api.FormatBytes)
}
