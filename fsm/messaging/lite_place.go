package messaging

import (
	"errors"

	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// placeOf returns the queue or the stream from which a consumer group gets a message, and its offset there.
func (s *Service) placeOf(group string, v record.View) (k inflight.Key, offset int64) {
	topic := string(v.Topic())
	if link, _, linked := record.LiteLinkOf(v); linked && s.tables.IsBoundTo(group, topic) {
		return inflight.StreamKey(inflight.Subscription{Topic: topic, Group: group}, link.Stream), link.Offset
	}
	return inflight.KeyOf(group, topic, v.QueueID()), v.QueueOffset()
}

// LitePlace is where a bound consumer group has a message of its parent.
type LitePlace struct {
	// Key has the stream 0 if the message is in no lite topic, so that the consumer group never gets it.
	Key    inflight.Key
	Offset int64
	// Gone says that its lite topic no longer has the message.
	Gone bool
}

// LitePlaceOf finds the message at an offset of a parent's queue.
func (s *Service) LitePlaceOf(group, parent string, queueID int32, offset int64) (p LitePlace, _ error) {
	err := queues.Await(s.ctx, func() error {
		return s.Queues.MessageAt(parent, queueID, offset, func(v record.View) error {
			p.Key, p.Offset = s.placeOf(group, v)
			return nil
		})
	})
	if err == nil && p.Key.Stream != 0 {
		_, err = s.Lite.Locate(p.Key, p.Offset)
	}
	if errors.Is(err, queues.ErrGone) {
		return LitePlace{Gone: true}, nil
	}
	return p, s.typed(err)
}

// CheckHasQueueOffsets refuses to move or copy a bound consumer group's offsets in the queues of its parent, which
// would have no effect.
func (co *ConsumerOffsets) CheckHasQueueOffsets(group, topic string) error {
	if !co.s.tables.IsBoundTo(group, topic) {
		return nil
	}
	return failure(ErrInvalid, "consumer group %s reads the lite topics of %s, and has no offsets in its queues; "+
		"move it with: %s", group, topic, suggest.Command("group reset", group, "--topic "+topic+" --to TIME"))
}
