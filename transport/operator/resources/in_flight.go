package resources

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
)

func (a *Actions) inFlightHandlers() []api.Handler {
	return []api.Handler{
		api.ListInFlight.Handler(a.ListInFlight),
		api.ReleaseMessages.Handler(a.ReleaseMessages),
		api.DeadLetterMessage.Handler(a.DeadLetterMessage),
		api.ListInterventions.Handler(a.ListInterventions),
	}
}

// intervention selects the messages that the user of a request may read.
func (a *Actions) intervention(ctx context.Context, req api.InterventionRequest) messaging.Intervention {
	cmd, reads := auth.RequestIn(ctx), map[string]bool{}
	members := sync.OnceValue(func() *clientcall.Group { // asks the other nodes, so only for a queue that is locked
		return a.groups.Members(req.Group)
	})
	in := messaging.Intervention{Selection: pop.Selection{Group: req.Group, Client: req.Client}, ID: req.ID}
	in.May = func(topic string, v record.View) bool {
		if _, asked := reads[topic]; !asked {
			reads[topic] = a.cfg.Access.Reads(cmd, []byte(topic))
		}
		return reads[topic] &&
			(v == nil || !auth.HoldsCopies([]byte(topic)) || a.cfg.Access.SeesMessage(cmd, auth.PlaceOf(v)))
	}
	in.Filter = func(topic string) (f messaging.Filter) {
		if a.cfg.Clients.FiltersDiffer(req.Group, topic) {
			return f // With another member's filter, a dead letter would skip messages of the queue's owner.
		}
		if s, ok := members().SubscriptionTable[topic]; ok && s.SubString != "" {
			f, _ = a.svc.Compile([]byte(s.ExpressionType), []byte(s.SubString)) // its pulls are refused too
		}
		return f
	}
	in.MayPass = func(m pop.Unfinished) error { return a.groups.MayPass(members(), m) }
	return in
}

// ListInFlight serves api.ListInFlight.
func (a *Actions) ListInFlight(ctx context.Context, req api.InFlightRequest) (api.InFlightPage, error) {
	if req.Limit < 1 || req.Limit > api.MaxInFlightPage {
		return api.InFlightPage{}, fmt.Errorf("the limit is %d; allowed are 1 to %d", req.Limit, api.MaxInFlightPage)
	}
	in := a.intervention(ctx, api.InterventionRequest{Group: req.Group, Client: req.Client})
	list, next, err := a.svc.InFlight.List(in.Selection, in.Filter, req.From, req.Limit)
	page := api.InFlightPage{Messages: make([]api.InFlightMessage, len(list)), Next: next}
	for i, m := range list {
		page.Messages[i] = api.InFlightMessage(m)
	}
	return page, err
}

// ReleaseMessages serves api.ReleaseMessages.
func (a *Actions) ReleaseMessages(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	released, err := a.svc.InFlight.Release(ctx, a.intervention(ctx, req))
	return api.Intervened{Released: len(released)}, err
}

// DeadLetterMessage serves api.DeadLetterMessage.
func (a *Actions) DeadLetterMessage(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	dead, released, err := a.svc.InFlight.DeadLetter(ctx, a.intervention(ctx, req))
	return api.Intervened{Released: len(released), DeadLetters: len(dead)}, err
}

// ListInterventions serves api.ListInterventions.
func (a *Actions) ListInterventions(_ context.Context, req api.InterventionRequest) ([]api.Intervention, error) {
	found := []api.Intervention{}
	for _, was := range a.tables.Interventions(req.Group) {
		if slices.Contains(was.UniqueKeys, req.ID) {
			one := api.Intervention{Action: api.ActionReleased, Millis: was.Millis, Client: was.Client}
			if was.Dead {
				one.Action = api.ActionDeadLetter
			}
			found = append(found, one)
		}
	}
	return found, nil
}
