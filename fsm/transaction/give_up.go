package transaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

// ErrNoRoom says that the disks have no room for the copies of a segment's open half messages.
var ErrNoRoom = errors.New("transaction: the leader's disk, or a majority of the disks, has too little room")

// errUnreadable says that a half message is damaged on this node and awaits its repair, or that the store closes.
var errUnreadable = errors.New("transaction: a half message cannot be read on this node")

// copyGrowth bounds the bytes by which the copy of a half message is larger, with its entry in a consume queue.
const copyGrowth = 128

// GiveUpBelow gives up the open half messages below a segment boundary, before retention deletes them. A pass can come
// too late for that: both act at the same age, a changed setting can make a half message overdue at once, and a forced
// deletion takes half messages of any age. It returns the boundary up to which the deletion may follow, also with an
// error. Leader only.
//
// The copies are what lets retention free a disk, so they are stored while the cluster refuses messages too. A segment
// that is copied in part frees nothing, so a segment is begun only if all of its copies fit.
//
// To copy a log that consists of open transactions would free nothing either. So a segment from expiredTo on is begun
// only while the undecided copies fill less than half a segment. The deletion counts the other transactions as lost.
func (s *Service) GiveUpBelow(ctx context.Context, expiredTo, to int64) (safe int64, err error) {
	room := sync.OnceValue(func() int64 { return s.cfg.Room(ctx) })
	var earlier, copied int64 // the bytes of undecided copies from before this call, and of what this call has copied
	var used int64            // the most room that this call's copies take
	size := s.cfg.Store.SegmentSize()
	low, _ := s.cfg.Store.LogRange()
	for safe = low - low%size; safe < to; safe += size {
		end, err := s.cfg.Store.OffsetAtPosition(record.HalfTopic, 0, safe+size)
		if err != nil {
			return safe, err
		}
		var open, needed int64
		// A half message that cannot be read needs no room, and the second reading reports it.
		_ = s.eachOpenBelow(end, func(v record.View) error {
			open += int64(v.Size())
			needed += int64(v.Size() + copyGrowth)
			return nil
		})
		if open > 0 && copied == 0 && to > expiredTo {
			earlier = s.undecidedBytes(size / 2)
		}
		if safe >= expiredTo && earlier+copied >= size/2 {
			return to, nil
		}
		if needed > 0 && needed > room()-used {
			return safe, fmt.Errorf("%w: the copies of the next segment need %d bytes, and %d bytes are left; "+
				"free some space", ErrNoRoom, needed, room()-used)
		}
		copied += open
		used += needed
		copies := copier{Service: s, propose: s.cfg.Propose}
		err = s.eachOpenBelow(end, func(v record.View) error { return copies.add(ctx, v) })
		if err := cmp.Or(copies.wait(ctx), err); err != nil {
			return safe, err
		}
	}
	return to, nil
}

// undecidedBytes returns the size of the copies in the log whose transactions are still given up. It stops counting at
// a limit. A copy that cannot be read counts as empty, so that damage costs no other transaction its copy.
func (s *Service) undecidedBytes(limit int64) (bytes int64) {
	var read store.GetResult
	defer read.Release()
	low, _ := s.cfg.Store.LogRange()
	first, err := s.cfg.Store.OffsetAtPosition(record.CheckMaxTopic, 0, low)
	if err != nil {
		return 0
	}
	end := s.cfg.Store.ReadableOffset(record.CheckMaxTopic, 0)
	topic, next := []byte(record.CheckMaxTopic), s.cfg.Tables.NextGivenUp
	for at := next(first); at < end && bytes < limit; at = next(at + 1) {
		s.cfg.Store.Get(&store.GetRequest{Topic: topic, Offset: at, MaxMsgs: 1}, &read)
		if read.Status == store.Found {
			bytes += int64(len(read.Buffers[0]))
		}
	}
	return bytes
}

// eachOpenBelow visits the open half messages that the log has below a queue offset. It continues after a half message
// that cannot be read, and then fails.
func (s *Service) eachOpenBelow(end int64, visit func(record.View) error) (failure error) {
	var read store.GetResult
	defer read.Release()
	nextOpen := s.cfg.Tables.NextOpenHalf
	for half := nextOpen(s.cfg.Tables.TieredQueue(record.HalfTopic, 0).End); half < end; half = nextOpen(half + 1) {
		s.cfg.Store.Get(&store.GetRequest{Topic: halfTopic, Offset: half, MaxMsgs: 1}, &read)
		switch read.Status {
		case store.Found:
			if err := visit(read.Buffers[0]); errors.Is(err, errUnreadable) {
				failure = err
			} else if err != nil {
				return err
			}
		case store.OffsetTooSmall, store.MessageWasRemoving: // An earlier deletion has counted it as lost.
		default:
			failure = fmt.Errorf("%w: offset %d: %v", errUnreadable, half, read.Status)
		}
	}
	return failure
}
