package timer

import (
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
)

var timerTopic = []byte(record.TimerTopic)

// queue reads the timer queue. It is not safe for concurrent use.
type queue struct {
	store *store.Store
	codes []int64
	got   store.GetResult
}

// each calls f for the records from offset first up to end. It reads the consume queue, and the log only where a unit
// is damaged. f must not call each.
func (q *queue) each(first, end int64, f func(entry)) error {
	if q.codes == nil {
		q.codes = make([]int64, 1024)
	}
	for first < end {
		codes := q.codes[:min(end-first, int64(len(q.codes)))]
		if err := q.store.TagsCodes(record.TimerTopic, record.TimerQueueID, first, codes); err != nil {
			return err
		}
		for _, code := range codes {
			t, ok := record.TimerOfTagsCode(code, first)
			if !ok {
				v, err := q.at(first)
				if err != nil {
					return err
				}
				t = record.TimerOf(v.Properties())
				q.release()
			}
			f(entry{t, first})
			first++
		}
	}
	return nil
}

// eachOpen calls f for the unfinished records below the offset end, in the order of the queue, while it returns true.
// The view is valid during the call.
func (q *queue) eachOpen(progress *metadata.TimerProgress, end int64, f func(entry, record.View) (more bool)) error {
	var open []entry
	for first := progress.Floor; first < end; first += batchRecords {
		open = open[:0]
		if err := q.each(first, min(end, first+batchRecords), func(e entry) {
			if !progress.Finished(e.offset, e.Expiry()) {
				open = append(open, e)
			}
		}); err != nil {
			return err
		}
		for _, e := range open {
			v, err := q.read(e)
			if err != nil {
				return err
			}
			more := f(e, v)
			if q.release(); !more {
				return nil
			}
		}
	}
	return nil
}

// readable returns the offset up to which the queue can be read.
func (q *queue) readable() int64 {
	return q.store.ReadableOffset(record.TimerTopic, record.TimerQueueID)
}

// read returns the record of an entry. The view is valid until release. An error is temporary: the store repairs what
// is damaged on this node, and such a record is neither delivered nor skipped meanwhile.
func (q *queue) read(e entry) (record.View, error) {
	v, err := q.at(e.offset)
	if err == nil && record.TimerOf(v.Properties()) != e.Timer {
		err = fmt.Errorf("timer: the record at physical offset %d and its consume queue unit have different times",
			v.PhyOffset())
		q.release()
		return nil, err
	}
	return v, err
}

func (q *queue) at(offset int64) (record.View, error) {
	q.store.Get(&store.GetRequest{Topic: timerTopic, QueueID: record.TimerQueueID, Offset: offset, MaxMsgs: 1}, &q.got)
	var err error
	if q.got.Status != store.Found || q.got.NextBeginOffset != offset+1 {
		err = fmt.Errorf("timer: record %d of the timer queue cannot be read now: %v", offset, q.got.Status)
	} else if _, err = record.Check(q.got.Buffers[0], false); err == nil {
		return q.got.Buffers[0], nil
	}
	q.release()
	return nil, err
}

func (q *queue) release() { q.got.Release() }
