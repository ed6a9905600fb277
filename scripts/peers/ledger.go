package main

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"sync"
	"time"
)

const (
	// numberAt is where a body has its number, as eight hexadecimal digits. In JSON they begin the order's id.
	numberAt   = len(`{"id":"`)
	numberEnd  = numberAt + 8
	retryPause = 10 * time.Millisecond
)

func stamp(body []byte, number int) {
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], uint32(number))
	hex.Encode(body[numberAt:], raw[:])
}

// stage has the microseconds from each message's scheduled time to one point on its way, or 0 before that point.
type stage struct {
	micros []uint32
	count  int // of the messages that have reached the point
}

// pass is one run through a schedule.
type pass struct {
	schedule
	first                        int // the number of its first message
	began                        time.Time
	sent, acknowledged, received stage
	retries, duplicates          int
}

type refusal struct {
	number int
	at     time.Time
}

// ledger notes what happens to each message. A link calls it from any goroutine.
type ledger struct {
	size int // of a body

	mu sync.Mutex
	pass
	progress    time.Time // when a message last reached a stage
	refusals    []refusal // the messages that wait for their retry
	lastRefusal error
	failure     error
}

// begin starts a pass, whose numbers follow the numbers of the pass before.
func (l *ledger) begin(s schedule) (began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pass = pass{schedule: s, first: l.first + l.sent.count}
	for _, at := range []*stage{&l.sent, &l.acknowledged, &l.received} {
		at.micros = make([]uint32, s.messages)
	}
	l.began = time.Now()
	l.progress = l.began
	return l.began
}

// takeDue appends the numbers of the messages that are to be sent now, and notes them as sent.
func (l *ledger) takeDue(numbers []int) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.refusals) > 0 && time.Since(l.refusals[0].at) >= retryPause {
		numbers = append(numbers, l.refusals[0].number)
		l.refusals = l.refusals[1:]
	}
	now := time.Since(l.began)
	for l.sendingLocked() && l.due(l.sent.count) <= now && l.sent.count-l.acknowledged.count < l.inFlight {
		number := l.first + l.sent.count
		numbers = append(numbers, number)
		l.reachLocked(&l.sent, number)
	}
	return numbers
}

func (l *ledger) sendingLocked() bool {
	return l.sent.count < l.messages && time.Since(l.began) < l.due(l.messages)+l.overtime
}

// endSoon shortens the schedule to one more second.
func (l *ledger) endSoon() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = min(l.messages, messagesIn(time.Since(l.began)+time.Second, l.rate))
}

// reachLocked notes that a message has reached a stage, and reports whether it has done so before.
func (l *ledger) reachLocked(s *stage, number int) (repeated bool) {
	i := number - l.first
	if i < 0 || s.micros[i] != 0 {
		return true
	}
	l.progress = time.Now()
	s.micros[i] = uint32(max((l.progress.Sub(l.began) - l.due(i)).Microseconds(), 1))
	s.count++
	return false
}

// respond notes the response to a send. A message that was refused is sent again, and keeps its scheduled time.
func (l *ledger) respond(number int, refused error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if refused == nil {
		l.reachLocked(&l.acknowledged, number)
		return
	}
	l.retries++
	l.lastRefusal = refused
	l.refusals = append(l.refusals, refusal{number, time.Now()})
}

// receive notes that a consumer has a message.
func (l *ledger) receive(body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(body) != l.size {
		l.failure = fmt.Errorf("a consumer received a body of %d bytes instead of %d", len(body), l.size)
		return
	}
	var raw [4]byte
	_, err := hex.Decode(raw[:], body[numberAt:numberEnd])
	number := int(binary.BigEndian.Uint32(raw[:]))
	if err != nil || number >= l.first+l.sent.count {
		l.failure = fmt.Errorf("a consumer received a message that was not sent: %q", body[:numberEnd])
		return
	}
	repeated := l.reachLocked(&l.received, number)
	if repeated {
		l.duplicates++
	}
}

// fail ends the pass with an error.
func (l *ledger) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == nil {
		l.failure = err
	}
}

// complete reports whether all messages are sent and acknowledged, and received if there are consumers. It fails
// when nothing has happened for stallLimit, counted from waitingSince at the earliest.
func (l *ledger) complete(consumers bool, waitingSince time.Time) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unacknowledged, missing := l.sent.count-l.acknowledged.count, l.sent.count-l.received.count
	switch {
	case l.failure != nil:
		return false, l.failure
	case unacknowledged == 0 && (missing == 0 || !consumers):
		return !l.sendingLocked(), nil
	case min(time.Since(l.progress), time.Since(waitingSince)) < stallLimit:
		return false, nil
	case unacknowledged == 0:
		return false, fmt.Errorf("%d of %d acknowledged messages did not reach a consumer", missing, l.sent.count)
	case l.lastRefusal != nil:
		return false, fmt.Errorf("%d messages were not acknowledged: %w", unacknowledged, l.lastRefusal)
	}
	return false, fmt.Errorf("%d messages got no response within %v", unacknowledged, stallLimit)
}
