package resources_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

func transactions(n *brokertest.Node, req api.TransactionsRequest) api.TransactionPage {
	page, err := n.Actions.ListTransactions(n.T.Context(), req)
	brokertest.Must(err)
	return page
}

func TestTransactionsInPages(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := brokertest.NewNode(t)
		n.PutTopic("T", 1)
		n.PutTopic("U", 1)
		c := n.Consumer("till", "g", "T", nil)
		for i, topic := range []string{"T", "U", "T", "T"} {
			wire.Want(t, c.Send(topic, 0, fmt.Sprintf("TRAN_MSG\x01true\x02PGROUP\x01pg-g\x02KEYS\x01k%d", i),
				[]byte("x")),
				0)
		}
		n.WaitReadable(record.HalfTopic, 0, 4)
		n.Clock.Add(int64(time.Hour))
		var listed []api.Transaction
		for next := new(int64); next != nil; {
			page := transactions(n, api.TransactionsRequest{Topic: "T", From: *next, Limit: 2})
			if listed, next = append(listed, page.Transactions...), page.Next; page.Totals.Open != 4 {
				t.Errorf("the totals are %+v", page.Totals)
			}
		}
		if len(listed) != 3 || listed[1].Keys != "k2" || listed[2].Keys != "k3" || listed[0].ProducerGroup != "pg-g" ||
			listed[0].AgeMillis < time.Hour.Milliseconds() {
			t.Fatalf("the list is %+v", listed)
		}
		id := listed[0].ID
		changes := func(action, topic, id string, want api.TransactionChanged) {
			t.Helper()
			got, err := n.Actions.ChangeTransaction(t.Context(), api.TransactionChange{Action: action, Topic: topic,
				ID: id})
			if got != want || err != nil {
				t.Errorf("%s of %s in %s: %+v, %v", action, id, topic, got, err)
			}
		}
		changes(api.TransactionCommit, "U", id, api.TransactionChanged{})
		changes(api.TransactionCommit, "T", "x", api.TransactionChanged{})
		changes(api.TransactionCheck, "T", id, api.TransactionChanged{ID: id, Asked: true})
		changes(api.TransactionCommit, "T", id, api.TransactionChanged{ID: id})
		c.Request(remoting.RequestCheckTransactionState)
		n.WaitReadable("T", 0, 1)
	})
}

// BenchmarkListTransactions asks for one page of a million open transactions.
func BenchmarkListTransactions(b *testing.B) {
	const open, batch = 1_000_000, 1000
	n := brokertest.NewNode(b)
	n.PutTopic(record.HalfTopic, 1)
	half := record.Message{Topic: []byte(record.HalfTopic), Body: make([]byte, 64), StoreHost: n.Messaging.StoreHost}
	half.BornHost, half.Properties = half.StoreHost, record.AppendRealQueue([]byte("PGROUP\x01p\x02"), []byte("T"), 0)
	for range open / batch {
		var stored sync.WaitGroup
		stored.Add(batch)
		for range batch {
			m := half
			n.Messaging.StoreMessage(&m, func(_ command.Result, err error) { brokertest.Must(err); stored.Done() })
		}
		stored.Wait()
	}
	n.WaitReadable(record.HalfTopic, 0, open)
	for name, req := range map[string]api.TransactionsRequest{
		"page=first":      {},
		"page=last":       {From: open - api.MaxTransactions},
		"page=otherTopic": {Topic: "U"},
	} {
		b.Run(name, func(b *testing.B) {
			req.Limit = api.MaxTransactions
			for b.Loop() {
				if page := transactions(n, req); req.Topic == "" && len(page.Transactions) != req.Limit {
					b.Fatalf("%d are listed", len(page.Transactions))
				}
			}
		})
	}
}
