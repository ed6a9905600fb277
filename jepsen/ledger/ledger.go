// Package ledger judges loss and order in many streams while their messages arrive. It keeps no history, so it serves
// for a million lite topics.
//
// The messages of a stream have the numbers 0, 1, 2 and so on. Its one sender repeats each message until that message
// is acknowledged. So the first copies of the messages are stored in order, and further copies may be anywhere.
package ledger

import (
	"fmt"
	"sync"
)

// Message names a message.
type Message struct{ Stream, Number int }

// Totals are sums over all streams.
type Totals struct {
	// Sent counts the acknowledged messages, and Waiting those of them that the listeners have not reached.
	Sent, Waiting int
	// Consumed counts first deliveries, and Repeated the others.
	Consumed, Repeated int
	// Skipped counts the messages that have not come although a later message of their stream has.
	Skipped int
	// Disorder describes the first message that has come out of order, or that nobody has sent.
	Disorder error
}

// Ledger is the account of one consumer group. Any goroutine may call its methods.
type Ledger struct {
	mu            sync.Mutex
	sent, reached []int // the next numbers, by stream
	skipped       map[Message]bool
	totals        Totals
}

// New returns the ledger of some streams, which are numbered from 0.
func New(streams int) *Ledger {
	return &Ledger{sent: make([]int, streams), reached: make([]int, streams), skipped: map[Message]bool{}}
}

// Next returns the message that the sender of a stream must send now.
func (l *Ledger) Next(stream int) Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Message{stream, l.sent[stream]}
}

// Acknowledge notes that the send of a stream's next message has succeeded.
func (l *Ledger) Acknowledge(stream int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent[stream]++
	l.totals.Sent++
	if l.sent[stream] > l.reached[stream] {
		l.totals.Waiting++
	}
}

// Consume notes that a listener has got a message, and reports whether that is its first delivery, in order.
func (l *Ledger) Consume(m Message) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case m.Stream < 0 || m.Stream >= len(l.sent) || m.Number > l.sent[m.Stream]:
		l.failLocked(m, "was never sent")
	case l.skipped[m]:
		l.failLocked(m, "has come after a later message")
	case m.Number < l.reached[m.Stream]:
		l.totals.Repeated++
	default:
		l.reachLocked(m)
		return true
	}
	return false
}

func (l *Ledger) failLocked(m Message, what string) {
	if l.totals.Disorder == nil {
		l.totals.Disorder = fmt.Errorf("message %d of stream %d %s", m.Number, m.Stream, what)
	}
}

func (l *Ledger) reachLocked(m Message) {
	for number := l.reached[m.Stream]; number < m.Number; number++ {
		l.skipped[Message{m.Stream, number}] = true
		l.totals.Skipped++
	}
	l.totals.Waiting -= min(m.Number+1, l.sent[m.Stream]) - l.reached[m.Stream]
	l.totals.Consumed++
	l.reached[m.Stream] = m.Number + 1
}

// Totals returns the present sums.
func (l *Ledger) Totals() Totals {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals
}
