package console

import (
	"context"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

var transactionRoutes = []route{
	view("/v1/transactions", "listTransactions", operate, (*Console).transactions,
		"List the transactions that are open or were given up"),
	post("/v1/transactions/{id}/commit", "commitTransaction", operate, changeTransaction(api.TransactionCommit),
		"Commit a transaction"),
	post("/v1/transactions/{id}/rollback", "rollBackTransaction", operate, changeTransaction(api.TransactionRollBack),
		"Roll a transaction back"),
	post("/v1/transactions/{id}/check", "checkTransaction", operate, changeTransaction(api.TransactionCheck),
		"Ask a producer about a transaction again"),
}

type transactionList struct {
	adminclient.Transactions
	Items []listedTransaction `json:"items"`
}

type listedTransaction struct {
	api.Transaction
	MayEnd bool `json:"mayEnd"`
}

type transactionsQuery struct {
	Topic string `query:"topic" doc:"Lists only this topic."`
	State string `query:"state" enum:"open,givenUp" doc:"Lists only the transactions in this state."`
	pageQuery
}

func (c *Console) transactions(ctx context.Context, r *request, q transactionsQuery) (transactionList, error) {
	s := adminclient.TransactionSearch{Topic: q.Topic, State: q.State, After: q.After, Limit: q.Limit}
	if s.Topic != "" {
		r.topic(s.Topic)
	}
	if err := r.check(); err != nil {
		return transactionList{}, err
	}
	found, err := c.admin.Transactions().List(ctx, s)
	answer := transactionList{found, []listedTransaction{}}
	for _, t := range found.Items {
		may := r.caller.user == nil || r.caller.user.MayTopic(t.Topic, auth.Update)
		answer.Items = append(answer.Items, listedTransaction{t, may})
	}
	return answer, err
}

type transactionBody struct {
	Topic string `json:"topic" doc:"The topic of the transaction."`
}

// changeTransaction returns the handler of an action.
func changeTransaction(action string) handler[transactionBody, api.TransactionChanged] {
	return func(c *Console, ctx context.Context, r *request, body transactionBody) (api.TransactionChanged, error) {
		change := api.TransactionChange{Action: action, Topic: r.topic(body.Topic), ID: r.PathValue("id")}
		if err := r.check(); err != nil {
			return api.TransactionChanged{}, err
		}
		done, err := c.admin.Transactions().Change(ctx, change)
		auditOperation(c, r, err, api.ChangeTransaction, change)
		return done, err
	}
}
