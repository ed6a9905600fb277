package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
	"raftmq/fsm/timer"
)

// timers finds the timer messages that were neither delivered nor recalled. The time alone does not tell: a broker
// may be behind with its deliveries.
type timers struct {
	waiting  map[timerKey]waitingTimer
	recalled map[timerName]bool
}

// timerName is what a recall names.
type timerName struct {
	topic, uniqueKey string
	second           int64
}

// due is the end of the message's second, which is when RocketMQ delivers it.
func (n timerName) due() int64 { return n.second + 1000 }

// timerKey is the same for all records of a message, and tells apart messages that have no unique key.
type timerKey struct {
	timerName
	born    int64
	bodyCRC uint32
}

// waitingTimer is the last record of a message, and how often its producer has sent it.
type waitingTimer struct {
	phyOffset   int64
	size, times int32
}

func newTimers() *timers {
	return &timers{waiting: map[timerKey]waitingTimer{}, recalled: map[timerName]bool{}}
}

func (t *timers) add(m *record.Message) {
	if _, ok := record.Property(m.Properties, record.PropertyTimerOut); !ok {
		return
	}
	at := record.TimerOf(m.Properties)
	k := timerKey{
		timerName{property(m, record.PropertyRealTopic), property(m, record.PropertyUniqKey), at.Second()},
		m.BornTimestamp, crc32.Checksum(m.Body, castagnoli),
	}
	if string(m.Topic) != record.TimerTopic {
		k.topic = string(m.Topic)
	}
	w := t.waiting[k]
	switch {
	case string(m.Topic) != record.TimerTopic:
		w.times--
	case at.Recall:
		k.uniqueKey = string(timer.RecalledKey(m.Properties, []byte(k.topic)))
		t.recalled[k.timerName] = true
		return
	case property(m, record.PropertyTimerRolls) != "": // stored again, since it is due later than the wheel reaches
		w = waitingTimer{m.PhyOffset, int32(m.Size()), max(w.times, 1)}
	default:
		w = waitingTimer{m.PhyOffset, int32(m.Size()), w.times + 1}
	}
	if t.waiting[k] = w; w.times <= 0 {
		delete(t.waiting, k)
	}
}

// maxTimerSize is far above RocketMQ's default limit of a message, and below the limit of one Raft command.
const maxTimerSize = 16 << 20

// check leaves in waiting what will be imported, and reports it.
func (t *timers) check(tables *metadata.Tables, segmentSize int64, r *report) {
	count, last := map[string]int64{}, map[string]int64{}
	var tooLarge []string
	for k, w := range t.waiting {
		switch {
		case t.recalled[k.timerName] || !hasTopic(tables, k.topic):
			delete(t.waiting, k)
		case int64(w.size)+timer.Room+record.MaxTopicLen+record.BlankMinSize > min(segmentSize, maxTimerSize):
			tooLarge = append(tooLarge, fmt.Sprintf("%s: message %s has %d bytes", k.topic, k.uniqueKey, w.size))
			delete(t.waiting, k)
		default:
			count[k.topic] += int64(w.times)
			last[k.topic] = max(last[k.topic], k.due())
		}
	}
	var items []string
	for topic, n := range count {
		items = append(items, fmt.Sprintf("%s: %d timer messages, the last is due at %s", topic, n,
			time.UnixMilli(last[topic]).Format(time.RFC3339)))
	}
	r.list("timers", "These timer messages are waiting, and the new cluster delivers them", items)
	r.lose(lossTimers, "These timer messages are too large to be delivered",
		"Start the broker again and wait until it has delivered them", tooLarge)
}

var timerQueue = queueKey{record.TimerTopic, record.TimerQueueID}

// appendTimers stores the waiting timer messages once more, in RaftMQ's timer queue, behind the log that was copied to
// dir. It returns the backup's segments, and moves the end of log.
func appendTimers(
	ctx context.Context, dir string, segmentSize int64, files []backup.File, log *logContent,
) ([]backup.File, error) {
	if len(log.timers.waiting) == 0 {
		return files, nil
	}
	times := map[int64]int32{}
	for _, w := range log.timers.waiting {
		times[w.phyOffset] = w.times
	}
	w := &rewriter{dir: dir, segmentSize: segmentSize, files: files}
	if err := w.reopen(); err != nil {
		return nil, err
	}
	copied, err := openCopy(dir, segmentSize)
	if err == nil {
		err = copied.Records(inspect.RecordFilter{To: log.end}, func(r *inspect.Record) error {
			for range times[r.PhyOffset] {
				if err := w.writeTimer(r.Message, log); err != nil {
					return err
				}
			}
			return ctx.Err()
		}, nil)
	}
	return w.files, errors.Join(err, w.close())
}

func (w *rewriter) writeTimer(m record.Message, log *logContent) error {
	topic, queueID, _ := record.RealQueue(m.Properties)
	due := timerName{second: record.TimerOf(m.Properties).Second()}.due()
	m.Properties = timer.AppendWaiting(nil, m.Properties, topic, queueID, due)
	m.QueueID, m.QueueOffset, m.PhyOffset = record.TimerQueueID, log.next(timerQueue), log.end
	m.StoreTimestamp = log.lastStore
	if next := w.files[len(w.files)-1].Offset + w.segmentSize; log.end+int64(m.Size()+record.BlankMinSize) > next {
		if err := w.next(next); err != nil {
			return err
		}
		m.PhyOffset = next
	}
	log.end = m.PhyOffset + int64(m.Size())
	if err := log.place(&m, m.PhyOffset); err != nil {
		return err
	}
	return w.write(record.Append(nil, &m))
}

// reopen continues the last segment. It cuts off what an interrupted import has added to it.
func (w *rewriter) reopen() error {
	last := w.files[len(w.files)-1]
	file, err := os.OpenFile(filepath.Join(w.dir, last.Name), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	w.sum = crc32.New(castagnoli)
	if err = file.Truncate(last.Length); err == nil {
		_, err = io.Copy(w.sum, file)
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	w.file, w.out = file, bufio.NewWriterSize(io.MultiWriter(file, w.sum), 1<<20)
	return nil
}
