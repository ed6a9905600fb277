package tier

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// store appends messages with a body of some size to queue 0 of a topic.
func (h history) store(topic string, count, size int) {
	h.must(h.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(topic, 1)}))
	m := record.Message{Topic: []byte(topic), Body: make([]byte, size), BornHost: anyHost, StoreHost: anyHost}
	h.must(h.Store.BeginEntry(h.Store.Position().RaftIndex+1, 1))
	for range count {
		_, err := h.Store.Append(m.Topic, 0, record.Append(nil, &m), 1)
		h.must(err)
	}
	h.must(h.Store.EndEntry())
	h.Store.Publish()
}

// agree records the checksum of the first segment.
func (h history) agree() {
	sum, err := h.Store.SegmentSum(0)
	h.must(err)
	h.must(h.Tables.PutSegmentSum(command.SegmentSum{Sum: sum}, 0, h.Store.Position().LogEnd))
}

func TestALargeTopicGetsItsOwnObjectAndKeepsAllItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, 6*viewBytes)
		h.store("A", 1, 10)
		h.store("B", 1, 10)
		h.store("T", 4, blockBytes/2)
		h.store("T", 3, 2*viewBytes) // The third is in the next segment.
		h.agree()
		o := h.offload(h.bucket)
		h.record(o)
		in := NewInspector(h.bucket, h.Tables)
		c, _, err := in.open(t.Context(), *o.Segment)
		h.must(err)
		var layout string
		for _, number := range c.neededObjects()[1:] {
			layout += "|"
			for _, p := range c.needed[number] {
				layout += fmt.Sprintf("%s[%d,%d)", p.queue.topic, p.first, p.end())
			}
		}
		if want := "|T[0,2)T[2,4)T[4,5)T[5,6)|A[0,1)B[0,1)"; layout != want {
			t.Errorf("the objects have the blocks %s, want %s", layout, want)
		}
		want := metadata.TieredQueue{}
		h.must(in.Scan(t.Context(), *o.Segment, []string{"T"}, func(v record.View) error {
			want.End, want.Bytes = want.End+1, want.Bytes+int64(len(v))
			return nil
		}))
		if got := h.Tables.TieredQueue("T", 0); got.End != 6 || want.End != 6 || got.Bytes != want.Bytes {
			t.Errorf("the tables have %+v, and the bucket has %+v", got, want)
		}
		var stored int64
		for _, data := range h.bucket.objects {
			stored += int64(len(data))
		}
		if o.Segment.ObjectBytes != stored {
			t.Errorf("the row counts %d of %d bytes", o.Segment.ObjectBytes, stored)
		}
	})
}

func TestAQueueWithAGapIsNotOffloaded(t *testing.T) {
	h := newHistory(t, segmentSize)
	for next, want := range map[int64]error{5: errDamagedLog, 6: nil, 7: errDamagedLog} {
		w := newWriter(&Offloader{Tables: h.Tables}, 0, command.Terms{})
		w.index.segment.Generation = "c"
		_, _, err := w.addRecords(t.Context(), slices.Concat(soleRecord(5), soleRecord(next)))
		if !errors.Is(err, want) {
			t.Errorf("offset %d after offset 5 has the result %v, want %v", next, err, want)
		}
	}
}
