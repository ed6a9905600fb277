package usage

import (
	"maps"
	"slices"
)

// tiered writes what each topic has in the bucket, and which consumer groups keep those messages from expiring.
func (r *Reporter) tiered(p *page) {
	if r.cfg.Tiered == nil {
		return
	}
	uses := maps.Collect(r.cfg.Tiered)
	topics := slices.Sorted(maps.Keys(uses))
	labels := func(topic string) string { return "{" + r.common + `,topic="` + topic + `"` }
	const messages, bytes = "raftmq_topic_tiered_messages", "raftmq_topic_tiered_bytes"
	p.family(messages, "gauge", "messages of a topic that are only in the bucket")
	for _, topic := range topics {
		p.series(messages, labels(topic)+"}", uses[topic].Messages)
	}
	p.family(bytes, "gauge", "size of a topic's tiered messages before compression")
	for _, topic := range topics {
		if uses[topic].Bytes >= 0 {
			p.series(bytes, labels(topic)+"}", uses[topic].Bytes)
		}
	}
	const held = "raftmq_consumer_held_tiered_messages"
	p.family(held, "gauge", "tiered messages that keep-unread holds for the slowest consumer group of their queue")
	for _, topic := range topics {
		for _, h := range uses[topic].Holders {
			if h.Tiered > 0 {
				p.ranked(detail, held, labels(topic)+`,consumer_group="`+h.Group+`"}`, h.Tiered)
			}
		}
	}
}
