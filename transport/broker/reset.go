package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"raftmq/transport/remoting"
)

// ResetOffsets answers remoting.RequestResetOffsets: like INVOKE_BROKER_TO_RESET_OFFSET, with an offset for each
// queue. Consumers that are online get their new offsets and store them themselves; without any, they are stored here.
func (b *Broker) ResetOffsets(ctx context.Context, req remoting.ResetRequest) (any, error) {
	offsets, err := b.checkReset(&req)
	if err != nil {
		return nil, err
	}
	members := b.cfg.Groups.Members(req.Group)
	others, elsewhere := b.consumersElsewhere(ctx, req.Group)
	as := b.connectionsOfGroup(req.Group)
	if as == nil {
		as = elsewhere
	}
	if as != nil {
		if _, subscribed := as.SubscriptionTable[req.Topic]; !subscribed {
			members, others = nil, nil // they consume other topics, and would ignore it
		}
	}
	if len(members)+len(others) == 0 {
		return remoting.ResetAnswer{}, b.storeOffsets(ctx, req.Group, offsets)
	}
	if as.ConsumeType == remoting.ConsumeActively {
		return nil, fmt.Errorf(
			"the consumers of %s pull by themselves and cannot be notified of new offsets: stop them first",
			req.Group)
	}
	if f := anyTooOld(members, others); f != nil {
		return nil, errors.New(f.Remark)
	}
	h := remoting.ResetOffsetHeader{Topic: req.Topic, Group: req.Group, QueueID: -1, Offset: -1}
	tell := &remoting.Command{
		Code: remoting.RequestResetConsumerClientOffset,
		Body: (&remoting.OffsetTable{OffsetTable: offsets}).Encode(),
	}
	h.Encode(tell)
	b.tellConsumers(req.Group, members, others, tell)
	return remoting.ResetAnswer{Notified: len(members) + len(others)}, nil
}

// checkReset rejects offsets that a queue does not have.
func (b *Broker) checkReset(req *remoting.ResetRequest) (offsets []remoting.QueueOffset, err error) {
	t, ok := b.svc.Tables.Topic(req.Topic)
	if !ok {
		return nil, fmt.Errorf("topic %s does not exist", req.Topic)
	}
	if _, ok := b.svc.Tables.Group(req.Group); !ok {
		return nil, fmt.Errorf("group %s does not exist", req.Group)
	}
	for _, q := range slices.Sorted(maps.Keys(req.Offsets)) {
		to := req.Offsets[q]
		if q < 0 || q >= t.ReadQueueNums {
			return nil, fmt.Errorf("topic %s has %d read queues, none with id %d", req.Topic, t.ReadQueueNums, q)
		}
		if first, next := b.bounds(req.Topic, q); to < first || to > next {
			return nil, fmt.Errorf("queue %d of %s has offsets %d to %d, not %d", q, req.Topic, first, next, to)
		}
		offsets = append(offsets, remoting.QueueOffset{Queue: b.queue(req.Topic, q), Offset: to})
	}
	return offsets, nil
}

// ResendDeadLetters answers remoting.RequestResendDeadLetters.
func (b *Broker) ResendDeadLetters(ctx context.Context, req remoting.ResendRequest) (any, error) {
	r, err := b.svc.ResendDeadLetters(ctx, req.Group, req.To, req.Max)
	return remoting.ResendAnswer{First: r.First, End: r.End, Next: r.Next, Sent: r.Sent}, err
}
