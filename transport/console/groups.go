package console

import (
	"context"

	"raftmq/transport/remoting"
)

func (c *Console) groups(ctx context.Context, r *request) (any, error) {
	list := r.list()
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := c.admin.Groups(ctx, list)
	if err != nil {
		return nil, err
	}
	return pageOf(found.Groups, found.More, func(g remoting.GroupSummary) string { return g.Group }), nil
}

func (c *Console) group(ctx context.Context, r *request) (any, error) {
	group := r.group()
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.Group(ctx, group)
}
