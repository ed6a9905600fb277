package adminclient

import (
	"cmp"
	"context"
	"slices"

	"raftmq/transport/api"
)

// LiteReader reads one lite topic, or all that a consumer group has not finished. One goroutine uses it.
type LiteReader struct {
	client  *Client
	request api.LiteReadRequest
	commits bool
	// Both maps are by broker group. A reader that commits uses uncommitted, and any other reader uses after.
	after       map[string]*api.LiteRange
	uncommitted map[string][]api.LiteRange
}

// LiteBatch has consecutive messages of one lite topic.
type LiteBatch struct {
	Messages []Message

	broker string
	place  api.LiteRange
}

// Reader returns a LiteReader. With commits, it moves the consumer group. Otherwise the request must have a name.
func (svc LiteService) Reader(req api.LiteReadRequest, commits bool) *LiteReader {
	return &LiteReader{svc.client, req, commits, map[string]*api.LiteRange{}, map[string][]api.LiteRange{}}
}

// Next commits what is finished, and returns the messages that follow. It does not wait for any. Together with an
// error, it returns the messages of the broker groups that have responded.
func (r *LiteReader) Next(ctx context.Context) ([]LiteBatch, error) {
	if err := r.Commit(ctx); err != nil {
		return nil, err
	}
	brokers, err := r.client.holders(ctx, r.request.Topic)
	if err != nil {
		return nil, err
	}
	parts := make([][]api.LiteRecords, len(brokers))
	errs := make([]error, len(brokers))
	_ = each(brokers, func(i int, broker string) error {
		req := r.request
		req.After = r.after[broker]
		errs[i] = Operate(ctx, r.client, broker, api.ReadLiteTopics, req, &parts[i])
		return nil
	})
	var batches []LiteBatch
	for i, broker := range brokers {
		if errs[i] == nil && len(parts[i]) == 0 {
			r.Finish(LiteBatch{broker: broker}, 0) // If the name begins later, all its messages are new.
		}
		for _, part := range parts[i] {
			messages, err := DecodeMessages(part.Records)
			if err != nil {
				return nil, err
			}
			batch := LiteBatch{messages, broker, part.LiteRange}
			r.Finish(batch, 0)
			batches = append(batches, batch)
		}
	}
	return oldestOfEachName(batches), liteRefusal(r.request.Topic, cmp.Or(errs...))
}

// oldestOfEachName returns the oldest batch of each name, up to the time at which the name continues in another share.
// It leaves the rest to a later read.
func oldestOfEachName(batches []LiteBatch) (oldest []LiteBatch) {
	batches = slices.DeleteFunc(batches, func(b LiteBatch) bool { return len(b.Messages) == 0 })
	slices.SortStableFunc(batches, func(x, y LiteBatch) int {
		return x.Messages[0].Stored.Compare(y.Messages[0].Stored)
	})
	indexOf := map[string]int{}
	for _, b := range batches {
		i, seen := indexOf[b.place.Name]
		if !seen {
			indexOf[b.place.Name] = len(oldest)
			oldest = append(oldest, b)
			continue
		}
		isLater := func(m Message) bool { return m.Stored.After(b.Messages[0].Stored) }
		if end := slices.IndexFunc(oldest[i].Messages, isLater); end >= 0 {
			oldest[i].Messages = oldest[i].Messages[:end]
		}
	}
	return oldest
}

// Finish notes that the first n messages of a batch are done. The others come again.
func (r *LiteReader) Finish(b LiteBatch, n int) {
	done := b.place
	done.To = done.From + int64(n)
	if !r.commits {
		r.after[b.broker] = &done
	} else if n > 0 {
		r.uncommitted[b.broker] = append(r.uncommitted[b.broker], done)
	}
}

// Commit moves the consumer group past the finished messages.
func (r *LiteReader) Commit(ctx context.Context) error {
	for broker, ranges := range r.uncommitted {
		req := api.LiteCommitRequest{LiteScope: r.request.LiteScope, Ranges: ranges}
		if err := Operate(ctx, r.client, broker, api.CommitLiteTopics, req, nil); err != nil {
			return liteRefusal(req.Topic, err)
		}
		delete(r.uncommitted, broker)
	}
	return nil
}
