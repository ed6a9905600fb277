package resources

import (
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
)

// This file lets raftmq consume and raftmq tail read lite topics without becoming members of a consumer group.

// liteReadBytes is the size from which on a read takes no further message.
const liteReadBytes = 256 << 10

func (a *Actions) checkLiteRead(s api.LiteScope) error {
	if err := a.checkLiteScope(s); err != nil {
		return err
	}
	if s.Group != "" {
		_, err := a.svc.Pop.Check(s.Group, s.Topic, pop.AllQueues)
		return err
	}
	if t, _ := a.tables.Topic(s.Topic); t.Perm&metadata.PermRead == 0 {
		return fmt.Errorf("the permission of topic %s forbids reading", s.Topic)
	}
	return lite.CheckName(s.Name)
}

// ReadLiteTopics serves api.ReadLiteTopics.
func (a *Actions) ReadLiteTopics(ctx context.Context, req api.LiteReadRequest) ([]api.LiteRecords, error) {
	if err := a.checkLiteRead(req.LiteScope); err != nil {
		return nil, err
	}
	query := lite.Query{Subscription: subscriptionOf(req.LiteScope), Name: req.Name, ByLag: true, Limit: lite.MaxPage}
	page, err := a.svc.Lite.List(ctx, query)
	if err != nil {
		return nil, a.svc.LiteError(err)
	}
	var parts []api.LiteRecords
	var failure error
	room := liteReadBytes
	for _, t := range page.Topics {
		if room <= 0 || req.Name == "" && t.Lag == 0 {
			continue
		}
		part, err := a.readLite(ctx, req.Topic, t, liteStart(req, t), room)
		if err != nil && len(part.Records) == 0 { // A damaged message delays only its own lite topic.
			failure = err
			continue
		}
		room -= len(part.Records)
		parts = append(parts, part)
	}
	if len(parts) == 0 {
		return nil, a.svc.LiteError(failure)
	}
	return parts, nil
}

func liteStart(req api.LiteReadRequest, t lite.Topic) int64 {
	switch {
	case req.After != nil && req.After.Stream == t.Stream:
		return req.After.To
	case req.After != nil:
		return t.First
	case req.Last != nil:
		return max(t.Next-*req.Last, t.First)
	}
	return t.Offset
}

// readLite returns the records from an offset on, up to the first record that it cannot read.
func (a *Actions) readLite(
	ctx context.Context, parent string, t lite.Topic, from int64, room int,
) (api.LiteRecords, error) {
	part := api.LiteRecords{LiteRange: api.LiteRange{Name: t.Name, Stream: t.Stream, From: from, To: from}}
	start := lite.Start{From: lite.FromOffset, Value: from}
	found, stream, err := a.svc.Lite.Messages(ctx, parent, t.Name, start, api.MaxLitePage)
	if err != nil || stream.ID != t.Stream {
		return part, err
	}
	for i := 0; i < len(found) && err == nil && len(part.Records) < room; i++ {
		err = a.svc.Queues.MessageAt(parent, found[i].QueueID, found[i].QueueOffset, func(v record.View) error {
			part.Records = append(part.Records, v...)
			part.From = found[0].Offset
			part.To = found[i].Offset + 1
			return nil
		})
	}
	if errors.Is(err, queues.ErrGone) || errors.Is(err, queues.ErrNotDispatched) { // The next read gets further.
		return part, nil
	}
	return part, err
}

// CommitLiteTopics serves api.CommitLiteTopics.
func (a *Actions) CommitLiteTopics(ctx context.Context, req api.LiteCommitRequest) (api.Empty, error) {
	if req.Group == "" || len(req.Ranges) > api.MaxLitePage {
		return api.Empty{}, fmt.Errorf("a commit has a consumer group and at most %d ranges", api.MaxLitePage)
	}
	if err := a.checkLiteScope(req.LiteScope); err != nil {
		return api.Empty{}, err
	}
	move := command.LiteReset{Topic: req.Topic, Group: req.Group, Offsets: map[int64]int64{}}
	for _, r := range req.Ranges {
		if err := lite.CheckName(r.Name); err != nil {
			return api.Empty{}, err
		}
		page, err := a.svc.Lite.List(ctx, lite.Query{Subscription: subscriptionOf(req.LiteScope), Name: r.Name})
		if err != nil {
			return api.Empty{}, a.svc.LiteError(err)
		}
		for _, t := range page.Topics {
			if t.Stream == r.Stream && r.From <= t.Offset && t.Offset < r.To && r.To <= t.Next {
				move.Offsets[t.Stream] = r.To
			}
		}
	}
	if len(move.Offsets) == 0 {
		return api.Empty{}, nil
	}
	return api.Empty{}, a.svc.Commit(ctx, move)
}
