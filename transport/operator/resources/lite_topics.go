package resources

import (
	"context"
	"fmt"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/api"
)

func (a *Actions) liteHandlers() []api.Handler {
	return []api.Handler{
		api.ListLiteTopics.Handler(a.ListLiteTopics),
		api.ResetLiteTopics.Handler(a.ResetLiteTopics),
		api.ReadLiteTopics.Handler(a.ReadLiteTopics),
		api.CommitLiteTopics.Handler(a.CommitLiteTopics),
	}
}

func subscriptionOf(s api.LiteScope) inflight.Subscription {
	return inflight.Subscription{Topic: s.Topic, Group: s.Group}
}

func (a *Actions) checkLiteScope(s api.LiteScope) error {
	if _, exists := a.tables.Topic(s.Topic); !exists {
		return fmt.Errorf("topic %.127s does not exist", s.Topic)
	}
	if !a.tables.IsLite(s.Topic) {
		return fmt.Errorf("topic %s has no lite topics, because its message type is not LITE", s.Topic)
	}
	if s.Group != "" && !a.tables.IsBoundTo(s.Group, s.Topic) {
		return fmt.Errorf("consumer group %.255s is not bound to topic %s; to bind it, run %.500s", s.Group, s.Topic,
			suggest.Command("group set", s.Group, "--lite-parent", s.Topic))
	}
	return nil
}

// ListLiteTopics serves api.ListLiteTopics.
func (a *Actions) ListLiteTopics(ctx context.Context, req api.LiteListRequest) (api.LitePage, error) {
	if err := a.checkLiteScope(req.LiteScope); err != nil {
		return api.LitePage{}, err
	}
	found, err := a.svc.Lite.List(ctx, lite.Query{
		Subscription: subscriptionOf(req.LiteScope),
		Name:         req.Name,
		Prefix:       req.Prefix,
		ByLag:        req.ByLag,
		After:        lite.Cursor(req.After),
		Limit:        req.Limit,
	})
	page := api.LitePage{Total: found.Total, More: found.Next.Name != ""}
	for _, t := range found.Topics {
		row := api.ListedLiteTopic{LiteTopic: a.describeLite(t), Cursor: api.LiteCursor(t.Cursor)}
		page.Topics = append(page.Topics, row)
	}
	return page, a.svc.LiteError(err)
}

func (a *Actions) describeLite(t lite.Topic) api.LiteTopic {
	described := api.LiteTopic{
		Name:           t.Name,
		Broker:         a.svc.BrokerName,
		MinOffset:      t.First,
		MaxOffset:      t.Next,
		LastStored:     t.LastMillis,
		ConsumerOffset: t.Offset,
		Lag:            t.Lag,
		InFlight:       t.InFlight,
		Retrying:       t.Retrying,
	}
	if t.OldestMillis > 0 {
		described.LagMillis = max(a.svc.Now().UnixMilli()-t.OldestMillis, 0)
	}
	for _, m := range t.Subscribers {
		described.Subscribers = append(described.Subscribers, m.Client)
	}
	return described
}

var liteTargets = map[string]lite.From{
	api.LiteToFirst:  lite.FromFirst,
	api.LiteToLast:   lite.FromEnd,
	api.LiteToOffset: lite.FromOffset,
	api.LiteToTime:   lite.FromTime,
}

// ResetLiteTopics serves api.ResetLiteTopics.
func (a *Actions) ResetLiteTopics(ctx context.Context, req api.LiteResetRequest) (api.LiteMoved, error) {
	if err := a.checkLiteScope(req.LiteScope); err != nil {
		return api.LiteMoved{}, err
	}
	from, known := liteTargets[req.To]
	if !known {
		return api.LiteMoved{}, fmt.Errorf("a reset has no target %.40q", req.To)
	}
	to := lite.Start{From: from, Value: req.Value}
	moved, err := a.svc.Lite.Reset(ctx, subscriptionOf(req.LiteScope), req.Name, to, req.DryRun)
	return api.LiteMoved(moved), a.svc.LiteError(err)
}

// unreadLite counts what a bound consumer group has not finished. The count may be some seconds old, but a 0 never is.
func (a *Actions) unreadLite(ctx context.Context, of inflight.Subscription) (int64, error) {
	page, err := a.svc.Lite.List(ctx, lite.Query{Subscription: of, ByLag: true, Limit: 1})
	if err != nil || len(page.Topics) == 0 || page.Topics[0].Cursor.Lag == 0 {
		return 0, a.svc.LiteError(err)
	}
	b, err := a.svc.Lite.Backlog(ctx, of)
	return max(b.Subscribed.Messages+b.Others.Messages, page.Topics[0].Lag, 1), a.svc.LiteError(err)
}
