package metadata

import (
	"errors"
	"maps"
	"slices"

	"raftmq/fsm/command"
)

// ErrHolesOutdated refuses a command.TierDrop with messages that have expired or were given up meanwhile.
var ErrHolesOutdated = errors.New("metadata: the tiered messages have changed since they were counted")

// Offsets returns the offsets of the messages that the bucket has.
func (q TieredQueue) Offsets() command.Stretches {
	if q.Empty() {
		return nil
	}
	return command.Stretches{{From: q.First, To: q.End}}.Without(q.Holes)
}

// CountTiered counts the messages of a topic that consumers can read in the bucket.
func (t *BrokerGroup) CountTiered(topic string) (count int64) {
	for id := range t.Tier().Topics[topic].Queues {
		count += t.TieredQueue(topic, id).Offsets().Count()
	}
	return count
}

// dropTiered applies a command.TierDrop. A block never becomes needed again, so a late command drops no needed row.
func (t *BrokerGroup) dropTiered(d command.TierDrop) error {
	next := *t.Tier()
	next.Topics = maps.Clone(next.Topics)
	for name, lost := range d.Holes {
		topic, tiered := next.Topics[name]
		if !tiered || topic.Since != lost.Since {
			return ErrHolesOutdated
		}
		topic.Queues = maps.Clone(topic.Queues)
		for id, holes := range lost.Queues {
			if len(holes) == 0 || !holes.Valid() || len(holes.Without(t.TieredQueue(name, id).Offsets())) > 0 {
				return ErrHolesOutdated
			}
			q := topic.Queues[id]
			q.Holes = q.Holes.With(holes)
			topic.Queues[id] = q
		}
		next.Topics[name] = topic
	}
	slices.Sort(d.Segments)
	next.Segments = slices.DeleteFunc(slices.Clone(next.Segments), func(s command.TieredSegment) bool {
		_, dropped := slices.BinarySearch(d.Segments, s.From)
		return dropped
	})
	t.tier.current.Store(&next)
	t.finishHoles()
	if len(d.Losses) > 0 {
		t.storeLosses(t.Losses().with(d.Losses, d.Millis))
	}
	return nil
}
