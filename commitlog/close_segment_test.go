package commitlog

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"testing"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/platform"
	"raftmq/commitlog/record"
)

// closedLog returns a log with one message at the store time 0x1234, whose first segment is closed.
func closedLog(t *testing.T) (l *Log, used int64) { return closedLogOf(t, 1<<16) }

func closedLogOf(t *testing.T, segmentSize int64) (l *Log, used int64) {
	cfg := testConfig(t.TempDir())
	cfg.SegmentSize = segmentSize
	l = openLog(t, cfg)
	t.Cleanup(func() { closeLog(t, l) })
	apply(t, l, 1, "T", 0, records("T", 0, 1, 100, 0x1234, 0), 1)
	used = l.MaxOffset()
	// The second command names a segment that the log has left.
	if err := errors.Join(l.BeginEntry(2, 1), l.CloseSegment(0), l.CloseSegment(0), l.EndEntry()); err != nil {
		t.Fatal(err)
	}
	l.Publish()
	return l, used
}

func TestBytesOfAClosedSegment(t *testing.T) {
	l, used := closedLog(t)
	size, all := l.cfg.SegmentSize, content(t, l)
	filler := append(record.AppendBlank(nil, int(size-used)), make([]byte, size-used-record.BlankMinSize)...)
	if !bytes.Equal(all[used:size], filler) {
		t.Errorf("the filler begins with %x", all[used:used+16])
	}
	opening := "0000006a" + "daa320a7" + "00000000" + "00000000" + // size, magic, checksum of the body, queue
		fmt.Sprintf("%08x", size-used) + "0000000000000000" + "0000000000010000" + // flag, both offsets
		"0000000c" + "0000000000000000" + "0000000000000000" + // rollback type, born time and host
		"0000000000001234" + "0000000000000000" + // store time and host
		"00000000" + "0000000000000000" + "00000000" + // redeliveries, transaction, body
		"0f" + hex.EncodeToString([]byte("RMQ_SYS_SEGMENT")) + "0000" // topic, properties
	if got := hex.EncodeToString(all[size:]); got != opening {
		t.Errorf("the opening record is\n%s, want\n%s", got, opening)
	}
	if _, found, err := l.NextMessage(used); found || err != nil || l.UnusedBefore(size) != size-used {
		t.Errorf("a further message: %v, %v; unused bytes: %d", found, err, l.UnusedBefore(size))
	}
}

func emptyLogLike(t *testing.T, other *Log) *Log {
	cfg := testConfig(t.TempDir())
	cfg.SegmentSize = other.cfg.SegmentSize
	return openLog(t, cfg)
}

func TestAClosedSegmentIsInstalledWithTheSameBytes(t *testing.T) {
	leader, _ := closedLog(t)
	follower := emptyLogLike(t, leader)
	defer closeLog(t, follower)
	for piece := range slices.Chunk(content(t, leader), 10_000) {
		if err := follower.WriteRaw(piece); err != nil {
			t.Fatal(err)
		}
	}
	if err := follower.Restore(leader.Position()); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(content(t, follower), content(t, leader)) {
		t.Error("the logs differ")
	}
}

// Reading the whole filler for each piece would make a backup of one closed segment take minutes.
func TestOnlyTheServedPieceOfAFillerIsRead(t *testing.T) {
	l, _ := closedLog(t)
	const damaged = 40_000
	file, err := os.OpenFile(l.log.Path(0), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte{1}, damaged)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.CheckServed(0, damaged), l.CheckServed(damaged+1, l.MaxOffset())); err != nil {
		t.Errorf("the intact pieces: %v", err)
	}
	if l.CheckServed(damaged, damaged+1) == nil {
		t.Error("the damaged piece may be served")
	}
}

func TestChecksumSkipsOnlyAnUnwrittenFiller(t *testing.T) {
	const size = 48 << 20 // far more than the kernel reads ahead
	for _, damaged := range []bool{false, true} {
		l, used := closedLogOf(t, size)
		if damaged {
			file, err := os.OpenFile(l.SegmentPath(0), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, err = file.WriteAt([]byte{1}, size/2)
			if err := errors.Join(err, file.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if l.unwrittenFrom(used, size) == size && !platform.Portable {
			t.Errorf("damaged: %t: the whole filler is read", damaged)
		}
		sum, err := l.Checksum(0, l.MaxOffset())
		if want := crc32.Checksum(content(t, l), castagnoli); sum != want || err != nil {
			t.Errorf("damaged: %t: the checksum is %#x, %v, want %#x", damaged, sum, err, want)
		}
	}
}

func TestTheFlagOfAnotherRecordIsNoFiller(t *testing.T) {
	for topic, sysFlag := range map[string]int32{"T": record.SysFlagRollback, openingTopic: 0} {
		m := record.Message{Topic: []byte(topic), Flag: 7, SysFlag: sysFlag, BornHost: testHost, StoreHost: testHost}
		if got := FillerBefore(record.Append(nil, &m)); got != 0 {
			t.Errorf("a record of %s follows a filler of %d bytes", topic, got)
		}
	}
}

// needHoles skips a test if the file system reports no hole in a sparse file.
func needHoles(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "sparse")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Truncate(1 << 20); err != nil {
		t.Fatal(err)
	}
	if _, err := platform.NextData(file, 0); !errors.Is(err, io.EOF) {
		t.Skip("the file system reports no hole")
	}
}

func TestAnInstalledFillerIsNotWritten(t *testing.T) {
	needHoles(t)
	leader, _ := closedLog(t)
	follower := emptyLogLike(t, leader)
	size := leader.cfg.SegmentSize
	if !leader.log.IsHole(size/2, size) {
		t.Fatal("the leader has written the filler")
	}
	for page := range slices.Chunk(content(t, leader), mappedfile.PageSize) {
		if err := follower.WriteRaw(page); err != nil {
			t.Fatal(err)
		}
	}
	if !follower.log.IsHole(size/2, size) {
		t.Error("the follower has written the filler")
	}
}

func TestRawZerosAtTheStartOfASegmentCanBeDiscarded(t *testing.T) {
	leader, _ := closedLog(t)
	follower := emptyLogLike(t, leader)
	if err := follower.WriteRaw(make([]byte, leader.MaxOffset())); err != nil {
		t.Fatal(err)
	}
	err := errors.Join(follower.DiscardRaw(), follower.WriteRaw(content(t, leader)))
	if err := errors.Join(err, follower.Restore(leader.Position())); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(content(t, follower), content(t, leader)) {
		t.Error("the logs differ")
	}
}
