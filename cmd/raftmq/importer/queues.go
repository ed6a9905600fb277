package importer

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
)

// listing is what the broker's consume queues say. The broker answers clients from them, so they are the second
// witness of what it had.
type listing struct {
	queues  map[queueKey]listed
	from    int64 // physical offset of the first message that any queue lists
	rebuilt bool  // some queue was made from a part of the log only
	flushed int64 // store time before which all messages had reached their queues' files
}

type listed struct{ next, lastPhyOffset int64 }

func readQueues(ctx context.Context, src *source, d *delays) (*listing, error) {
	l := &listing{queues: map[queueKey]listed{}, from: math.MaxInt64, flushed: math.MaxInt64}
	for _, q := range src.Queues {
		if len(q.Files) > 0 {
			l.queues[queueKey{q.Topic, q.ID}] = listed{}
		}
	}
	err := src.Units(inspect.QueueFilter{}, func(q *inspect.Queue, u inspect.Unit) error {
		if u.IsFiller() {
			l.rebuilt = true
			return nil
		}
		l.queues[queueKey{q.Topic, q.ID}] = listed{u.Index + 1, u.PhyOffset}
		l.from = min(l.from, u.PhyOffset)
		if q.Topic == record.ScheduleTopic {
			d.addUnit(q.ID, u)
		}
		return ctx.Err()
	})
	if err != nil || !src.Abort {
		return l, err
	}
	l.flushed = 0
	checkpoint, err := src.Checkpoint()
	if checkpoint != nil {
		l.flushed = checkpoint.LogicsMsgTimestamp
	}
	return l, err
}

// removed reports whether the broker has deleted a queue that has no files, and has not merely lost them or not yet
// written them.
func (l *listing) removed(q *queue) bool {
	return len(l.queues) > 0 && q.lastStore < l.flushed && (!l.rebuilt || q.lastWas > l.from)
}

// compare sets the end of each queue against the broker's, and returns how many are equal. Queues without messages in
// the log get their ends here.
func (l *listing) compare(src *source, log *logContent, known func(topic string) bool, r *report) (equal int) {
	stale := src.rocksDBQueues()
	first := log.min // in the source
	if len(src.Segments) == 0 {
		first = src.dledger.from
	}
	var missing, ahead, hidden []string
	for k, theirs := range l.queues {
		if log.queues[k] == nil && theirs.next > 0 && theirs.lastPhyOffset < first { // all its messages have expired
			log.queues[k] = &queue{first: theirs.next, next: theirs.next}
		}
		if next := log.next(k); theirs.next > next && !strings.HasPrefix(k.topic, lightPrefix) {
			missing = append(missing, bothEnds(k, next, theirs.next))
		}
	}
	for k, q := range log.queues {
		theirs, ok := l.queues[k]
		if !known(k.topic) {
			continue
		}
		if !ok && !stale && l.removed(q) {
			q.restart(log.end, 0)
		}
		switch {
		case q.next == theirs.next:
			equal++
		case q.next > theirs.next && !stale:
			ahead = append(ahead, bothEnds(k, q.next, theirs.next))
		}
		if q.hidden > 0 {
			hidden = append(hidden, fmt.Sprintf("%s: %d messages", k, q.hidden))
		}
	}
	r.lose(lossQueueEnds, "The broker's consume queues list messages that its log does not have", "If a part of the "+
		"log is elsewhere, name it (--broker-conf, --commit-log). After a power failure, import another replica's "+
		"store, or start the broker once and stop it", missing)
	r.list("unlisted-messages", "The log has messages that the broker's consume queues do not list. They are "+
		"imported", ahead)
	r.list("replaced-messages", "These queues were deleted or began again. Their earlier messages stay hidden", hidden)
	if stale {
		r.say("rocksdb-queues", "The consume queues are in RocksDB, which is not read. The ends of queues come from "+
			"the log, so a queue whose messages have all expired may begin at an earlier offset.")
	}
	return equal
}

func bothEnds(k queueKey, inLog, inFile int64) string {
	return fmt.Sprintf("%s ends at %d in the log and at %d in its file", k, inLog, inFile)
}

// lightPrefix begins the names of light message queues.
const lightPrefix = "%LMQ%"

// checkCopy reads the log of the backup, and compares the end of each queue in it with the source's.
func checkCopy(ctx context.Context, dir string, segmentSize int64, log *logContent, bar *result.Bar) error {
	defer bar.Erase()
	written, err := openCopy(dir, segmentSize)
	if err != nil {
		return err
	}
	next, count := map[queueKey]int64{}, map[queueKey]int64{}
	err = written.Records(inspect.RecordFilter{To: log.end}, func(r *inspect.Record) error {
		if k := (queueKey{string(r.Topic), r.QueueID}); r.Damage == "" && record.AssignsQueueOffset(r.SysFlag) {
			next[k] = r.QueueOffset + 1
			count[k]++
		}
		bar.Set(r.PhyOffset-log.min, log.end-log.min)
		return ctx.Err()
	}, nil)
	if err != nil {
		return err
	}
	for k, q := range log.queues {
		if count[k] != q.next-q.first || count[k] > 0 && next[k] != q.next {
			return fmt.Errorf("queue %s has %d messages up to offset %d in %s, and %d up to %d in the source", k,
				count[k], next[k], dir, q.next-q.first, q.next)
		}
	}
	return nil
}

// openCopy opens the log of the backup in dir for reading.
func openCopy(dir string, segmentSize int64) (*inspect.Store, error) {
	return inspect.Open(dir, inspect.Options{
		CommitLogDirs: []string{filepath.Join(dir, backup.LogDir)},
		SegmentSize:   segmentSize,
	})
}
