package tier

import "raftmq/fsm/metadata"

// needs reports whether a state can read any message of a block, given that it has the row of the block's segment.
func needs(tables *metadata.Tables, segment int64, queue queueName, b blockRef) bool {
	topic, tiered := tables.Tier().Topics[queue.topic]
	return tiered && segment >= topic.Since && tables.TieredQueue(queue.topic, queue.id).From(b.first).First < b.end()
}
