package api

import (
	"fmt"

	"raftmq/transport/auth/action"
)

// ListInFlight returns a page of the messages that a consumer group has begun and not finished. The handlers of this
// and the next two operations pass over the messages that the user may not read.
var ListInFlight = declare(Operation[InFlightRequest, InFlightPage]{
	Code:     9190,
	Name:     "LIST_UNFINISHED",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r InFlightRequest) { p.Group([]byte(r.Group), action.DescribeGroup) },
})

// ReleaseMessages has in-flight messages redelivered now.
var ReleaseMessages = declare(Operation[InterventionRequest, Intervened]{
	Code:     9191,
	Name:     "RELEASE_MESSAGES",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r InterventionRequest) { p.Group([]byte(r.Group), action.Update) },
	Changes:  true,
	ConsoleAudit: func(r InterventionRequest) string {
		return fmt.Sprintf("group=%s id=%.100q client=%.200q", r.Group, r.ID, r.Client)
	},
})

// DeadLetterMessage makes an in-flight message a dead letter.
var DeadLetterMessage = declare(Operation[InterventionRequest, Intervened]{
	Code:     9192,
	Name:     "MAKE_DEAD_LETTER",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r InterventionRequest) { p.Group([]byte(r.Group), action.Update) },
	Changes:  true,
	ConsoleAudit: func(r InterventionRequest) string {
		return fmt.Sprintf("group=%s id=%.100q", r.Group, r.ID)
	},
})

// ListInterventions returns what operators have done with a message.
var ListInterventions = declare(Operation[InterventionRequest, []Intervention]{
	Code:     9193,
	Name:     "LIST_INTERVENTIONS",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r InterventionRequest) { p.Group([]byte(r.Group), action.DescribeGroup) },
})

// MaxInFlightPage is the most messages of one InFlightPage.
const MaxInFlightPage = 1000

// InFlightRequest is the body of ListInFlight.
type InFlightRequest struct {
	Group string `json:"group"`
	// Client, unless it is empty, lists only what that client has.
	Client string `json:"client,omitempty"`
	// From is 0, or the Next of the page before.
	From  int64 `json:"from,omitempty"`
	Limit int   `json:"limit"`
}

// InFlightPage is the answer to ListInFlight. Next is 0 on the last page.
type InFlightPage struct {
	Messages []InFlightMessage `json:"messages"`
	Next     int64             `json:"next,omitempty"`
}

// InFlightMessage is a message that a group has begun and not finished.
type InFlightMessage struct {
	// ID names the stored record, which may be a retry. UniqueKey is the same in all retries.
	ID        string `json:"id"`
	UniqueKey string `json:"uniqueKey"`
	Topic     string `json:"topic"`
	// StoredIn is the topic, or a retry topic. It has the queue and the offset; Position is in the commit log.
	StoredIn     string `json:"storedIn"`
	QueueID      int32  `json:"queue"`
	Offset       int64  `json:"offset"`
	Position     int64  `json:"position"`
	StoredMillis int64  `json:"storedMillis"`
	Keys         string `json:"keys"`
	MessageGroup string `json:"messageGroup"` // or the lite topic, for a bound consumer group
	// State is remoting.StateInFlight, StateRetrying or StateWaiting.
	State string `json:"state"`
	// Client has the message, or has failed it. It is empty if that is not known.
	Client string `json:"client"`
	// Attempt counts the deliveries so far, and DeadlineMillis is when the message comes again. 0 means none.
	Attempt        int32 `json:"attempt"`
	DeadlineMillis int64 `json:"deadlineMillis"`
	// Behind counts the later messages that must wait for this one. With MoreBehind, not all were counted.
	Behind     int64 `json:"behind"`
	MoreBehind bool  `json:"moreBehind,omitempty"`
	// Pulled says that Client pulls the queue in order. Only that client knows the attempt, and there is no deadline.
	// The message is the first uncommitted message of its queue, which need not be the message that fails.
	Pulled bool `json:"pulled,omitempty"`
}

// InterventionRequest is the body of ReleaseMessages, which takes an ID or a Client, and of
// DeadLetterMessage.
// In ListInterventions, ID is a UniqueKey.
type InterventionRequest struct {
	Group  string `json:"group"`
	ID     string `json:"id,omitempty"`
	Client string `json:"client,omitempty"`
}

// Intervened counts the messages that a request has moved. Both are 0 if the user sees no such unfinished message.
type Intervened struct {
	Released    int `json:"released"`
	DeadLetters int `json:"deadLetters"`
}

// Actions of an Intervention.
const (
	ActionReleased   = "released"
	ActionDeadLetter = "dead letter"
)

// Intervention is what an operator has done with a message, which Client had then.
type Intervention struct {
	Action string `json:"action"`
	Millis int64  `json:"millis"`
	Client string `json:"client,omitempty"`
}
