package remoting

import "raftmq/fsm/command"

// RequestSettleDeadLetters resends or discards chosen dead letters; body SettleRequest, answer SettleAnswer. It is not
// a variant of RequestResendDeadLetters, because an older leader would ignore the choice.
const RequestSettleDeadLetters int32 = 9055

// SettleRequest is the body of RequestSettleDeadLetters. Chosen dead letters that do not wait stay as they are.
type SettleRequest struct {
	Group   string            `json:"group"`
	Discard bool              `json:"discard,omitempty"`
	Chosen  command.Stretches `json:"chosen"`
}

// SettleAnswer says how far the request came: none of the chosen dead letters below Next waits any more.
type SettleAnswer struct {
	Next int64 `json:"next"`
}
