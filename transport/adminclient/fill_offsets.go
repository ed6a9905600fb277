package adminclient

import (
	"context"
	"errors"
	"fmt"

	"raftmq/transport/remoting"
)

// ErrNotPermitted is wrapped by the error of OffsetService.Fill if access control has refused it.
var ErrNotPermitted = errors.New("not permitted")

// Fill lets a consumer group begin at the first message in each queue of a topic in which it has no offset.
// Unlike a reset, it moves no running consumer.
func (svc OffsetService) Fill(ctx context.Context, group, topic string) error {
	ranges, err := svc.client.Ranges(ctx, topic)
	if err != nil {
		return err
	}
	err = each(ranges, func(_ int, q QueueRange) error {
		_, unset, err := svc.committed(ctx, q.Broker, group, topic, q.Queue)
		if err != nil || !unset {
			return err
		}
		_, err = svc.client.ask(ctx, q.Broker, remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group,
			"topic", topic,
			"queueId", itoa(q.Queue), "commitOffset", itoa(q.Min))
		return err
	})
	if answered(err, remoting.ResponseNoPermission) {
		return fmt.Errorf("%w: %w", ErrNotPermitted, err)
	}
	return err
}
