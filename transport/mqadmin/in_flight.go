package mqadmin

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
	"raftmq/transport/remoting"
)

// intervention selects the messages that the user of a request may read.
func (a *Admin) intervention(ctx context.Context, req api.InterventionRequest) messaging.Intervention {
	cmd, reads := auth.RequestIn(ctx), map[string]bool{}
	members := sync.OnceValue(func() *clientcall.Group { // asks the other nodes, so only for a queue that is locked
		g, _ := a.pullers(req.Group, "")
		return g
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
		if s, ok := members().SubscriptionTable[topic]; ok && s.SubString != "" {
			f, _ = a.svc.Compile([]byte(s.ExpressionType), []byte(s.SubString)) // its pulls are refused too
		}
		return f
	}
	in.Pass = func(m pop.Unfinished, store func() error) error { return a.pass(members(), m, store) }
	return in
}

// pass moves the consumers of a group past a message that blocks a queue.
func (a *Admin) pass(g *clientcall.Group, m pop.Unfinished, store func() error) error {
	if owner, online := g.Member(m.Client); online {
		if g.ConsumeType == remoting.ConsumeActively {
			return fmt.Errorf("the consumers of %s pull by themselves and cannot be moved: stop them first", g.Name)
		}
		offsets, _ := owner.Offsets(m.StoredIn) // its last commit may be seconds old
		if slices.ContainsFunc(offsets, func(o remoting.QueueOffset) bool {
			return o.Queue == a.queue(m.StoredIn, m.QueueID) && o.Offset > m.Offset
		}) {
			return fmt.Errorf("consumer %s has finished the message meanwhile", m.Client)
		}
	}
	g.Members = slices.DeleteFunc(g.Members, otherProtocol)
	err := checkVersions(g)
	if err == nil {
		err = store()
	}
	if err == nil {
		a.tell(g, m.StoredIn, map[int32]int64{m.QueueID: m.Offset + 1})
	}
	return err
}

// ListInFlight serves api.ListInFlight.
func (a *Admin) ListInFlight(ctx context.Context, req api.InFlightRequest) (api.InFlightPage, error) {
	if req.Limit < 1 || req.Limit > api.MaxUnfinished {
		return api.InFlightPage{}, fmt.Errorf("the limit is %d; allowed are 1 to %d", req.Limit, api.MaxUnfinished)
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
func (a *Admin) ReleaseMessages(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	released, err := a.svc.InFlight.Release(ctx, a.intervention(ctx, req))
	return api.Intervened{Released: len(released)}, err
}

// DeadLetterMessage serves api.DeadLetterMessage.
func (a *Admin) DeadLetterMessage(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	dead, released, err := a.svc.InFlight.DeadLetter(ctx, a.intervention(ctx, req))
	return api.Intervened{Released: len(released), DeadLetters: len(dead)}, err
}

// ListInterventions serves api.ListInterventions.
func (a *Admin) ListInterventions(_ context.Context, req api.InterventionRequest) ([]api.Intervention, error) {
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
