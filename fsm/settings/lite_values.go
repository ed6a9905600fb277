package settings

import (
	"math"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

const (
	// LeastLiteExpiration is how long a lite topic lives at least. As in RocketMQ, less may be set.
	LeastLiteExpiration = 15 * time.Minute
	mostLiteMinutes     = 43_200

	liteExpirationAttribute = "lite.topic.expiration"
)

// LiteExpirationAtLeast returns the topic attribute with which no lite topic ends before an idle time.
func LiteExpirationAtLeast(idle time.Duration) (name, value string) {
	if idle > mostLiteMinutes*time.Minute {
		return liteExpirationAttribute, "-1"
	}
	return liteExpirationAttribute, liteExpiration.FormatAttribute(idle + time.Minute - 1)
}

var liteExpiration = Codec[time.Duration]{
	Form:   Form{Type: Duration, Allowed: "whole minutes up to 30d, such as 90m or 2d, or off"},
	Format: formatDurationOrOff,
	Parse: func(text string) (time.Duration, error) {
		if text == "-1" || strings.EqualFold(text, "off") {
			return 0, nil
		}
		d, err := quantity.ParseDuration(text)
		if err == nil && (d < 0 || d > mostLiteMinutes*time.Minute || d%time.Minute != 0) {
			err = ErrNotAllowed
		}
		return d, err
	},
	FormatAttribute: func(d time.Duration) string { return strconv.Itoa(int(d / time.Minute)) },
	ParseAttribute: func(text string) (time.Duration, error) {
		minutes, err := Whole(-1, mostLiteMinutes).Read(text)
		return time.Duration(max(minutes, 0)) * time.Minute, err
	},
}

// noParent cannot be the name of a topic.
const noParent = "(none)"

var liteParent = Codec[string]{
	Form: Form{Type: Text, Allowed: "the name of a topic of type LITE, or " + noParent},
	Format: func(topic string) string {
		if topic == "" {
			return noParent
		}
		return topic
	},
	Parse: func(text string) (string, error) {
		if text == noParent {
			return "", nil
		}
		if !record.ValidTopic(text) {
			return "", ErrNotAllowed
		}
		return text, nil
	},
}

var liteExclusive = Codec[bool]{
	Form:   Bool.Form,
	Format: Bool.Format,
	Parse:  Bool.Parse,
	FormatAttribute: func(exclusive bool) string {
		if exclusive {
			return "Exclusive"
		}
		return "Shared"
	},
	ParseAttribute: func(text string) (bool, error) {
		model, err := oneOf("Shared", "Exclusive").Read(text)
		return model == "Exclusive", err
	},
}

var liteWildcard = Codec[bool]{
	Form:           Bool.Form,
	Format:         Bool.Format,
	Parse:          Bool.Parse,
	ParseAttribute: func(string) (bool, error) { return true, nil }, // In RocketMQ, any value turns it on.
}

func optionalFrom(least int32) Codec[*int32] { return optional("default", Whole(least, math.MaxInt32)) }

// LiteNotes returns a sentence if a consumer group's settings for lite topics have no effect. Such settings are not
// refused, because RocketMQ's tools may give them in any order.
func (g Group) LiteNotes(parentIsLite bool) []string {
	switch {
	case g.LiteParent == "" && g.LiteGroup != command.LiteGroup{}:
		return []string{"The lite settings of consumer group " + g.GroupName + " have no effect without lite-parent."}
	case g.LiteParent != "" && !parentIsLite:
		return []string{"Consumer group " + g.GroupName + " gets no lite messages until its parent " + g.LiteParent +
			" is a topic of type LITE."}
	}
	return nil
}
