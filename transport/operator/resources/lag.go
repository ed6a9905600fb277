package resources

import (
	"context"

	"raftmq/transport/api"
)

func (a *Actions) lagHandlers() []api.Handler {
	return []api.Handler{api.GetLag.Handler(a.Lag)}
}

// Lag serves api.GetLag.
func (a *Actions) Lag(ctx context.Context, req api.LagRequest) (api.ShareLag, error) {
	_, hasTopic := a.tables.Topic(req.Topic)
	lag, err := a.svc.CurrentTopicLag(ctx, req.Group, req.Topic)
	return api.ShareLag{HasTopic: hasTopic, Lag: lag}, err
}
