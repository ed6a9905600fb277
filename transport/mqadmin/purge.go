package mqadmin

import (
	"context"

	"raftmq/transport/api"
	"raftmq/transport/auth"
)

// PurgeTopic serves api.PurgeTopic.
func (a *Admin) PurgeTopic(ctx context.Context, req api.PurgeRequest) (api.Purge, error) {
	return a.purge(ctx, req.Topic, false)
}

// PlanPurge serves api.PlanPurge.
func (a *Admin) PlanPurge(ctx context.Context, req api.PurgeRequest) (api.Purge, error) {
	return a.purge(ctx, req.Topic, true)
}

func (a *Admin) purge(ctx context.Context, topic string, dryRun bool) (api.Purge, error) {
	p, err := a.cfg.Purge(ctx, topic, dryRun)
	answer := api.Purge{Topic: topic, Messages: p.Messages, Retries: p.Retries, Unread: []api.Loss{}}
	for _, l := range p.Losses {
		if a.cfg.Access.SeesGroup(auth.RequestIn(ctx), l.Group) {
			answer.Unread = append(answer.Unread, api.Loss{Group: l.Group, Topic: l.Topic, Messages: l.Messages()})
		}
	}
	return answer, err
}
