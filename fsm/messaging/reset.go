package messaging

import (
	"context"
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// ResetTarget says where a group is to continue in a queue.
type ResetTarget struct {
	Offset int64
	// Skip, if it is above 0, replaces Offset by the place behind so many messages that the group has not finished.
	Skip int64
	// Forward asks what a reset to Offset does that lets nothing come again.
	Forward bool
}

// ResetEffect is what a reset would do in a queue.
type ResetEffect struct {
	// From is the offset of the first message that the group has not finished.
	From, To int64
	// Skipped counts the messages that the group would never get, and Repeated the finished ones that come again.
	Skipped, Repeated int64
	// Forward is what a Move needs to have this effect.
	Forward bool
}

// PlanReset returns the effect of a reset. A group that pops has finished and unfinished messages in any order, so
// the effect is not the difference of two offsets.
func (co *ConsumerOffsets) PlanReset(group, topic string, queueID int32, t ResetTarget) ResetEffect {
	k, span := inflight.KeyOf(group, topic, queueID), co.s.Span(topic, queueID)
	unfinished, staying := co.s.tables.Pop.Unfinished(k, span.First)
	next, _ := co.s.tables.Pop.Next(k)
	next = span.Next(next)
	e, open := ResetEffect{From: next, To: span.Next(t.Offset)}, int64(len(unfinished))
	if open > 0 {
		e.From = unfinished[0]
		e.Forward = (t.Forward || t.Skip > 0) && co.s.tables.Level() >= command.LevelAccounted
	}
	if t.Skip > open {
		e.To = next + min(t.Skip-open, span.End-next)
	} else if t.Skip > 0 {
		e.To = unfinished[t.Skip-1] + 1
	}
	below := func(offsets []int64) int64 {
		n, _ := slices.BinarySearch(offsets, e.To)
		return int64(n)
	}
	own := func(from, to int64) int64 {
		return to - from - co.s.Retries.Foreign(group, topic, queueID, from, to).Count()
	}
	e.Skipped = max(own(next, e.To), 0)
	if e.Forward {
		e.Skipped += below(unfinished)
		return e
	}
	e.Skipped += below(staying) // the others stay with their consumers, and come again unless they are acknowledged
	e.Repeated = max(own(e.To, next)-(open-below(unfinished)), 0)
	return e
}

// Move is an operator's change of the offsets of a consumer group.
type Move struct {
	Group   string
	Offsets Offsets
	// Forward drops the popped and unfinished messages below the offsets, and lets no finished message come again.
	Forward bool
	// Unchanged says that the offsets are the stored offsets, and that no consumer is known to pull the topic. Such a
	// reset is only meant for disconnected clustering consumers.
	Unchanged bool
	// Online says that the consumer group has members on some node.
	Online bool
	// HasPullConsumers says that those members are pull consumers.
	HasPullConsumers bool
	// Broadcasts says that the consumer group keeps no offsets here. It gets none, because they would count as lag.
	Broadcasts bool
}

// store makes a consumer group continue at other offsets, whether or not its consumers are running.
func (co *ConsumerOffsets) store(ctx context.Context, m Move) error {
	c := m.Offsets.of(m.Group)
	c.Millis = co.startMillis()
	if m.Forward {
		return co.s.Commit(ctx, command.OffsetsSkip(c))
	}
	return co.storeReset(ctx, c, m)
}

// Offsets are those of one group, by topic and queue id.
type Offsets map[string]map[int32]int64

func (o Offsets) of(group string) (c command.OffsetsCommit) {
	for _, topic := range slices.Sorted(maps.Keys(o)) {
		for _, id := range slices.Sorted(maps.Keys(o[topic])) {
			one := command.ConsumerOffset{Topic: topic, Group: group, QueueID: id, Offset: o[topic][id]}
			c.Offsets = append(c.Offsets, one)
		}
	}
	return c
}

// CheckReset refuses a topic, a group or a queue that does not exist, and offsets that a queue does not have.
func (co *ConsumerOffsets) CheckReset(group, topic string, offsets map[int32]int64) error {
	t, ok := co.s.tables.Topic(topic)
	if !ok {
		return failure(ErrInvalid, "topic %s does not exist", topic)
	}
	if _, ok := co.s.tables.Group(group); !ok {
		return failure(ErrInvalid, "group %s does not exist", group)
	}
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		if id < 0 || id >= t.ReadQueueNums {
			return NoReadQueue(t, id)
		}
		if to, span := offsets[id], co.s.Span(topic, id); to != span.Next(to) {
			return failure(ErrInvalid, "queue %d of %s has offsets %d to %d, not %d", id, topic, span.First, span.End,
				to)
		}
	}
	return co.CheckHasQueueOffsets(group, topic)
}

// NoReadQueue is the error of a reset in a queue that a topic lacks.
func NoReadQueue(t command.TopicConfig, id int32) error {
	return failure(ErrInvalid, "topic %s has %d read queues, none with id %d", t.TopicName, t.ReadQueueNums, id)
}
