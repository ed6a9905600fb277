package resources

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) transactionHandlers() []api.Handler {
	return []api.Handler{
		api.ListTransactions.Handler(a.ListTransactions),
		api.ChangeTransaction.Handler(a.ChangeTransaction),
	}
}

// transactionsTime is how long one page may read, so that the transactions of other topics cannot make it slow.
const transactionsTime = 300 * time.Millisecond

// ListTransactions serves api.ListTransactions.
func (a *Actions) ListTransactions(ctx context.Context, req api.TransactionsRequest) (api.TransactionPage, error) {
	if req.Limit < 0 || req.Limit > api.MaxTransactions {
		return api.TransactionPage{}, fmt.Errorf("the limit is %d; allowed are 0 to %d", req.Limit, api.MaxTransactions)
	}
	cmd, page := auth.RequestIn(ctx), api.TransactionPage{Transactions: []api.Transaction{}}
	if a.cfg.Access.SeesCluster(cmd) {
		page.Totals = &api.TransactionTotals{Open: a.svc.Transactions.CountOpen()}
		page.Totals.GivenUp, _ = a.svc.Transactions.GivenUp()
	}
	deadline, first := time.Now().Add(transactionsTime), true
	err := a.svc.Transactions.EachOpen(req.GivenUp, req.From, func(v record.View) bool {
		topic, _, _ := record.RealQueue(v.Properties())
		listed := (req.Topic == "" || req.Topic == string(topic)) && a.cfg.Access.Uses(cmd, topic)
		if listed && len(page.Transactions) == req.Limit || !first && time.Now().After(deadline) {
			page.Next = new(v.QueueOffset())
		} else if listed {
			page.Transactions = append(page.Transactions, a.transaction(v, topic, a.cfg.Access.Reads(cmd, topic)))
		}
		first = false
		return page.Next == nil
	})
	if errors.Is(err, queues.ErrNotDispatched) { // Only the transactions of the last moment are missing.
		return page, nil
	}
	return page, err
}

// transaction describes a half message, or the copy of one that was given up.
func (a *Actions) transaction(v record.View, topic []byte, withKeys bool) api.Transaction {
	t := api.Transaction{
		ID:            messageID(v),
		State:         api.TransactionOpen,
		Topic:         string(topic),
		ProducerGroup: shortProperty(v, record.PropertyProducerGroup),
		Producer:      v.BornHost().String(),
		UniqueKey:     shortProperty(v, record.PropertyUniqKey),
	}
	if withKeys {
		t.Keys = shortProperty(v, record.PropertyKeys)
	}
	began := v.StoreTimestamp()
	if string(v.Topic()) == record.HalfTopic {
		t.Checks = a.tables.HalfChecks(v.QueueOffset())
	} else {
		t.State, began = api.TransactionGivenUp, min(began, v.BornTimestamp())
		t.Checks, _ = strconv.Atoi(shortProperty(v, record.PropertyCheckTimes)) // 0 if it is absent
		if half, ok := a.tables.HalfOfCopy(v.QueueOffset()); ok {
			if stored := a.svc.StoreTime(record.HalfTopic, 0, half); stored > 0 {
				began = stored
			}
		}
	}
	t.AgeMillis = max(0, a.svc.Now().UnixMilli()-began)
	return t
}

// ChangeTransaction serves api.ChangeTransaction. The guard has checked the right to the request's topic.
func (a *Actions) ChangeTransaction(_ context.Context, req api.TransactionChange) (api.TransactionChanged, error) {
	_, phyOffset, err := record.ParseMessageID(req.ID)
	if err != nil {
		return api.TransactionChanged{}, nil
	}
	named := func(v record.View) error {
		topic, _, _ := record.RealQueue(v.Properties())
		if string(topic) != req.Topic || !strings.EqualFold(messageID(v), req.ID) {
			return messaging.ErrNoMessage
		}
		return nil
	}
	done := api.TransactionChanged{ID: req.ID}
	switch req.Action {
	case api.TransactionCommit, api.TransactionRollBack:
		err = a.svc.Transactions.Decide(phyOffset, req.Action == api.TransactionCommit, named)
	case api.TransactionCheck:
		err = a.svc.Transactions.CheckAgain(phyOffset, named, func(half record.View, times int) {
			done = api.TransactionChanged{ID: messageID(half), Asked: a.cfg.Calls.CheckTransaction(half, times)}
		})
	default:
		err = fmt.Errorf("the action is %.40q; allowed are commit, rollback and check", req.Action)
	}
	if errors.Is(err, messaging.ErrNoMessage) {
		return api.TransactionChanged{}, nil
	}
	return done, err
}

func messageID(v record.View) string {
	return string(record.AppendMessageID(nil, v.StoreHost(), v.PhyOffset()))
}

// shortProperty returns as much of a property as a list shows.
func shortProperty(v record.View, name string) string {
	value, _ := record.Property(v.Properties(), name)
	return string(value[:min(len(value), 1024)])
}
