package resources

import (
	"context"

	"raftmq/transport/api"
)

func (a *Actions) deadLetterHandlers() []api.Handler {
	return []api.Handler{
		api.ResendDeadLetters.Handler(a.ResendDeadLetters),
		api.SettleDeadLetters.Handler(a.SettleDeadLetters),
	}
}

// ResendDeadLetters serves api.ResendDeadLetters.
func (a *Actions) ResendDeadLetters(ctx context.Context, req api.ResendRequest) (api.ResendAnswer, error) {
	r, err := a.svc.DeadLetters.Resend(ctx, req.Group, req.To, req.Max)
	if req.Max > 0 {
		r.Settled = nil
	}
	return api.ResendAnswer{DeadLetterQueue: r.DeadLetterQueue, Sent: r.Sent}, err
}

// SettleDeadLetters serves api.SettleDeadLetters.
func (a *Actions) SettleDeadLetters(ctx context.Context, req api.SettleRequest) (api.SettleAnswer, error) {
	next, err := a.svc.DeadLetters.Settle(ctx, req.Group, req.Chosen, req.Discard)
	return api.SettleAnswer{Next: next}, err
}
