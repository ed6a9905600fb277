package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TransactionService lists and ends open transactions.
type TransactionService struct{ client *Client }

// Transactions returns the client's TransactionService.
func (a *Client) Transactions() TransactionService { return TransactionService{a} }

// Errors of the calls about transactions.
var (
	ErrNoTransaction = errors.New("is not open or given up")
	ErrCursor        = errors.New("is not the end of an earlier page; use the place that the previous page has given")
)

// Transactions is a page of the transactions that have not ended: first those that are given up, then the open ones,
// each the oldest first.
type Transactions struct {
	Items []api.Transaction `json:"items"`
	// Next, if there may be more, is where the next page begins. A page can be short, and even empty, before the end.
	Next string `json:"next,omitempty"`
	// Totals counts those of all topics. It is set for a user who may see the cluster.
	Totals *api.TransactionTotals `json:"totals,omitempty"`
}

// TransactionSearch selects transactions. Empty texts stand for all.
type TransactionSearch struct {
	Topic, State string
	// After is Next of the page before.
	After string
	// Limit is 1 to api.MaxTransactions.
	Limit int
}

// List returns one page.
func (svc TransactionService) List(ctx context.Context, s TransactionSearch) (Transactions, error) {
	all := Transactions{Items: []api.Transaction{}}
	brokers, err := svc.client.holdersOrAll(ctx, s.Topic)
	if err != nil {
		return all, err
	}
	var lists []string // STATE:BROKER, which with an offset before it is a cursor
	for _, state := range []string{api.TransactionGivenUp, api.TransactionOpen} {
		for _, broker := range brokers {
			if s.State == "" || s.State == state {
				lists = append(lists, state+":"+broker)
			}
		}
	}
	from := int64(0)
	if s.After != "" {
		offset, list, _ := strings.Cut(s.After, ":")
		if from, err = strconv.ParseInt(offset, 10, 64); err != nil || !slices.Contains(lists, list) {
			return all, fmt.Errorf("%.80q %w", s.After, ErrCursor)
		}
		lists = lists[slices.Index(lists, list):]
	}
	totals := map[string]*api.TransactionTotals{}
	for _, list := range lists {
		state, broker, _ := strings.Cut(list, ":")
		var page api.TransactionPage
		req := api.TransactionsRequest{Topic: s.Topic, From: from, Limit: s.Limit - len(all.Items)}
		req.GivenUp = state == api.TransactionGivenUp
		if err := Operate(ctx, svc.client, broker, api.ListTransactions, req, &page); err != nil {
			return all, err
		}
		all.Items = append(all.Items, page.Transactions...)
		totals[broker] = page.Totals
		from = 0
		if page.Next != nil {
			all.Next = itoa(*page.Next) + ":" + list
			break
		}
	}
	all.Totals, err = svc.transactionTotals(ctx, brokers, totals)
	return all, err
}

// transactionTotals adds up the totals of all broker groups. It returns nil if the user may not see them, or if they
// need other groups than those of the list.
func (svc TransactionService) transactionTotals(
	ctx context.Context, brokers []string, known map[string]*api.TransactionTotals,
) (*api.TransactionTotals, error) {
	if all, err := svc.client.cluster.BrokerNames(ctx); err != nil || len(all) > len(brokers) {
		return nil, err
	}
	sum := &api.TransactionTotals{}
	for _, broker := range brokers {
		totals, asked := known[broker]
		if !asked {
			var page api.TransactionPage
			err := Operate(ctx, svc.client, broker, api.ListTransactions, api.TransactionsRequest{}, &page)
			if err != nil {
				return nil, err
			}
			totals = page.Totals
		}
		if totals == nil {
			return nil, nil
		}
		sum.Open += totals.Open
		sum.GivenUp += totals.GivenUp
	}
	return sum, nil
}

// Change commits a transaction, rolls it back or has it checked. It takes an ID or a UniqueKey of the list.
func (svc TransactionService) Change(ctx context.Context, c api.TransactionChange) (api.TransactionChanged, error) {
	done, failure := svc.changeTransaction(ctx, c)
	if !errors.Is(failure, ErrNoTransaction) {
		return done, failure
	}
	id, err := storedID(c.ID, func(from string, found func(stored, unique string)) string {
		list, _ := svc.List(ctx, TransactionSearch{Topic: c.Topic, After: from, Limit: api.MaxTransactions})
		for _, t := range list.Items {
			found(t.ID, t.UniqueKey)
		}
		return list.Next
	})
	c.ID = id
	if id == "" {
		return done, cmp.Or(err, failure)
	}
	return svc.changeTransaction(ctx, c)
}

func (svc TransactionService) changeTransaction(
	ctx context.Context, c api.TransactionChange,
) (done api.TransactionChanged, _ error) {
	holders, err := svc.client.holders(ctx, c.Topic)
	if err != nil {
		return done, err
	}
	others, err := svc.client.cluster.BrokerNames(ctx) // A transaction may outlast its share.
	if err != nil {
		return done, err
	}
	others = slices.DeleteFunc(others, func(broker string) bool { return slices.Contains(holders, broker) })
	for _, broker := range append(holders, others...) {
		err := client.Call(ctx, func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
			return svc.client.ask(ctx, broker, cmd.Code, cmd.Body)
		}, api.ChangeTransaction, c, &done)
		refused, ok := errors.AsType[*client.ResponseError](err)
		if ok && refused.Code == remoting.ResponseSystemError {
			return done, &client.Refusal{Code: refused.Code, Remark: refused.Remark} // a text for people
		} else if err != nil || done.ID != "" {
			return done, err
		}
	}
	return done, fmt.Errorf("transaction %.80q of topic %s %w", c.ID, c.Topic, ErrNoTransaction)
}
