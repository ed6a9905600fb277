package console

import (
	"context"
	"encoding/json"
	"fmt"

	"raftmq/transport/admin"
	"raftmq/transport/remoting"
)

// maxResend is how many dead letters one request resends, so that it ends within answerTime.
const maxResend = 10_000

func (c *Console) deadLetterQueues(ctx context.Context, r *request) (any, error) {
	list := r.list()
	if err := r.check(); err != nil {
		return nil, err
	}
	found, more, err := c.admin.DeadLetterQueues(ctx, list)
	return pageOf(found, more, func(d admin.DeadLetters) string { return d.Group }), err
}

func (c *Console) deadLetters(ctx context.Context, r *request) (any, error) {
	group := r.group()
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.CountDeadLetters(ctx, group)
}

func (c *Console) resend(ctx context.Context, r *request) (any, error) {
	var body struct {
		Limit json.Number `json:"limit"`
	}
	r.decode(&body)
	group, limit := r.group(), r.within("limit", body.Limit.String(), 1, maxResend)
	if err := r.check(); err != nil {
		return nil, err
	}
	if _, _, err := c.admin.DeadLetters(ctx, group); err != nil { // Resend takes an unknown group for one without any
		return nil, err
	}
	sent, err := c.admin.Resend(ctx, group, limit, admin.Pace{})
	c.audit(r, err, remoting.RequestResendDeadLetters, "group=%s limit=%d", group, limit)
	if err != nil {
		return nil, fmt.Errorf("after %d dead letters: %w", sent, err)
	}
	return map[string]int64{"resent": sent}, nil
}
