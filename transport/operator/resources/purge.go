package resources

import (
	"context"

	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) purgeHandlers() []api.Handler {
	return []api.Handler{
		api.PurgeTopic.Handler(a.PurgeTopic),
		api.PlanPurge.Handler(a.PlanPurge),
	}
}

// PurgeTopic serves api.PurgeTopic.
func (a *Actions) PurgeTopic(ctx context.Context, req api.PurgeRequest) (api.Purge, error) {
	return a.purge(ctx, req.Topic, false)
}

// PlanPurge serves api.PlanPurge.
func (a *Actions) PlanPurge(ctx context.Context, req api.PurgeRequest) (api.Purge, error) {
	return a.purge(ctx, req.Topic, true)
}

func (a *Actions) purge(ctx context.Context, topic string, dryRun bool) (api.Purge, error) {
	p, err := a.cfg.Purge(ctx, topic, dryRun)
	answer := api.Purge{Topic: topic, Messages: p.Messages, Retries: p.Retries, Unread: []api.Loss{}}
	for _, l := range p.Losses {
		if a.cfg.Access.SeesGroup(auth.RequestIn(ctx), l.Group) {
			answer.Unread = append(answer.Unread, api.Loss{Group: l.Group, Topic: l.Topic, Messages: l.Messages()})
		}
	}
	return answer, err
}
