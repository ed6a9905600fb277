package resources

import (
	"context"

	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) deadLetterHandlers() []api.Handler {
	return []api.Handler{
		api.ResendDeadLetters.Handler(a.ResendDeadLetters),
		api.SettleDeadLetters.Handler(a.SettleDeadLetters),
	}
}

// ResendDeadLetters serves api.ResendDeadLetters.
func (a *Actions) ResendDeadLetters(ctx context.Context, req api.ResendRequest) (api.ResendAnswer, error) {
	if req.Max > 0 {
		if err := a.mayResend(ctx, req.Group); err != nil {
			return api.ResendAnswer{}, err
		}
	}
	r, err := a.svc.DeadLetters.Resend(ctx, req.Group, req.To, req.Max)
	if req.Max > 0 {
		r.Settled = nil
	}
	return api.ResendAnswer{DeadLetterQueue: r.DeadLetterQueue, Sent: r.Sent}, err
}

// SettleDeadLetters serves api.SettleDeadLetters.
func (a *Actions) SettleDeadLetters(ctx context.Context, req api.SettleRequest) (api.SettleAnswer, error) {
	if !req.Discard {
		if err := a.mayResend(ctx, req.Group); err != nil {
			return api.SettleAnswer{}, err
		}
	}
	next, err := a.svc.DeadLetters.Settle(ctx, req.Group, req.Chosen, req.Discard)
	return api.SettleAnswer{Next: next}, err
}

// mayResend requires the permission to send to the parent of a bound consumer group. All consumer groups of the parent
// get the copies, and a consumer can write its own dead letters.
func (a *Actions) mayResend(ctx context.Context, group string) error {
	parent := a.tables.BoundParent(group)
	if parent == "" {
		return nil
	}
	return a.cfg.Access.May(auth.RequestIn(ctx), auth.Pub, auth.Message{Topic: []byte(parent)})
}
