package command

import (
	"encoding/json"
	"fmt"
)

// Handler applies one kind of command, on the goroutine of the state machine. A refusal is the Err of the result and
// is the same on all nodes. An error means that this node must stop.
type Handler func(Command, Log) (Result, error)

// Handlers has the handler of each kind.
type Handlers map[Kind]Handler

// Log is the commit log as a handler sees it: with the effects of all earlier commands, and of no later one.
type Log interface {
	// Append stores n records of any queues, all or none, and returns the offsets of the first.
	Append(records []byte, n int) (Result, error)
	// AppendTogether stores n checked records of one queue without a gap. Unless it refuses the queue, it first calls
	// complete with their position.
	AppendTogether(records []byte, n int, complete func(position int64)) (Result, error)
	// Range returns the first physical offset and the one after the last byte.
	Range() (low, end int64)
	// NextOffsets returns the next offset of each queue of a topic.
	NextOffsets(topic string) map[int32]int64
}

// JSON returns the handler of a command with a JSON payload. What apply returns is a refusal.
func JSON[T any](apply func(T) error) Handler {
	return JSONWithLog(func(v T, _ Log) error { return apply(v) })
}

// JSONWithLog is JSON for a command whose effect depends on the log.
func JSONWithLog[T any](apply func(T, Log) error) Handler {
	return func(c Command, log Log) (Result, error) {
		v, err := DecodeJSON[T](c)
		if err != nil {
			return Result{}, err
		}
		return Result{Err: apply(v, log)}, nil
	}
}

// DecodeJSON decodes a JSON payload.
func DecodeJSON[T any](c Command) (v T, err error) {
	if err := json.Unmarshal(c.Payload, &v); err != nil {
		return v, fmt.Errorf("%w: kind %d: %w", ErrMalformed, c.Kind, err)
	}
	return v, nil
}
