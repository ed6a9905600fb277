package record

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DefaultDelayLevels is RocketMQ's messageDelayLevel.
const DefaultDelayLevels = "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h"

// MaxDelayLevels bounds the number of levels: each is a queue of the schedule topic.
const MaxDelayLevels = 64

const maxDelay = 10 * 365 * 24 * time.Hour

// ErrDelayLevels: the text is not a valid messageDelayLevel.
var ErrDelayLevels = errors.New("illegal delay levels")

// DelayLevels are the delays of levels 1, 2, … (RocketMQ's messageDelayLevel). The table decides bytes of the schedule
// topic's queues, so all nodes of a cluster have the same.
type DelayLevels []time.Duration

// DefaultLevels returns the table of DefaultDelayLevels.
func DefaultLevels() DelayLevels {
	levels, _ := ParseDelayLevels(DefaultDelayLevels)
	return levels
}

// ParseDelayLevels reads RocketMQ's messageDelayLevel: whole numbers with a unit (s, m, h, d), separated by
// spaces; the first is level 1.
func ParseDelayLevels(text string) ([]time.Duration, error) {
	fields := strings.Fields(text)
	if len(fields) == 0 || len(fields) > MaxDelayLevels {
		return nil, fmt.Errorf("%w: %d levels, must be 1 to %d", ErrDelayLevels, len(fields), MaxDelayLevels)
	}
	levels := make([]time.Duration, len(fields))
	for i, f := range fields {
		unit, ok := delayUnits[f[len(f)-1]]
		n, err := strconv.ParseInt(f[:len(f)-1], 10, 32)
		if !ok || err != nil || n < 1 || time.Duration(n) > maxDelay/unit {
			return nil, fmt.Errorf(
				"%w: level %d is %q; allowed: a number and s, m, h or d, such as 30s, at most ten years",
				ErrDelayLevels, i+1, f)
		}
		levels[i] = time.Duration(n) * unit
	}
	return levels, nil
}

var delayUnits = map[byte]time.Duration{'s': time.Second, 'm': time.Minute, 'h': time.Hour, 'd': 24 * time.Hour}

// TagsCode is what a record's consume queue unit carries: the Java hash of TAGS, but for a
// delayed message in the schedule topic the time it is due, ms (RocketMQ's CommitLog,
// checkMessageAndReturnSize). A level above the table counts as its last one; a DELAY that is
// no positive number is none. In the timer queue it is Timer.TagsCode.
func (l DelayLevels) TagsCode(v View) int64 {
	props := v.Properties()
	if string(v.Topic()) == TimerTopic && v.QueueID() == TimerQueueID {
		return TimerOf(props).TagsCode(v.QueueOffset())
	}
	if string(v.Topic()) == ScheduleTopic && len(l) > 0 {
		if text, ok := Property(props, PropertyDelay); ok {
			level, err := strconv.ParseInt(string(text), 10, 32)
			if err == nil && level > 0 {
				return v.StoreTimestamp() + l[min(int(level), len(l))-1].Milliseconds()
			}
		}
	}
	return TagsCode(props)
}
