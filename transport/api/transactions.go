package api

import (
	"fmt"

	"raftmq/transport/auth/action"
)

// ListTransactions returns a page of the transactions that have not ended, in the user's topics.
var ListTransactions = declare(Operation[TransactionsRequest, TransactionPage]{
	Code:     9180,
	Name:     "LIST_TRANSACTIONS",
	ServedBy: Leader,
	For:      Users,
})

// ChangeTransaction commits a transaction, rolls it back, or has its producer check it.
var ChangeTransaction = declare(Operation[TransactionChange, TransactionChanged]{
	Code:     9181,
	Name:     "CHANGE_TRANSACTION",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r TransactionChange) { p.Topic([]byte(r.Topic), action.Update) },
	Changes:  true,
	ConsoleAudit: func(r TransactionChange) string {
		return fmt.Sprintf("action=%s topic=%s id=%.80q", r.Action, r.Topic, r.ID)
	},
})

// MaxTransactions is the most entries of a TransactionPage.
const MaxTransactions = 1000

// States of a transaction that has not ended.
const (
	TransactionGivenUp = "givenUp"
	TransactionOpen    = "open"
)

// What an operator can do with a transaction.
const (
	TransactionCommit   = "commit"
	TransactionRollBack = "rollback"
	TransactionCheck    = "check"
)

// TransactionsRequest is the body of ListTransactions. It asks for those of one state, the oldest first.
type TransactionsRequest struct {
	GivenUp bool `json:"givenUp,omitempty"`
	// Topic is empty for all topics that the user may use.
	Topic string `json:"topic,omitempty"`
	// From is 0, or Next of the page before.
	From int64 `json:"from,omitempty"`
	// Limit is 0 to MaxTransactions.
	Limit int `json:"limit"`
}

// TransactionPage is the answer to ListTransactions.
type TransactionPage struct {
	Transactions []Transaction `json:"transactions"`
	// Next is set if there may be more. A page can end early after it has passed over many of other topics.
	Next *int64 `json:"next,omitempty"`
	// Totals is set for a user who may see the cluster.
	Totals *TransactionTotals `json:"totals,omitempty"`
}

// TransactionTotals counts the transactions of all topics.
type TransactionTotals struct {
	Open    int64 `json:"open"`
	GivenUp int64 `json:"givenUp"`
}

// Transaction describes one that is open or given up.
type Transaction struct {
	ID            string `json:"id"` // the offset message id of its half message or, if it is given up, of its copy
	State         string `json:"state"`
	Topic         string `json:"topic"`
	ProducerGroup string `json:"producerGroup"`
	Producer      string `json:"producer"` // the sender's address
	// AgeMillis counts from when the half message was stored. If that is gone, it counts from the sender's time.
	AgeMillis int64  `json:"ageMillis"`
	Checks    int    `json:"checks"`
	UniqueKey string `json:"uniqueKey"`
	Keys      string `json:"keys,omitempty"` // only for a user who may read the topic
}

// TransactionChange is the body of ChangeTransaction.
type TransactionChange struct {
	Action string `json:"action"`
	Topic  string `json:"topic"`
	ID     string `json:"id"`
}

// TransactionChanged is its answer.
type TransactionChanged struct {
	// ID is a new one after the check of a transaction that was given up. It is empty if the broker group does not
	// have the transaction.
	ID string `json:"id"`
	// Asked says that a check was sent to a producer.
	Asked bool `json:"asked,omitempty"`
}
