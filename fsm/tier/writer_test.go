package tier

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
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

func TestAViewMayEndAtAnyByteOfARecord(t *testing.T) {
	h := newHistory(t, segmentSize)
	first, second := soleRecord(5), soleRecord(6)
	for cut := range len(second) {
		w := newWriter(&Offloader{Tables: h.Tables}, 0, command.Terms{})
		w.index.segment.Generation = "c"
		used, _, err := w.addRecords(t.Context(), slices.Clip(slices.Concat(first, second[:cut])))
		if used != len(first) || err != nil {
			t.Errorf("with %d bytes of the second record, %d bytes are used, and the result is %v", cut, used, err)
		}
	}
}

// sizedRecord returns a record of queue 0 of a topic with exactly so many bytes.
func sizedRecord(topic string, offset int64, size int) []byte {
	m := record.Message{Topic: []byte(topic), QueueOffset: offset, BornHost: anyHost, StoreHost: anyHost}
	m.Body = make([]byte, size-len(record.Append(nil, &m)))
	return record.Append(nil, &m)
}

func TestATopicGetsItsOwnObjectOnlyInAWindowWhereItIsLarge(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.must(a.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic("U", 1)}))
		w := a.writerAt(0)
		a.writeWindow(w, slices.Concat(sizedRecord("T", 0, ownBytes), sizedRecord("U", 0, 200)))
		a.writeWindow(w, slices.Concat(sizedRecord("T", 1, 200), sizedRecord("U", 1, 200)))
		var numbers []int
		var unused int64
		for _, b := range slices.Concat(w.topics["T"].queues[0].blocks, w.topics["U"].queues[0].blocks) {
			numbers = append(numbers, b.object)
			unused -= b.length
		}
		for _, data := range a.bucket.objects {
			unused += int64(len(data))
		}
		if !slices.Equal(numbers, []int{0, 2, 1, 2}) || unused != 0 {
			a.t.Errorf("the blocks are in the objects %v, which have %d other bytes", numbers, unused)
		}
	})
}

func TestExpiredMessagesAndRecordsOfNoQueueAreNotUploaded(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT)
		a.sent[queueT] = append(a.sent[queueT], soleRecord(1), soleRecord(2))
		a.cut("T", 2)
		rolledBack := record.Message{Topic: []byte("T"), QueueOffset: 7, BornHost: anyHost, StoreHost: anyHost}
		rolledBack.SysFlag = record.SysFlagRollback
		w := a.writerAt(segmentSize)
		a.writeWindow(w, slices.Concat(soleRecord(1), soleRecord(2), record.Append(nil, &rolledBack)))
		want := []command.QueuePart{{From: 2, To: 3, Bytes: int64(len(soleRecord(2)))}}
		if got := w.offload().Kept["T"]; !slices.Equal(got, want) {
			a.t.Errorf("kept: %+v, want %+v", got, want)
		}
	})
}

const oneRest = pace.Slice * time.Second / pace.CopyRate

func TestAnOffloadRestsAfterEachViewAndEachBlockWhileTheLogGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const views, wholeBlocks = 2, 7
		h := newHistory(t, views*viewBytes)
		h.store("T", 2*wholeBlocks+2, blockBytes/2-len(soleRecord(0))) // The last is in the next segment.
		h.agree()
		o, done := h.offloader(h.bucket), make(chan error)
		o.pace.Note(0, h.Store.Position().LogEnd-1)
		began, took := time.Now(), time.Duration(0)
		go func() {
			_, err := o.Offload(t.Context(), 0, command.Terms{})
			took = time.Since(began)
			done <- err
		}()
		for range 2 * (views + wholeBlocks + 1) {
			time.Sleep(oneRest/2 - time.Microsecond)
			h.store("U", 1, 1)
		}
		h.must(<-done)
		if want := (views+wholeBlocks)*oneRest + 2*latency; took != want {
			t.Errorf("the offload takes %v, want %v", took, want)
		}
	})
}

func TestALargeObjectIsReadBackInPartsWithRests(t *testing.T) {
	withArchive(t, func(a *archive) {
		data := make([]byte, readBackBytes+pace.Slice)
		data[len(data)-1] = 1
		began := time.Now()
		err := a.writerAt(0).put(objects.Throttle(a.t.Context(), pace.Job{Rate: pace.CopyRate}), "tier/x", data)
		if want := 2 * (latency + oneRest); err != nil || time.Since(began) != want {
			a.t.Errorf("the result is %v after %v, want %v", err, time.Since(began), want)
		}
	})
}

func TestADamagedSegmentStartsTheScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openHistory(t, store.Config{SegmentSize: segmentSize})
		h.store("T", 2, segmentSize/2)
		h.must(h.Tables.PutSegmentSum(command.SegmentSum{Sum: 1}, 0, h.Store.Position().LogEnd))
		settle()
		before := h.Store.ScrubStats().Passes
		_, err := h.offloader(nil).Offload(t.Context(), 0, command.Terms{Expired: true})
		settle()
		if passes := h.Store.ScrubStats().Passes - before; !errors.Is(err, errDamagedLog) || passes != 1 {
			t.Errorf("the result is %v, and the scrub has made %d passes", err, passes)
		}
	})
}

func TestARecordThatReachesBeyondItsSegmentIsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		h := openHistory(t, store.Config{Dir: dir, SegmentSize: segmentSize, ScrubRate: -1})
		h.store("T", 3, segmentSize/3)
		h.agree()
		settle()
		second, _ := h.Store.PositionAt([]byte("T"), 0, 1)
		file, err := os.OpenFile(filepath.Join(dir, "commitlog", fmt.Sprintf("%020d", 0)), os.O_WRONLY, 0)
		h.must(err)
		_, err = file.WriteAt(binary.BigEndian.AppendUint32(nil, uint32(segmentSize-second+1)), second)
		h.must(errors.Join(err, file.Close()))
		_, err = h.offloader(nil).Offload(t.Context(), 0, command.Terms{Expired: true})
		if want := fmt.Sprintf("%v: the record at %d does not end", errDamagedLog, second); fmt.Sprint(err) != want {
			t.Errorf("the result is %v, want %s", err, want)
		}
	})
}
