package resources

import (
	"context"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/api"
	"raftmq/transport/clientcall"
)

func (a *Actions) resetHandlers() []api.Handler {
	return []api.Handler{
		api.PlanReset.Handler(a.PlanReset),
		api.ResetOffsets.Handler(a.ResetOffsets),
	}
}

// ResetOffsets serves api.ResetOffsets.
func (a *Actions) ResetOffsets(ctx context.Context, req api.ResetRequest) (api.ResetAnswer, error) {
	if err := a.svc.Offsets.CheckReset(req.Group, req.Topic, req.Offsets); err != nil {
		return api.ResetAnswer{}, err
	}
	g, pulls := a.pullers(req.Group, req.Topic)
	move := a.groups.MoveOf(g, req.Topic, req.Offsets)
	move.Forward = req.Forward && !pulls
	move.Unchanged = req.Unchanged && !pulls
	if err := a.svc.Offsets.Reset(ctx, move); err != nil || !pulls {
		return api.ResetAnswer{}, err
	}
	return api.ResetAnswer{Notified: len(g.Members)}, nil
}

// PlanReset serves api.PlanReset.
func (a *Actions) PlanReset(_ context.Context, req api.ResetRequest) (api.ResetEffects, error) {
	if err := a.svc.Offsets.CheckReset(req.Group, req.Topic, req.Offsets); err != nil {
		return api.ResetEffects{}, err
	}
	g, pulls := a.pullers(req.Group, req.Topic)
	effects := api.ResetEffects{
		Queues:  map[int32]api.ResetEffect{},
		Running: pulls,
		Waits:   !a.groups.Pops(g, req.Topic),
	}
	for id, offset := range req.Offsets {
		to := messaging.ResetTarget{Offset: offset, Forward: req.Forward && !pulls}
		if _, entries := a.tables.Pop.Next(inflight.KeyOf(req.Group, req.Topic, id)); entries > 0 && !pulls {
			to.Skip = req.Skip
			effects.Waits = false
		}
		e := a.svc.Offsets.PlanReset(req.Group, req.Topic, id, to)
		effects.Queues[id] = api.ResetEffect{To: e.To, Skipped: e.Skipped, Repeated: e.Repeated}
		effects.Forward = effects.Forward || e.Forward
	}
	return effects, nil
}

// pullers returns a group's members on all nodes, and whether they pull a topic and so keep its offsets themselves.
func (a *Actions) pullers(group, topic string) (g *clientcall.Group, pulls bool) {
	g = a.groups.Members(group)
	_, subscribed := g.SubscriptionTable[topic]
	return g, subscribed && !a.groups.Pops(g, topic) || a.groups.HasPullConsumers(g, topic)
}
