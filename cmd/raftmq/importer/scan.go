package importer

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

type queueKey struct {
	topic string
	id    int32
}

func (k queueKey) String() string { return fmt.Sprintf("%s/%d", k.topic, k.id) }

// queue is what the log has of one queue: the messages of the offsets first to next-1.
type queue struct {
	first, next int64
	// restarts are the places where the queue went back to an offset that it had used. When a topic is deleted and
	// created again, its queues begin at offset 0 again, and the log has records of both.
	restarts []restart
	hidden   int64 // messages that restarts have replaced

	lastWas, lastStore int64 // physical offset in the source, and store time, of the last message
	lastSent           int64 // store time of the last message that a client sent straight to the queue
}

type restart struct{ phyOffset, queueOffset int64 }

// restart hides the messages from a queue offset on that lie before a physical offset.
func (q *queue) restart(phyOffset, queueOffset int64) {
	q.restarts = append(q.restarts, restart{phyOffset, queueOffset})
	q.hidden += q.next - max(q.first, queueOffset)
	q.first, q.next = min(q.first, queueOffset), queueOffset
}

// logContent is what one pass over the log finds.
type logContent struct {
	min, end int64
	// copied is where the bytes end that are copied as they are. The messages of a DLedger log follow there.
	copied    int64
	messages  int64
	lastStore int64
	queues    map[queueKey]*queue
	endedHalf []int64          // queue offsets of half messages that were committed or rolled back
	light     map[string]int64 // by topic: messages that are also listed in light message queues
	delays    *delays
	timers    *timers
	pops      *pops
}

// scan reads all records. Damage before the log's end is an error: RocketMQ would cut the log there.
func scan(ctx context.Context, src *source, tables *rocketTables, r *report) (*logContent, error) {
	log := &logContent{
		queues: map[queueKey]*queue{},
		light:  map[string]int64{},
		delays: newDelays(tables),
		timers: newTimers(),
		pops:   newPops(tables),
	}
	if len(src.Segments) > 0 {
		log.min, log.end = src.Segments[0].From, src.Segments[0].From
	}
	if err := log.scanSegments(ctx, src, r); err != nil {
		return nil, err
	}
	log.copied = log.end
	if src.dledger == nil {
		return log, nil
	}
	if log.messages > 0 && (log.end > src.dledger.from || src.conf.path != "" && !src.conf.dledger) {
		r.lose(lossDLedger, "The broker was changed back from DLedger to a plain commit log, and no longer reads "+
			"the messages of DLedger's log. They are not imported", "If the broker does use DLedger, --broker-conf "+
			"names the wrong file", []string{src.dledger.dir})
		src.dledger = nil
		return log, nil
	}
	return log, log.scanDLedger(ctx, src, r)
}

func (log *logContent) scanSegments(ctx context.Context, src *source, r *report) error {
	var damage *inspect.Finding
	bar := src.newBar("reading")
	defer bar.Erase()
	err := src.Records(inspect.RecordFilter{}, func(rec *inspect.Record) error {
		bar.Set(rec.PhyOffset-log.min, int64(len(src.Segments))*src.SegmentSize)
		if rec.Damage != "" {
			return ctx.Err() // the log ends here, or a whole record follows
		}
		if damage != nil {
			return damaged(damage.File, damage.Offset, fmt.Sprintf("%s: %s", damage.Kind, damage.Detail))
		}
		if rec.PhyOffset != log.end {
			if err := src.checkFiller(log.end, rec.PhyOffset); err != nil {
				return err
			}
		}
		return cmp.Or(log.add(&rec.Message, rec.Size, rec.PhyOffset), ctx.Err())
	}, func(f inspect.Finding) {
		if damage == nil && f.Kind != inspect.KindStoreTime {
			damage = &f
		}
	})
	if err == nil && damage != nil {
		r.say("torn-tail", fmt.Sprintf("The log ends with bytes that are not a whole message, at byte %d of %s (%s). "+
			"They are left out, as RocketMQ would.", damage.Offset, damage.File, damage.Kind))
	}
	return err
}

func damaged(file string, offset int64, detail string) error {
	return fmt.Errorf("%s is damaged at byte %d (%s), and messages follow. Import the store of the broker's slave, or "+
		"start the broker once and stop it, so that it recovers its store", file, offset, detail)
}

// checkFiller returns an error unless a filler reaches from one physical offset to the other, a segment's end.
func (src *source) checkFiller(from, to int64) error {
	seg := src.Segments[(from-src.Segments[0].From)/src.SegmentSize]
	file, err := os.Open(seg.File())
	if err != nil {
		return err
	}
	defer file.Close()
	head := make([]byte, record.BlankMinSize)
	if _, err := file.ReadAt(head, from-seg.From); err != nil {
		return fmt.Errorf("%s: %w", seg.Path, err)
	}
	if to != seg.From+src.SegmentSize || !bytes.HasPrefix(record.AppendBlank(nil, int(to-from)), head) {
		return damaged(seg.Path, from-seg.From, "neither a message nor a filler is there")
	}
	return nil
}

func (log *logContent) scanDLedger(ctx context.Context, src *source, r *report) error {
	before := log.messages
	start := (log.end + src.SegmentSize - 1) / src.SegmentSize * src.SegmentSize
	plainEnd := log.end
	bar, size := src.newBar("reading"), int64(0)
	defer bar.Erase()
	for _, path := range src.dledger.files {
		if info, err := os.Stat(path); err == nil { // the walk reports an error
			size += info.Size()
		}
	}
	torn, err := src.dledger.walk(ctx, dledgerWalk{
		segmentSize: src.SegmentSize,
		at:          start,
		visit: func(rec record.View, was int64) error {
			bar.Set(was-src.dledger.from, size)
			m := rec.Message()
			return log.add(&m, len(rec), was)
		},
	})
	if err != nil {
		return err
	}
	if torn != nil {
		r.say("torn-tail", fmt.Sprintf("The log ends with an entry that was not committed and is left out: %v.", torn))
	}
	if log.messages == before {
		return nil
	}
	r.say("dledger", fmt.Sprintf("The %d messages of %s get other offset message ids. Their unique keys and queue "+
		"offsets stay.", log.messages-before, src.dledger.dir))
	if log.copied = start; start == plainEnd {
		return nil
	}
	return src.checkFiller(plainEnd, start)
}

// add counts a message. was is its physical offset in the source.
func (log *logContent) add(m *record.Message, size int, was int64) error {
	log.messages++
	log.end = m.PhyOffset + int64(size)
	log.lastStore = max(log.lastStore, m.StoreTimestamp)
	if !record.AssignsQueueOffset(m.SysFlag) {
		return nil
	}
	if err := log.place(m, was); err != nil {
		return err
	}
	switch string(m.Topic) {
	case record.OpHalfTopic:
		log.endedHalf = appendOffsets(log.endedHalf, m.Body)
	case record.ScheduleTopic:
		log.delays.add(m)
	}
	if property(m, "INNER_MULTI_DISPATCH") != "" {
		log.light[string(m.Topic)]++
	}
	if !log.pops.add(m) {
		log.timers.add(m)
	}
	return nil
}

func property(m *record.Message, name string) string {
	value, _ := record.Property(m.Properties, name)
	return string(value)
}

func (log *logContent) place(m *record.Message, was int64) error {
	k := queueKey{string(m.Topic), m.QueueID}
	q := log.queues[k]
	switch {
	case q == nil:
		q = &queue{first: m.QueueOffset}
		log.queues[k] = q
	case m.QueueOffset < q.next:
		q.restart(m.PhyOffset, m.QueueOffset)
	case m.QueueOffset > q.next:
		return fmt.Errorf("the log lacks the messages %d to %d of queue %s, before physical offset %d: is it a whole "+
			"copy of the store? Otherwise import the store of another replica", q.next, m.QueueOffset-1, k, was)
	}
	q.next, q.lastWas, q.lastStore = m.QueueOffset+1, was, m.StoreTimestamp
	if _, moved := record.Property(m.Properties, record.PropertyRealTopic); !moved {
		q.lastSent = m.StoreTimestamp
	}
	return nil
}

// hides reports whether a later message has the place of this one in its queue, or the queue was removed.
func (log *logContent) hides(m *record.Message) bool {
	q := log.queues[queueKey{string(m.Topic), m.QueueID}]
	return q != nil && record.AssignsQueueOffset(m.SysFlag) && slices.ContainsFunc(q.restarts, func(r restart) bool {
		return m.PhyOffset < r.phyOffset && m.QueueOffset >= r.queueOffset
	})
}

// next is the offset that the next message of a queue gets.
func (log *logContent) next(k queueKey) int64 {
	if q := log.queues[k]; q != nil {
		return q.next
	}
	return 0
}

// appendOffsets reads the body of an op message: the queue offsets of half messages, separated by commas.
func appendOffsets(dst []int64, body []byte) []int64 {
	for part := range bytes.SplitSeq(body, []byte(",")) {
		if n, err := strconv.ParseInt(string(bytes.TrimSpace(part)), 10, 64); err == nil && n >= 0 {
			dst = append(dst, n)
		}
	}
	return dst
}

// position is the log's end for a snapshot.
func (log *logContent) position() store.Position {
	p := store.Position{
		RaftIndex:          firstIndex,
		RaftTerm:           firstTerm,
		LogEnd:             log.end,
		LastStoreTimestamp: log.lastStore,
		MinOffset:          log.min,
	}
	for k, q := range log.queues {
		if q.next > 0 {
			p.QueueOffsets = append(p.QueueOffsets, store.QueueOffset{Topic: k.topic, QueueID: k.id, Next: q.next})
		}
	}
	slices.SortFunc(p.QueueOffsets, func(a, b store.QueueOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.QueueID, b.QueueID))
	})
	return p
}
