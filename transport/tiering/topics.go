package tiering

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/tier"
	"raftmq/transport/api"
)

// Topic returns nil without tiered storage. It waits a moment for a size that must be read from the bucket.
func (r *Reporter) Topic(ctx context.Context, topic string) *api.TopicTier {
	if !r.Tables.NeedsOffload() {
		return nil
	}
	_ = queues.Await(ctx, func() error { // After a failure, the bytes are shown as unknown.
		_, err := r.Size(topic)
		return err
	})
	return new(r.describe(r.Tables.Keepers(), topic))
}

// Topics yields the topics with tiered messages by name. It never waits.
func (r *Reporter) Topics(yield func(topic string, use api.TopicTier) bool) {
	topics := r.Tables.Tier().Topics
	if len(topics) == 0 {
		return
	}
	keepers := r.Tables.Keepers()
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		if !yield(topic, r.describe(keepers, topic)) {
			return
		}
	}
}

func (r *Reporter) describe(keepers *metadata.Keepers, topic string) api.TopicTier {
	size, err := r.Size(topic)
	if err != nil {
		size.Bytes = -1
	}
	return api.TopicTier{Messages: size.Messages, Bytes: size.Bytes, Holders: r.holders(keepers, topic)}
}

// holders needs only the tables and the ends of the queues.
func (r *Reporter) holders(keepers *metadata.Keepers, topic string) []api.Holder {
	if !keepers.Keeping(topic).Unread {
		return nil
	}
	var sum api.TopicTier
	config, _ := r.Tables.Topic(topic)
	for id := range max(config.ReadQueueNums, config.WriteQueueNums) {
		offset, group := keepers.OldestUnread(topic, id)
		h := api.Holder{
			Topic:    topic,
			Group:    group,
			Messages: queues.SpanOf(r.Bounds, r.Tables, topic, id).Lag(offset),
			Tiered:   tier.MessagesFrom(r.Tables.TieredQueue(topic, id), offset),
		}
		if h.Messages > 0 {
			sum.Add(api.TopicTier{Holders: []api.Holder{h}})
		}
	}
	return sum.Holders
}

// largestHolder returns nil if no tiered message is held.
func (r *Reporter) largestHolder() (largest *api.Holder) {
	keepers := r.Tables.Keepers()
	for topic := range r.Tables.Tier().Topics {
		for _, h := range r.holders(keepers, topic) {
			if h.Tiered > 0 && (largest == nil || h.Compare(*largest) < 0) {
				largest = &h
			}
		}
	}
	return largest
}

// Outliving returns the topics whose own settings need tiered storage with a file-reserved-time, sorted by name.
func (r *Reporter) Outliving(reserved time.Duration) (names []string) {
	keepers := r.Tables.Keepers()
	topics, _ := r.Tables.Topics()
	for _, topic := range topics {
		if k := keepers.Keeping(topic.TopicName); !k.Inherited && (k.Unread || k.Retention > reserved) {
			names = append(names, topic.TopicName)
		}
	}
	return names
}
