package resources

import (
	"context"
	"fmt"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/api"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/remoting"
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
	var moved api.ResetAnswer
	err := a.svc.Offsets.MoveGroup(ctx, req.Group, messaging.Offsets{req.Topic: req.Offsets}, func() (err error) {
		moved.Notified, err = a.moveGroup(ctx, &req)
		return err
	})
	return moved, err
}

// PlanReset serves api.PlanReset.
func (a *Actions) PlanReset(_ context.Context, req api.ResetRequest) (api.ResetEffects, error) {
	if err := a.svc.Offsets.CheckReset(req.Group, req.Topic, req.Offsets); err != nil {
		return api.ResetEffects{}, err
	}
	_, pulls := a.pullers(req.Group, req.Topic)
	effects := api.ResetEffects{Queues: map[int32]api.ResetEffect{}}
	for id, offset := range req.Offsets {
		to := messaging.ResetTarget{Offset: offset, Forward: req.Forward && !pulls}
		if _, entries := a.tables.Pop.Next(inflight.KeyOf(req.Group, req.Topic, id)); entries > 0 && !pulls {
			to.Skip = req.Skip
		}
		e := a.svc.Offsets.PlanReset(req.Group, req.Topic, id, to)
		effects.Queues[id] = api.ResetEffect{To: e.To, Skipped: e.Skipped, Repeated: e.Repeated}
		effects.Forward = effects.Forward || e.Forward
	}
	return effects, nil
}

// pullers returns a group's members on all nodes, and whether they pull a topic and so keep its offsets themselves.
func (a *Actions) pullers(group, topic string) (g *clientcall.Group, pulls bool) {
	g = a.cfg.Calls.Group(group)
	g.AddOtherNodes()
	_, subscribed := g.SubscriptionTable[topic]
	return g, subscribed && !a.groups.Pops(g, topic)
}

// moveGroup stores the offsets of a reset, or has the group's members store them.
func (a *Actions) moveGroup(ctx context.Context, req *api.ResetRequest) (notified int, err error) {
	g, pulls := a.pullers(req.Group, req.Topic)
	if _, subscribed := g.SubscriptionTable[req.Topic]; !subscribed || req.Forward && !pulls {
		return 0, a.svc.Offsets.Reset(ctx, req.Group, req.Topic, req.Offsets, req.Forward)
	}
	if !pulls {
		return 0, a.groups.ResetPopping(ctx, g, req.Topic, req.Offsets)
	}
	if g.ConsumeType == remoting.ConsumeActively {
		return 0, fmt.Errorf(
			"the consumers of %s pull by themselves and cannot be notified of new offsets: stop them first", req.Group)
	}
	if err := consumergroups.CheckVersions(g); err != nil {
		return 0, err
	}
	a.groups.Tell(g, req.Topic, req.Offsets)
	return len(g.Members), nil
}
