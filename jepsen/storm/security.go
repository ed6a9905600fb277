package storm

import (
	"context"
	"fmt"

	"raftmq/transport/client"
)

// signIn returns the context for the load. In a secure cluster the load has a user who is no administrator, so that
// the nodes check its permissions and its limits.
func (t *trial) signIn(ctx context.Context) (context.Context, error) {
	if !t.cfg.Secure {
		return ctx, nil
	}
	if err := t.settleHome(ctx); err != nil {
		return ctx, err
	}
	var options client.Options
	attempts := 0
	err := t.persist(ctx, "the user of the load", func(ctx context.Context) (err error) {
		attempts++ // An attempt that has failed in an election may have created its user.
		options, err = t.cluster.CreateUser(ctx, fmt.Sprint("storm-user-", attempts), "")
		return err
	})
	return client.With(ctx, options), err
}
