package pop

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// Handle names one delivery of a message to a group. It is valid on every node and across leader changes.
type Handle struct {
	// Retry means that the message is in the subscription's retry topic.
	Retry bool
	// Ordered means that a FIFO receive has delivered it.
	Ordered bool
	QueueID int32
	// Stream, unless it is 0, is the stream of a lite topic in which the message has its offset.
	Stream int64 `json:",omitempty"`
	Offset int64
	// PopTime, in Unix milliseconds, identifies the delivery. It lasts for Invisible milliseconds.
	PopTime, Invisible int64
}

// ErrHandle means that a text or the numbers in it are not those of a handle.
var ErrHandle = errors.New("the receipt handle is malformed")

const (
	// orderedReviveQueue is how RocketMQ's handles mark FIFO.
	orderedReviveQueue = 999
	// streamReviveQueue marks a handle whose first field is its stream.
	streamReviveQueue = 998
	handleFields      = 8
	brokerField       = 5
	// maxHandleNumber keeps sums of a handle's numbers from overflowing.
	maxHandleNumber = 1 << 60
)

// ReviveQueue is the handle's field that RocketMQ calls so.
func (h Handle) ReviveQueue() int {
	if h.Stream != 0 {
		return streamReviveQueue
	}
	if h.Ordered {
		return orderedReviveQueue
	}
	return 0
}

// RetryFlag is 1 for a message of the retry topic, as RocketMQ's formats have it, else 0.
func (h Handle) RetryFlag() int {
	if h.Retry {
		return 1
	}
	return 0
}

// Text is the handle in RocketMQ's form: start offset, pop time, invisible time, revive queue, retry flag, broker name,
// queue id and offset, with spaces between them.
func (h Handle) Text(brokerName string) string {
	numbers := [handleFields]int64{
		cmp.Or(h.Stream, h.Offset), h.PopTime, h.Invisible, int64(h.ReviveQueue()), int64(h.RetryFlag()),
		brokerField + 1: int64(h.QueueID), h.Offset,
	}
	text := make([]byte, 0, 128)
	for i, number := range numbers {
		text = append(text, ' ')
		if i == brokerField {
			text = append(text, brokerName...)
		} else {
			text = strconv.AppendInt(text, number, 10)
		}
	}
	return string(text[1:])
}

// ParseHandle reads what Text writes, and what RocketMQ's clients build from the answer to a pop. Its proxy adds a
// ninth field, which is ignored.
func ParseHandle(text string) (Handle, error) {
	var n [handleFields]int64
	rest := text
	for i := range n {
		var field string
		field, rest, _ = strings.Cut(rest, " ")
		if i == brokerField {
			continue
		}
		var err error
		if n[i], err = strconv.ParseInt(field, 10, 64); err != nil {
			return Handle{}, fmt.Errorf("%w: field %d of %.200q is not a number", ErrHandle, i+1, text)
		}
	}
	h := Handle{
		Retry:     n[4] == 1,
		Ordered:   n[3] == orderedReviveQueue,
		QueueID:   int32(n[6]),
		Offset:    n[7],
		PopTime:   n[1],
		Invisible: n[2],
	}
	if n[3] == streamReviveQueue {
		h.Stream, h.Ordered = n[0], true
	}
	if n[4] != int64(h.RetryFlag()) || n[6] != int64(h.QueueID) || !h.possible() {
		return Handle{}, fmt.Errorf("%w: a number in %.200q is out of range", ErrHandle, text)
	}
	return h, nil
}

// BrokerOf returns the broker name in a text that ParseHandle has read (Handle-Names-Its-Group).
func BrokerOf(text string) (name string) {
	for range brokerField + 1 {
		name, text, _ = strings.Cut(text, " ")
	}
	return name
}

func (h Handle) possible() bool {
	if h.Stream < 0 || h.Stream > 0 && (h.Retry || h.QueueID != 0) {
		return false
	}
	return h.QueueID >= 0 && h.QueueID <= record.MaxQueueID && min(h.Offset, h.PopTime, h.Invisible) >= 0 &&
		max(h.Offset, h.PopTime, h.Invisible) <= maxHandleNumber
}

func (h Handle) place() inflight.Place {
	return inflight.Place{Retry: h.Retry, QueueID: h.QueueID, Stream: h.Stream}
}

func (e *Engine) refsOf(handles []Handle) ([]inflight.Ref, error) {
	if len(handles) > MaxHandles {
		return nil, fmt.Errorf("%w: %d handles in one request, at most %d", ErrLimit, len(handles), MaxHandles)
	}
	refs := make([]inflight.Ref, len(handles))
	for i, h := range handles {
		if !h.possible() || h.Stream != 0 && e.cfg.Tables.Level() < command.LevelLite {
			return nil, fmt.Errorf("%w: a number in %q is out of range", ErrHandle, h.Text("-"))
		}
		refs[i] = inflight.Ref{Place: h.place(), Offset: h.Offset, PopTime: h.PopTime, Until: h.PopTime + h.Invisible}
	}
	return refs, nil
}
