package command

import (
	"encoding/binary"
	"fmt"
)

// LevelTimers is the level from which on a cluster takes timer messages.
const LevelTimers Level = 5

// TimerStep says that each record of the timer queue is finished whose offset is less than Below and whose expiry
// (record.Timer) is at most Millis. The zero value covers no record.
type TimerStep struct{ Below, Millis int64 }

// TimerAdvance stores records and marks records of the timer queue as finished, both or neither. It is refused unless
// the timers' state has the expected version, so a message is delivered once, whichever leader tries how often.
//
//	u64 expected | u64 floor | 2 × (u64 below | u64 millis) | u8 renews | u32 count | records
type TimerAdvance struct {
	Expected int64
	// Floor is a queue offset below which all records are finished.
	Floor int64
	Steps [2]TimerStep
	// Renews says that the records are copies for the timer queue, not deliveries.
	Renews  bool
	Count   int
	Records []byte
}

const timerHead = 53

// AppendTimerAdvance appends the command.
func AppendTimerAdvance(dst []byte, a *TimerAdvance) []byte {
	dst = appendHead(dst, KindTimerAdvance, timerHead+len(a.Records))
	for _, n := range a.numbers() {
		dst = binary.BigEndian.AppendUint64(dst, uint64(*n))
	}
	renews := byte(0)
	if a.Renews {
		renews = 1
	}
	dst = binary.BigEndian.AppendUint32(append(dst, renews), uint32(a.Count))
	return append(dst, a.Records...)
}

func (a *TimerAdvance) numbers() [6]*int64 {
	return [6]*int64{&a.Expected, &a.Floor, &a.Steps[0].Below, &a.Steps[0].Millis, &a.Steps[1].Below,
		&a.Steps[1].Millis}
}

// TimerAdvance decodes the payload of a KindTimerAdvance command. Records is a view of it.
func (c Command) TimerAdvance() (a TimerAdvance, err error) {
	p := c.Payload
	if len(p) < timerHead || p[48] > 1 {
		return a, fmt.Errorf("%w: advance of the timers in %d bytes", ErrMalformed, len(p))
	}
	for i, n := range a.numbers() {
		if *n = int64(binary.BigEndian.Uint64(p[8*i:])); *n < 0 {
			return a, fmt.Errorf("%w: advance of the timers with the number %d", ErrMalformed, *n)
		}
	}
	a.Renews, a.Count, a.Records = p[48] == 1, int(binary.BigEndian.Uint32(p[49:])), p[timerHead:]
	return a, checkCount(a.Count, a.Records)
}
