package resources

import (
	"context"
	"fmt"
	"strings"

	"raftmq/transport/api"
)

func (a *Actions) lagHandlers() []api.Handler {
	return []api.Handler{api.GetLag.Handler(a.Lag)}
}

// Lag serves api.GetLag.
func (a *Actions) Lag(ctx context.Context, req api.LagRequest) (api.ShareLag, error) {
	if brokers := a.cfg.Guest.AlsoOn(req.Topic); len(brokers) > 0 {
		return api.ShareLag{}, fmt.Errorf("the lag is unknown, because topic %s also has queues on RocketMQ (%s)",
			req.Topic, strings.Join(brokers, ", "))
	}
	_, hasTopic := a.tables.Topic(req.Topic)
	lag, err := a.svc.CurrentTopicLag(ctx, req.Group, req.Topic)
	return api.ShareLag{HasTopic: hasTopic, Lag: lag}, err
}
