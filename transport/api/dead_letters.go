package api

import (
	"fmt"

	"raftmq/fsm/command"
	"raftmq/transport/auth/action"
)

// ResendDeadLetters delivers dead letters to their consumer group again, each once.
var ResendDeadLetters = declare(Operation[ResendRequest, ResendAnswer]{
	Code:     9053,
	Name:     "RESEND_DEAD_LETTERS",
	ServedBy: Leader,
	For:      Users,
	Needs: func(p Permissions, r ResendRequest) {
		if r.onlyCounts() {
			p.Group([]byte(r.Group), action.DescribeGroup)
		} else {
			p.Group([]byte(r.Group), action.Update)
		}
	},
	Changes:   true,
	OnlyReads: ResendRequest.onlyCounts,
	ConsoleAudit: func(r ResendRequest) string {
		return fmt.Sprintf("group=%s limit=%d", r.Group, r.Max)
	},
})

// SettleDeadLetters resends or discards chosen dead letters. It is not a variant of ResendDeadLetters, because an older
// leader would ignore the choice.
var SettleDeadLetters = declare(Operation[SettleRequest, SettleAnswer]{
	Code:     9055,
	Name:     "SETTLE_DEAD_LETTERS",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r SettleRequest) { p.Group([]byte(r.Group), action.Update) },
	Changes:  true,
})

// ResendRequest is the body of ResendDeadLetters.
type ResendRequest struct {
	Group string `json:"group"`
	// To is the offset in the dead letter queue at which to stop, Max how many to deliver at most. With Max 0
	// nothing is delivered: the answer says how far earlier requests came.
	To  int64 `json:"to"`
	Max int   `json:"max"`
}

func (r ResendRequest) onlyCounts() bool { return r.Max <= 0 }

// ResendAnswer is the state of a group's dead letter queue.
type ResendAnswer struct {
	Sent int `json:"sent"` // by this request
	// Next is the first dead letter that waits. Settled is given only if the request's Max is 0.
	command.DeadLetterQueue
}

// SettleRequest is the body of SettleDeadLetters. Chosen dead letters that do not wait stay as they are.
type SettleRequest struct {
	Group   string            `json:"group"`
	Discard bool              `json:"discard,omitempty"`
	Chosen  command.Stretches `json:"chosen"`
}

// SettleAnswer says how far the request came: none of the chosen dead letters below Next waits any more.
type SettleAnswer struct {
	Next int64 `json:"next"`
}
