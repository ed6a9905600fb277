package importer

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftmq/fsm/settings"
)

// accounted are the files and folders of a store that need no note, besides those that are read: what is made anew
// from the log, what belongs to the broker's own replication or statistics, and what another check speaks about.
var accounted = []string{
	"abort", "lock", "checkpoint", "config", "consumequeue", "consumequeue_ext", "consumequeue_r", "index",
	"timerlog", "timerwheel", "compaction", "kvStore", "epochFileCheckpoint", "brokerIdentity", "lost+found",
	"config/consumerFilter.json", "config/timercheck", "config/timermetrics", "config/transactionMetrics",
}

// checkFiles names the files of the store that nothing reads.
func checkFiles(src *source, r *report) error {
	used := map[string]bool{}
	use := func(path string) {
		for path, _ = filepath.Abs(path); !used[path]; path = filepath.Dir(path) {
			used[path] = true
		}
	}
	for _, name := range slices.Concat(accounted, src.rocksDBConfig()) {
		use(filepath.Join(src.Dir, name))
	}
	for name := range configReaders {
		use(filepath.Join(src.Dir, "config", name))
	}
	for _, seg := range src.Segments {
		use(seg.File())
	}
	if src.dledger != nil {
		use(src.dledger.dir)
	}
	var items []string
	for _, dir := range append([]string{src.Dir, filepath.Join(src.Dir, "config")}, src.logDirs...) {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			abs, _ := filepath.Abs(path)
			former, isBackup := strings.CutSuffix(abs, ".bak")
			if !used[abs] && !(isBackup && used[former]) && !isEmpty(path) {
				items = append(items, path)
			}
		}
	}
	r.list("files", "These files and folders are not imported", items)
	return nil
}

func isEmpty(path string) bool {
	if entries, err := os.ReadDir(path); err == nil {
		return len(entries) == 0
	}
	info, err := os.Stat(path)
	return err == nil && !info.IsDir() && info.Size() == 0
}

// checkFeatures names what the broker's configuration and log use that the new cluster does not have.
func checkFeatures(src *source, t *rocketTables, log *logContent, r *report) {
	if src.InUse.Unknown {
		r.say("lock", "The store's lock cannot be tested, so it is not certain that the broker is stopped.")
	}
	if src.Abort {
		r.say("unclean-stop", "The broker was not stopped cleanly, or the store was copied while it ran. Its files "+
			"may lack the last offsets, and consumers then get some messages again.")
	}
	r.lose(lossRocksDB, "The broker keeps topics, groups and offsets in RocksDB, which is not read. They are taken "+
		"from the JSON files, which are only as new as their last export", exportAdvice, src.rocksDBConfig())
	r.list("topic-retention", "RocketMQ applies reserve.time only to tiered storage. Here older messages of these "+
		"topics expire as soon as the cluster runs", slices.Sorted(slices.Values(t.retentions)))
	types := t.otherTopicTypes
	for topic, n := range log.light {
		if t.topics[topic].MessageType == settings.Lite {
			types = append(types, fmt.Sprintf("topic %s has %d messages of lite topics: they can be read only through "+
				"the topic itself, and its bound consumer groups get only new messages", topic, n))
			continue
		}
		types = append(types, fmt.Sprintf("topic %s has %d messages for light message queues: only the topic itself "+
			"will list them", topic, n))
	}
	r.lose(lossTopicTypes, "Only the ordinary queues of topics are imported",
		"Consume what is needed, or move it to ordinary topics on RocketMQ", types)
	r.list("forbidden", "The broker forbids groups to read topics (forbiddenTable). They may read them in the new "+
		"cluster, unless access control forbids it", t.forbidden)
	r.list("attributes", "These attributes have no effect in RaftMQ and are not imported", t.unused)
}
