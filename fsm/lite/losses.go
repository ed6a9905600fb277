package lite

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// Package retention decides when messages go, and calls this file with its lock for losses held.

// Unread returns the messages that the consumer groups of lite topics would lose if each parent's floor rose to a
// position. Messages below expiredTo count as lost by age. With an error, the rest is counted.
func (s *Service) Unread(expiredTo int64, floorOf func(parent string) int64) (losses []command.Loss, failure error) {
	bound := s.cfg.Tables.LiteGroups()
	for _, parent := range slices.Sorted(maps.Keys(bound)) {
		to := floorOf(parent)
		if _, isParent := s.state.Floor(parent); !isParent || to <= s.floor(parent) {
			continue
		}
		if err := s.awaitAll(context.Background()); err != nil {
			return losses, err
		}
		some, err := s.unreadIn(parent, bound[parent], expiredTo, to)
		losses, failure = append(losses, some...), cmp.Or(failure, err)
	}
	return slices.DeleteFunc(losses, func(l command.Loss) bool { return l.Messages() == 0 }), failure
}

// unreadIn reads the parent's messages below a position once, unless no consumer group can have left any of them.
func (s *Service) unreadIn(parent string, groups []string, expiredTo, to int64) (losses []command.Loss, failure error) {
	for _, group := range groups {
		err := s.each(inflight.Subscription{Topic: parent, Group: group}, func(stream *liteindex.Stream) bool {
			if lag(stream) == 0 || stream.FirstPosition >= to {
				return true
			}
			losses = append(losses, command.Loss{Group: group, Topic: parent})
			return false
		})
		failure = cmp.Or(failure, err)
	}
	if len(losses) == 0 {
		return nil, failure
	}
	count := func(link record.LiteLink, position int64) {
		for i := range losses {
			switch stream, err := s.byID(inflight.Subscription{Topic: parent, Group: losses[i].Group}, link.Stream); {
			case err != nil:
				failure = err
			case stream.ID == 0 || link.Offset < stream.Offset:
			case position < expiredTo:
				losses[i].ByAge++
			default:
				losses[i].ByDisk++
			}
		}
	}
	for _, id := range s.queuesOf(parent) {
		err := s.eachLink(parent, id, to, count)
		failure = cmp.Or(failure, err)
	}
	return losses, failure
}

// eachLink visits the lite messages of a queue between the parent's floor and a position.
func (s *Service) eachLink(parent string, queueID int32, to int64, visit func(record.LiteLink, int64)) error {
	first, _ := s.state.First()
	offset, fromErr := s.cfg.Queues.OffsetAtPosition(parent, queueID, max(first, s.floor(parent)))
	end, toErr := s.cfg.Queues.OffsetAtPosition(parent, queueID, to)
	if err := cmp.Or(fromErr, toErr); err != nil {
		return err
	}
	var got store.GetResult
	defer got.Release()
	for offset < end {
		got.Release()
		req := store.GetRequest{Topic: []byte(parent), QueueID: queueID, Offset: offset}
		req.MaxMsgs = int(min(end-offset, 256))
		err := s.cfg.Queues.Get(&req, &got)
		if err != nil && !errors.Is(err, queues.ErrGone) || got.NextBeginOffset <= offset {
			return cmp.Or(err, queues.ErrNotYet)
		}
		for v := range got.Records {
			if link, _, linked := record.LiteLinkOf(v); linked && v.PhyOffset() < to {
				visit(link, v.PhyOffset())
			}
		}
		offset = got.NextBeginOffset
	}
	return nil
}

// Expire ends the lite topics that have been idle for their parent's expiration. reached returns the test for whether a
// message that is stored by now has reached an age.
func (s *Service) Expire(ctx context.Context, reached func(time.Duration) func(store.Stamp) bool) (failure error) {
	for parent := range s.index.Counts() {
		expiration := s.cfg.Tables.LiteExpiration(parent)
		if expiration == 0 {
			continue
		}
		if err := s.awaitAll(ctx); err != nil {
			return err
		}
		known, isOld := s.index.To(), reached(expiration)
		isIdle := func(stream *liteindex.Stream) bool {
			return stream.Tail < known && isOld(store.Stamp{PhyOffset: stream.Tail, Millis: stream.TailMillis})
		}
		failure = cmp.Or(failure, s.expire(ctx, parent, isIdle))
	}
	return failure
}

func (s *Service) expire(ctx context.Context, parent string, isIdle func(*liteindex.Stream) bool) error {
	var idle []int64
	err := s.each(inflight.Subscription{Topic: parent}, func(stream *liteindex.Stream) bool {
		if isIdle(stream) {
			idle = append(idle, stream.ID)
		}
		return true
	})
	if err != nil || len(idle) == 0 {
		return err
	}
	groups := s.cfg.Tables.LiteGroups()[parent]
	var unreadable error
	for some := range slices.Chunk(idle, commandStreams) {
		end := command.LiteEnd{Topic: parent, Groups: groups}
		for _, id := range some {
			stream := s.index.Get(parent, id, 0)
			unread, err := s.unreadBy(parent, groups, id)
			unreadable = cmp.Or(unreadable, err)
			if err == nil && stream.ID != 0 && isIdle(&stream) {
				ending := command.IdleStream{Name: string(stream.Name), ID: id, Tail: stream.Tail, Unread: unread}
				end.Streams = append(end.Streams, ending)
			}
		}
		if err := s.end(ctx, end); err != nil {
			return err
		}
	}
	return unreadable
}

// end renews the hints of a command, because counting may have read a cold disk for long, and proposes the command.
func (s *Service) end(ctx context.Context, end command.LiteEnd) error {
	end.Indexed = s.index.To()
	end.Streams = slices.DeleteFunc(end.Streams, func(idle command.IdleStream) bool {
		stream := s.index.Get(end.Topic, idle.ID, 0)
		return stream.ID == 0 || stream.Tail != idle.Tail || stream.Indexed < end.Indexed
	})
	if len(end.Streams) == 0 {
		return nil
	}
	if err := command.Await(ctx, s.cfg.ProposeRecords, proposalOf(end)); err != nil {
		return err
	}
	s.expired.Add(uint64(len(end.Streams)))
	s.saveIfLarge(ctx)
	return nil
}

// unreadBy returns the exact lag of each consumer group in a stream.
func (s *Service) unreadBy(parent string, groups []string, id int64) (unread []int64, _ error) {
	for _, group := range groups {
		stream, err := s.byID(inflight.Subscription{Topic: parent, Group: group}, id)
		if err == nil && stream.FirstPosition < s.floor(parent) {
			_, err = s.unfinished(parent, &stream, 1)
		}
		if err != nil {
			return nil, err
		}
		unread = append(unread, lag(&stream))
	}
	return unread, nil
}
