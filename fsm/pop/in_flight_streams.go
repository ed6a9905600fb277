package pop

import (
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// An operator sees a message of a stream at its place in the parent topic, with its lite topic as its message group.
// Only its entry has its offset in the stream.

// keys lists the queues and the streams in which a consumer group has entries.
func (e *Engine) keys(group string) []inflight.Key {
	keys := e.state.Keys(group)
	for _, k := range e.state.StreamKeys() {
		if k.Group == group {
			keys = append(keys, k)
		}
	}
	return keys
}

// first returns an offset below which all messages are gone. A stream has so few entries that reading them tells.
func (e *Engine) first(k inflight.Key) int64 {
	if k.Stream != 0 {
		return 0
	}
	return e.reader(k).First
}

// readOfStream is read for the entry of a stream.
func (e *Engine) readOfStream(s Selection, it item) (item, error) {
	err := e.messageAt(it.key, it.entry.Offset, func(v record.View) error {
		e.describe(s, &it, v)
		name, _ := record.LinkedLiteTopic(v)
		it.MessageGroup = string(name)
		return nil
	})
	if err != nil && !errors.Is(err, queues.ErrGone) {
		return it, fmt.Errorf("offset %d of a lite topic of %s: %w", it.entry.Offset, it.key.Topic, err)
	}
	end, known := e.cfg.Streams.End(it.key)
	it.Behind, it.MoreBehind = max(end-it.entry.Offset-1, 0), !known
	return it, nil
}
