package console

import (
	"context"
	"slices"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

type transactionsAnswer struct {
	adminclient.Transactions
	Items []listedTransaction `json:"items"`
}

type listedTransaction struct {
	api.Transaction
	MayEnd bool `json:"mayEnd"`
}

func (c *Console) transactions(ctx context.Context, r *request) (any, error) {
	s := adminclient.TransactionSearch{Topic: r.text("topic"), State: r.text("state"), After: r.text("after")}
	if s.Limit = int(r.number("limit", defaultPage, 1, api.MaxTransactions)); s.Topic != "" {
		r.topic(s.Topic)
	}
	if !slices.Contains([]string{"", api.TransactionOpen, api.TransactionGivenUp}, s.State) {
		r.wrong("state %.40q: allowed: open, givenUp", s.State)
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := c.admin.Transactions().List(ctx, s)
	answer := transactionsAnswer{found, []listedTransaction{}}
	for _, t := range found.Items {
		may := r.caller.user == nil || r.caller.user.MayTopic(t.Topic, auth.Update)
		answer.Items = append(answer.Items, listedTransaction{t, may})
	}
	return answer, err
}

// changeTransaction returns the handler of an action.
func changeTransaction(action string) func(*Console, context.Context, *request) (any, error) {
	return func(c *Console, ctx context.Context, r *request) (any, error) {
		var body struct {
			Topic string `json:"topic"`
		}
		r.decode(&body)
		change := api.TransactionChange{Action: action, Topic: r.topic(body.Topic), ID: r.PathValue("id")}
		if err := r.check(); err != nil {
			return nil, err
		}
		done, err := c.admin.Transactions().Change(ctx, change)
		auditOperation(c, r, err, api.ChangeTransaction, change)
		return done, err
	}
}
