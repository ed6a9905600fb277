package record

import "strconv"

// Properties of timer messages (RocketMQ's MessageConst).
const (
	// A producer asks for a time with one of these four. The first one that a message has counts.
	PropertyTimerDelaySeconds  = "TIMER_DELAY_SEC"
	PropertyTimerDelayMillis   = "TIMER_DELAY_MS"
	PropertyTimerDeliverMillis = "TIMER_DELIVER_MS"
	PropertyStartDeliverTime   = "__STARTDELIVERTIME"
	// PropertyTimerRecall makes a timer message the recall of another one, whose unique key is the value.
	PropertyTimerRecall = "TIMER_DEL_UNIQKEY"

	// The broker adds the others. PropertyTimerOut is the last millisecond before the message is due.
	PropertyTimerOut      = "TIMER_OUT_MS"
	PropertyTimerEnqueued = "TIMER_ENQUEUE_MS"
	PropertyTimerDequeued = "TIMER_DEQUEUE_MS"
	PropertyTimerRolls    = "TIMER_ROLL_TIMES"
)

// TimerQueueID is the queue of TimerTopic in which timer messages wait. RocketMQ uses queue 0, and an imported log
// still has there what RocketMQ has delivered.
const TimerQueueID = 1

// Timer is what the delivery needs to know of a record in the timer queue.
type Timer struct {
	// Millis is when a message is due. For a recall it is when the recall begins to count: a recall applies to all
	// messages that are due in the 1,000 ms after that time, as in RocketMQ.
	Millis int64
	Recall bool
}

// A timer's tags code has 43 bits of time, one bit for a recall, and a checksum of these and of the queue offset.
const (
	timerTimeBits  = 43
	timerCheckBits = 19

	// MaxTimerMillis is the latest time that a timer can have, in the year 2248.
	MaxTimerMillis = 1<<timerTimeBits - 1
)

// TimerOf reads the properties of a record in the timer queue. A record without a valid time is due at once.
func TimerOf(props []byte) Timer {
	text, _ := Property(props, PropertyTimerOut)
	out, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || out < 1000 || out >= MaxTimerMillis {
		out = 1000
	}
	if _, recall := Property(props, PropertyTimerRecall); recall {
		return Timer{Millis: out - out%1000, Recall: true}
	}
	return Timer{Millis: out + 1}
}

// Second is when the recalls begin to count that can apply to this timer.
func (t Timer) Second() int64 {
	if t.Recall {
		return t.Millis
	}
	return t.Millis - 1 - (t.Millis-1)%1000
}

// Expiry is the time up to which the delivery must have come before the record is no longer needed.
func (t Timer) Expiry() int64 {
	if t.Recall {
		return t.Millis + 1001
	}
	return t.Millis
}

// TagsCode is what the consume queue unit of the record at a queue offset carries.
func (t Timer) TagsCode(queueOffset int64) int64 {
	key := uint64(t.Millis) << 1
	if t.Recall {
		key |= 1
	}
	return int64(key<<timerCheckBits | timerCheck(key, queueOffset))
}

// TimerOfTagsCode is the inverse of TagsCode. ok is false for a unit that is damaged or belongs elsewhere.
func TimerOfTagsCode(code, queueOffset int64) (t Timer, ok bool) {
	key := uint64(code) >> timerCheckBits
	return Timer{Millis: int64(key >> 1), Recall: key&1 != 0},
		code > 0 && uint64(code)&(1<<timerCheckBits-1) == timerCheck(key, queueOffset)
}

func timerCheck(key uint64, queueOffset int64) uint64 {
	return (key*0x9E3779B97F4A7C15 + uint64(queueOffset)*0xC2B2AE3D27D4EB4F) >> (64 - timerCheckBits)
}
