package lite

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/liteindex"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// Start says where a consumer group continues in a lite topic.
type Start struct {
	From  From
	Value int64
}

// From is a kind of Start.
type From uint8

// These are the kinds. An offset outside a lite topic stands for its first message or for its end.
const (
	FromCurrent From = iota // The offset stays.
	FromFirst
	FromEnd
	FromOffset  // Value is the offset.
	FromEarlier // Value is how many messages the consumer group goes back.
	FromTime    // Value is a store time in Unix milliseconds.
)

// commandStreams is the most streams of one command that the leader builds itself.
const commandStreams = 2000

// target returns the function that gives a stream's new offset.
func (s *Service) target(ctx context.Context, topic string, to Start) (func(*liteindex.Stream) (int64, error), error) {
	if to.Value < 0 {
		return nil, fmt.Errorf("%w: the start in a lite topic is %d, and must not be negative", pop.ErrLimit, to.Value)
	}
	if err := s.awaitAll(ctx); err != nil {
		return nil, err
	}
	if to.From == FromTime {
		position, err := s.positionAt(ctx, topic, to.Value)
		return func(stream *liteindex.Stream) (int64, error) { return s.index.OffsetAt(stream, position) }, err
	}
	return func(stream *liteindex.Stream) (int64, error) {
		offset := stream.Offset
		switch to.From {
		case FromFirst:
			offset = 0
		case FromEnd:
			offset = stream.Next
		case FromOffset:
			offset = to.Value
		case FromEarlier:
			offset -= to.Value
		}
		return min(max(offset, stream.First), stream.Next), nil
	}, nil
}

// positionAt returns the position of a parent's first local message that was not stored before a time.
func (s *Service) positionAt(ctx context.Context, topic string, millis int64) (position int64, _ error) {
	position = s.cfg.Store.DispatchedTo()
	floor := s.floor(topic)
	for _, id := range s.queuesOf(topic) {
		err := queues.Await(ctx, func() error {
			end := s.cfg.Queues.Span(topic, id).End
			local, localErr := s.cfg.Queues.OffsetAtPosition(topic, id, floor)
			timely, timeErr := s.cfg.Queues.OffsetByTime(topic, id, millis)
			if err := cmp.Or(localErr, timeErr); err != nil || max(local, timely) >= end {
				return err
			}
			return s.cfg.Queues.MessageAt(topic, id, max(local, timely), func(v record.View) error {
				position = min(position, v.PhyOffset())
				return nil
			})
		})
		if err != nil && !errors.Is(err, queues.ErrNotDispatched) {
			return 0, err
		}
	}
	return max(position, floor), nil
}

// queuesOf lists the queues in which the log has messages of a topic, which may have had more queues than it has now.
func (s *Service) queuesOf(topic string) (ids []int32) {
	for q := range s.cfg.Store.QueueSizes {
		if q.Topic == topic {
			ids = append(ids, q.ID)
		}
	}
	return ids
}

// resetNames returns the command that moves a consumer group in those of some lite topics that exist.
func (s *Service) resetNames(
	ctx context.Context, of inflight.Subscription, names []string, to Start,
) (command.LiteReset, error) {
	reset := command.LiteReset{Topic: of.Topic, Group: of.Group, Offsets: map[int64]int64{}}
	if len(names) == 0 {
		return reset, nil
	}
	target, err := s.target(ctx, of.Topic, to)
	for i := 0; i < len(names) && err == nil; i++ {
		var stream liteindex.Stream
		stream, err = s.byName(of, names[i])
		if err == nil && stream.ID != 0 {
			reset.Offsets[stream.ID], err = target(&stream)
		}
	}
	return reset, err
}

// Moved is the effect of a reset.
type Moved struct {
	// Names counts the lite topics that were looked at. Skipped and Repeated count messages.
	Names, Skipped, Repeated int64
}

// Reset moves a consumer group in one lite topic, or in all if the name is empty. In-flight messages are redelivered
// unless they are skipped. With dryRun it only counts. After an error, some lite topics may have moved.
func (s *Service) Reset(
	ctx context.Context, of inflight.Subscription, name string, to Start, dryRun bool,
) (Moved, error) {
	if _, err := s.Binding(of); err != nil {
		return Moved{}, err
	}
	r := resetting{Service: s, of: of, dryRun: dryRun, offsets: map[int64]int64{}}
	var err error
	if r.target, err = s.target(ctx, of.Topic, to); err != nil {
		return Moved{}, err
	}
	defer s.backlogs.forget(of)
	var failure error
	err = s.eachOrOne(of, name, func(stream *liteindex.Stream) bool {
		failure = r.add(ctx, stream)
		return failure == nil
	})
	if err = cmp.Or(failure, err); err == nil {
		err = r.commit(ctx)
	}
	return r.moved, err
}

// eachOrOne is each, or visits only the stream of a name that is not empty.
func (s *Service) eachOrOne(of inflight.Subscription, name string, visit func(*liteindex.Stream) bool) error {
	if name == "" {
		return s.each(of, visit)
	}
	if err := CheckName(name); err != nil {
		return err
	}
	stream, err := s.byName(of, name)
	if err == nil && stream.ID != 0 {
		visit(&stream)
	}
	return err
}

// resetting is a Reset that is under way.
type resetting struct {
	*Service
	of      inflight.Subscription
	target  func(*liteindex.Stream) (int64, error)
	dryRun  bool
	offsets map[int64]int64 // of the next command
	moved   Moved
}

func (r *resetting) add(ctx context.Context, listed *liteindex.Stream) error {
	stream, err := r.byID(r.of, listed.ID) // Consumers may have moved on since the list was begun.
	if err != nil || stream.ID == 0 {
		return err
	}
	if stream.First, err = r.index.OffsetAt(&stream, r.floor(r.of.Topic)); err != nil {
		return err
	}
	to, err := r.target(&stream)
	if err != nil {
		return err
	}
	from := max(stream.Offset, stream.First)
	r.moved.Names++
	r.moved.Skipped += max(to-from, 0)
	r.moved.Repeated += max(from-to, 0)
	_, inFlight := r.entries.Head(inflight.StreamKey(r.of, stream.ID))
	if !r.dryRun && (to != from || inFlight) {
		r.offsets[stream.ID] = to
	}
	if len(r.offsets) < commandStreams {
		return ctx.Err()
	}
	if err := r.commit(ctx); err != nil {
		return err
	}
	r.saveIfLarge(ctx)
	return nil
}

func (r *resetting) commit(ctx context.Context) error {
	if len(r.offsets) == 0 {
		return nil
	}
	defer clear(r.offsets)
	return r.cfg.Commit(ctx, command.LiteReset{Topic: r.of.Topic, Group: r.of.Group, Offsets: r.offsets})
}
