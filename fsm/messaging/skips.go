package messaging

import (
	"context"
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// maxSkips is how many separate ranges of a queue are remembered; the oldest is forgotten first.
const maxSkips = 8

// Reset makes a consumer group continue at other offsets, and remembers which messages that skips.
func (co *ConsumerOffsets) Reset(ctx context.Context, m Move) error {
	if err := co.checkMovable(m); err != nil {
		return err
	}
	return co.recordSkips(ctx, m.Group, m.Offsets, func() error { return co.store(ctx, m) })
}

// ExpectReset is Reset for a tool that stores the offsets itself afterwards.
func (co *ConsumerOffsets) ExpectReset(ctx context.Context, m Move) error {
	if co.hasJustRestarted() { // Members that have not reconnected yet would overwrite the tool's offsets.
		return co.Reset(ctx, m)
	}
	if err := co.checkMovable(m); err != nil {
		return err
	}
	return co.recordSkips(ctx, m.Group, m.Offsets, func() error { return nil })
}

// recordSkips calls move, and remembers which messages the new offsets skip. A failure to remember costs only the
// precision of a trace, so it does not fail the reset.
func (co *ConsumerOffsets) recordSkips(ctx context.Context, group string, offsets Offsets, move func() error) error {
	commit := offsets.of(group)
	from := make([]int64, len(commit.Offsets))
	for i, o := range commit.Offsets {
		committed, _ := co.s.tables.ConsumerOffset(group, o.Topic, o.QueueID)
		from[i] = co.s.Backlog(group, o.Topic, o.QueueID, committed, false).Oldest
	}
	if err := move(); err != nil || co.s.tables.Level() < command.LevelSkips {
		return err
	}
	co.skipping.Lock()
	defer co.skipping.Unlock()
	skips := co.s.tables.Skips(group)
	for i, o := range commit.Offsets {
		noteMove(skips, o, from[i])
	}
	maps.DeleteFunc(skips, func(topic string, queues map[int32][][2]int64) bool {
		maps.DeleteFunc(queues, func(id int32, ranges [][2]int64) bool {
			return len(ranges) == 0 || ranges[len(ranges)-1][1] <= co.s.Span(topic, id).First
		})
		return len(queues) == 0
	})
	if err := co.s.Commit(ctx, co.s.tables.SkipsChanges(group, skips)...); err != nil {
		co.s.Logger.Warn("could not note which messages a reset has skipped", "group", group, "error", err)
	}
	return nil
}

// noteMove notes that a group goes from one offset to another. What lies behind the new offset will be delivered, so it
// is no longer skipped.
func noteMove(skips metadata.Skips, to command.ConsumerOffset, from int64) {
	var kept [][2]int64
	for _, r := range skips[to.Topic][to.QueueID] {
		if r[1] = min(r[1], from, to.Offset); r[0] < r[1] {
			kept = append(kept, r)
		}
	}
	if from < to.Offset {
		kept = append(kept, [2]int64{from, to.Offset})
	}
	if skips[to.Topic] == nil {
		skips[to.Topic] = map[int32][][2]int64{}
	}
	skips[to.Topic][to.QueueID] = kept[max(0, len(kept)-maxSkips):]
}

// Skipped reports whether a reset has moved a group past a message.
func (co *ConsumerOffsets) Skipped(group, topic string, queueID int32, offset int64) bool {
	return slices.ContainsFunc(co.s.tables.Skips(group)[topic][queueID], func(r [2]int64) bool {
		return r[0] <= offset && offset < r[1]
	})
}
