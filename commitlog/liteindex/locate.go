package liteindex

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
)

// Location says where the message at an offset of a stream is.
type Location struct {
	Offset, Position, StoredMillis int64
	// QueueID and QueueOffset are its place in the parent topic.
	QueueID     int32
	QueueOffset int64
}

// errChanged means that a stream has ended since the caller has looked at it, or that the index is being rebuilt.
var errChanged = errors.New("the lite topic has changed while it was read")

// Locate returns up to limit consecutive messages of a stream, from an offset on. It leaves out the messages below the
// floor, and only those: with any other message that cannot be read, it returns an error.
func (x *Index) Locate(s *Stream, from, floor int64, limit int) ([]Location, error) {
	found, beginsStream, err := x.locate(s, from, floor, limit)
	if beginsStream && s.FirstPosition < floor {
		x.noteFirst(s.ID, found[0])
	}
	return found, err
}

// OffsetAt returns the offset of a stream's first message from a position on, or its next offset.
func (x *Index) OffsetAt(s *Stream, position int64) (int64, error) {
	if position <= s.FirstPosition {
		return s.First, nil
	}
	found, _, err := x.locate(s, s.First, position, 1)
	if len(found) == 0 {
		return s.Next, err
	}
	return found[0].Offset, nil
}

// locate also reports whether the message before its result is below the floor.
func (x *Index) locate(s *Stream, from, floor int64, limit int) (found []Location, atFloor bool, _ error) {
	for from < s.Next && s.Tail >= floor && len(found) < limit {
		offset, position, err := x.blockEnd(s, from, floor)
		if err != nil {
			return nil, false, err
		}
		start, blockEnd := len(found), offset+1
		for ; offset >= from && position >= floor; offset-- {
			var at Location
			if at, position, err = x.follow(s.ID, offset, position); err != nil {
				return nil, false, err
			}
			found = append(found, at)
		}
		slices.Reverse(found[start:])
		atFloor = atFloor || position < floor
		from = blockEnd
	}
	return found[:min(len(found), limit)], atFloor, nil
}

// blockEnd returns the first mark that is neither before an offset nor below the floor, or else the tail.
func (x *Index) blockEnd(s *Stream, from, floor int64) (offset, position int64, _ error) {
	if from/BlockSize == (s.Next-1)/BlockSize {
		return s.Next - 1, s.Tail, nil
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	at := x.t.byID[keyOf(s.ID)]
	if at == nowhere || x.t.row(at).next < s.Next {
		return 0, 0, errChanged
	}
	c := x.t.chunk(at)
	marks, firstBlock := c.marks[at.row()], c.firstMarkedBlock(at.row())
	below, _ := slices.BinarySearch(marks, floor)
	block := max(from/BlockSize, firstBlock+int64(below))
	if block >= s.Next/BlockSize {
		return s.Next - 1, s.Tail, nil
	}
	return (block+1)*BlockSize - 1, marks[block-firstBlock], nil
}

// follow reads the record that must have an offset of a stream, and returns the position of the previous record.
func (x *Index) follow(stream, offset, position int64) (at Location, previous int64, err error) {
	at, link, err := x.read(position)
	if err == nil && link.Stream == stream && link.Offset == offset {
		return at, link.Previous, nil
	}
	err = cmp.Or(x.cfg.Store.DamageAt(position), err, errBroken) // DamageAt has the record repaired.
	return at, 0, fmt.Errorf("offset %d of a lite topic, at physical offset %d: %w", offset, position, err)
}

func (x *Index) read(position int64) (at Location, link record.LiteLink, err error) {
	view, err := x.cfg.Store.ViewLog(position, int(x.cfg.Store.SegmentSize()))
	if err != nil {
		return at, link, err
	}
	defer view.Release()
	defer mappedfile.CatchFault(mappedfile.ArmFault(), &err)
	size, err := record.Check(view.Bytes, false)
	if err != nil {
		return at, link, err
	}
	v := record.View(view.Bytes[:size])
	link, _, linked := record.LiteLinkOf(v)
	if !linked || v.PhyOffset() != position {
		return at, link, errBroken
	}
	return Location{link.Offset, position, v.StoreTimestamp(), v.QueueID(), v.QueueOffset()}, link, nil
}

func (x *Index) noteFirst(id int64, first Location) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if at := x.t.byID[keyOf(id)]; at != nowhere && first.Offset < x.t.row(at).next {
		x.t.chunk(at).raiseFirst(at.row(), first.Offset, first.Position)
	}
}
