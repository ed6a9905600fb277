package record

import (
	"errors"
	"math"
	"strconv"
	"time"
)

// RetentionAttribute is the attribute of a topic that says for how long its messages can be read.
const RetentionAttribute = "reserve.time"

// PropertyStoredFirst says in a retry when its message was stored in its topic, in Unix milliseconds. From
// command.LevelAges on, the retries of POP have it, and those of topics with a retention.
const PropertyStoredFirst = "RAFTMQ_STORED_FIRST"

// ParseRetention reads the value of RetentionAttribute: hours as in RocketMQ, or a duration with units. 0 means that
// the topic has no retention of its own.
func ParseRetention(text string) (time.Duration, error) {
	if hours, err := strconv.ParseInt(text, 10, 64); err == nil && hours >= -1 {
		return time.Duration(min(max(hours, 0), math.MaxInt64/int64(time.Hour))) * time.Hour, nil
	}
	if d, err := time.ParseDuration(text); err == nil && (d == 0 || d >= time.Second) {
		return d, nil
	}
	return 0, errors.New("allowed: a number of hours, a duration of at least 1s such as 30m, or -1 for none")
}

// FormatRetention returns the value of RetentionAttribute, in RocketMQ's form if that can express it.
func FormatRetention(d time.Duration) string {
	if d%time.Hour == 0 {
		return strconv.FormatInt(int64(d/time.Hour), 10)
	}
	return d.String()
}

// KeepUnreadAttribute is "true" for a topic whose messages stay until every consumer group has consumed them.
const KeepUnreadAttribute = "keep.unread"
