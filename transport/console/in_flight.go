package console

import (
	"context"

	"raftmq/transport/api"
)

func (c *Console) inFlight(ctx context.Context, r *request) (any, error) {
	group, client, from := r.group(), r.text("client"), r.text("from")
	limit := r.number("limit", defaultPage, 1, api.MaxInFlightPage)
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.InFlight().List(ctx, group, client, from, int(limit))
}

func (c *Console) release(ctx context.Context, r *request) (any, error) {
	var body struct {
		ID     string `json:"id"`
		Client string `json:"client"`
	}
	r.decode(&body)
	req := api.InterventionRequest{Group: r.group(), ID: body.ID, Client: body.Client}
	if (req.ID == "") == (req.Client == "") {
		r.wrong("either id or client is required")
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	done, err := c.admin.InFlight().Release(ctx, req)
	auditOperation(c, r, err, api.ReleaseMessages, req)
	return done, err
}

func (c *Console) deadLetter(ctx context.Context, r *request) (any, error) {
	var body struct {
		ID string `json:"id"`
	}
	r.decode(&body)
	req := api.InterventionRequest{Group: r.group(), ID: body.ID}
	if req.ID == "" {
		r.wrong("id is required")
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	done, err := c.admin.InFlight().DeadLetter(ctx, req)
	auditOperation(c, r, err, api.DeadLetterMessage, req)
	return done, err
}
