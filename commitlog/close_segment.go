package commitlog

import (
	"errors"
	"fmt"
	"net/netip"

	"raftmq/commitlog/record"
)

// A segment that is closed early ends with an ordinary filler, which takes no blocks on the disk. The next segment
// begins with an opening record, because the last segment of a log is never empty. That record has RocketMQ's rollback
// type, so no queue and no key index lists it. Its flag is the size of the filler.

// openingTopic is the topic of an opening record. It is part of the format.
const openingTopic = "RMQ_SYS_SEGMENT"

// CloseSegment ends the segment that begins at from, so that retention can delete it. It does nothing unless that
// segment is being written. After an error the node must stop, as with Append.
func (l *Log) CloseSegment(from int64) error {
	switch {
	case l.failed != nil:
		return l.failed
	case !l.entry.open:
		return fmt.Errorf("%w: a segment is closed outside an entry", ErrIndex)
	}
	used := l.pos % l.cfg.SegmentSize
	if used == 0 || l.pos-used != from {
		return nil
	}
	filler := l.cfg.SegmentSize - used
	if err := l.fillSegment(int(filler)); err != nil {
		return l.fail(err)
	}
	nowhere := netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	opening := record.Append(nil, &record.Message{
		Topic:     []byte(openingTopic),
		Flag:      int32(filler),
		SysFlag:   record.SysFlagRollback,
		BornHost:  nowhere,
		StoreHost: nowhere,
	})
	dst, err := l.room(len(opening))
	if err != nil {
		return l.fail(err)
	}
	l.place(dst, opening, new(int64)) // It gets the store time of the record before it.
	l.pos += int64(len(opening))
	return nil
}

// UnusedBefore returns how many bytes CloseSegment has left unused before a segment boundary. It returns 0 if the
// record at the boundary cannot be read.
func (l *Log) UnusedBefore(boundary int64) int64 {
	used, _ := l.UsedBefore(boundary)
	return l.cfg.SegmentSize - used
}

// UsedBefore returns the size of the segment before a boundary, without the bytes that CloseSegment has left unused.
// With an error, it returns the whole size.
func (l *Log) UsedBefore(boundary int64) (used int64, err error) {
	used = l.cfg.SegmentSize
	_, err = l.visitRecord(boundary, func(v record.View) { used -= FillerBefore(v) })
	return used, err
}

// FillerBefore returns the size of the filler before an opening record, and 0 for any other record.
func FillerBefore(v record.View) int64 {
	if v.SysFlag() != record.SysFlagRollback || string(v.Topic()) != openingTopic {
		return 0
	}
	return int64(v.Message().Flag)
}

// unwrittenFrom returns where the bytes [from, to) of one segment need not be read any further, because they belong to
// the filler of CloseSegment and the file has no data there. Reading them would fill the page cache with zeros.
func (l *Log) unwrittenFrom(from, to int64) int64 {
	if to-from < checksumChunk {
		return to
	}
	segment := from - from%l.cfg.SegmentSize
	boundary := segment + l.cfg.SegmentSize
	from = max(from, boundary-l.UnusedBefore(boundary)+record.BlankMinSize)
	for ; from < to; from += checksumChunk {
		if l.log.IsHole(from, to) {
			return from
		}
	}
	return to
}

// Stamp is the place and the store time of a record.
type Stamp struct{ PhyOffset, Millis int64 }

// NextMessage returns the first record from off on that belongs to a queue. A record or a filler must begin at off,
// unless it is the end of the log.
func (l *Log) NextMessage(off int64) (next Stamp, found bool, err error) {
	for end := l.MaxOffset(); off < end && !found; {
		size, err := l.visitRecord(off, func(v record.View) {
			next, found = Stamp{off, v.StoreTimestamp()}, record.AssignsQueueOffset(v.SysFlag())
		})
		if err != nil && !errors.Is(err, record.ErrBlank) {
			return Stamp{}, false, err
		}
		off += int64(size)
	}
	return next, found, nil
}
