package settings

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/phrase"
)

var queueCount = Whole[int32](0, MaxQueues)

func hasEqualQueues(t *Topic) bool { return t.ReadQueueNums == t.WriteQueueNums }

func getQueues(t *Topic) string {
	if !hasEqualQueues(t) {
		return ""
	}
	return queueCount.Format(t.ReadQueueNums)
}

func setQueues(t *Topic, text string) error {
	n, err := queueCount.Read(text)
	if err == nil {
		t.ReadQueueNums, t.WriteQueueNums = n, n
	}
	return err
}

// ErrHidden is wrapped by the refusal of a change that removes queues with messages.
var ErrHidden = errors.New("which can no longer be read")

// CheckHidden refuses to lower the read queues of a topic in a broker group if the removed queues hold messages.
func CheckHidden(brokerGroup string, from, to int32, messagesIn func(queueID int32) int64) error {
	var messages int64
	for id := max(to, 0); id < from; id++ {
		messages += messagesIn(id)
	}
	if messages == 0 {
		return nil
	}
	return Refuse(ReadQueues, "%s %d to %d on %s hold %d messages, %w", phrase.HiddenQueues, to, from-1, brokerGroup,
		messages, ErrHidden)
}

var brokerGroups = Codec[string]{
	Form:   Form{Type: List, Allowed: "names of broker groups with commas, or all"},
	Format: func(names string) string { return names },
	Parse: func(text string) (string, error) {
		names := quantity.SplitList(text)
		if len(names) == 0 {
			return "", ErrNotAllowed
		}
		return strings.Join(names, ","), nil
	},
}

// permBits has the bits of RocketMQ's PermName.
var permBits = map[string]int32{"rw": 6, "r": 4, "w": 2, "none": 0}

var perm = Codec[int32]{
	Form: Form{
		Type:    Text,
		Allowed: "rw, r, w, none, or RocketMQ's number from 0 to 15",
		Choices: []string{"rw", "r", "w", "none"},
	},
	Format: func(value int32) string {
		for word, bits := range permBits {
			if bits == value {
				return word
			}
		}
		return anyInt32.Format(value)
	},
	Parse: func(text string) (int32, error) {
		if bits, ok := permBits[strings.ToLower(text)]; ok {
			return bits, nil
		}
		return Whole[int32](0, 15).Parse(text)
	},
}

// MessageTypeAttribute is the attribute that holds a topic's message type.
const MessageTypeAttribute = "message.type"

// These are message types.
const (
	// AnyMessageType does not restrict a topic.
	AnyMessageType = "UNSPECIFIED"
	// FIFO messages are consumed in order.
	FIFO = "FIFO"
	// Priority topics have their higher queues popped first.
	Priority = "PRIORITY"
	// Lite topics are parents: each message names an ordered stream inside the topic.
	Lite = "LITE"
)

// MessageTypes are the types that restrict a topic. With any other type it takes all messages.
var MessageTypes = []string{"NORMAL", FIFO, "DELAY", "TRANSACTION", Priority, Lite}

// KeepsOrder reports whether the keys of a topic with a message type must stay in their shares and queues.
func KeepsOrder(messageType string) bool { return messageType == FIFO || messageType == Lite }

var messageTypes = oneOf(append([]string{AnyMessageType}, MessageTypes...)...)

var messageType = Codec[string]{
	Form:   messageTypes.Form,
	Format: messageTypes.Format,
	Parse: func(text string) (string, error) {
		switch word := strings.ToUpper(text); word {
		case AnyMessageType:
			return "", nil
		case "MIXED": // The commands also manage RocketMQ, which has this type. RaftMQ's leader refuses it.
			return word, nil
		}
		return messageTypes.Parse(text)
	},
	ParseAttribute: func(text string) (string, error) {
		if !slices.Contains(messageTypes.Choices, text) {
			return "", errors.New("allowed are " + messageTypes.Allowed)
		}
		return text, nil
	},
}

var retention = Codec[time.Duration]{
	Form: Form{
		Type:    Duration,
		Allowed: "1s up to file-reserved-time, such as 30m or 2d, or off; longer with tiered storage",
	},
	Format: formatDurationOrOff,
	Parse: func(text string) (time.Duration, error) {
		if text == "-1" { // RocketMQ and Kafka write "off" like this.
			return 0, nil
		}
		return parseDurationOrOff(text, record.ParseRetention)
	},
	FormatAttribute: record.FormatRetention,
	ParseAttribute:  record.ParseRetention,
}

var dedupWindow = Codec[time.Duration]{
	Form:   Form{Type: Duration, Allowed: "1s to 1h, or off"},
	Format: formatDurationOrOff,
	Parse: func(text string) (time.Duration, error) {
		return parseDurationOrOff(text, record.ParseDedupWindow)
	},
	FormatAttribute: time.Duration.String,
	ParseAttribute:  record.ParseDedupWindow,
}

func formatDurationOrOff(d time.Duration) string {
	if d == 0 {
		return "off"
	}
	return quantity.FormatDuration(d)
}

// parseDurationOrOff takes the durations that the attribute's parser takes, in all usual spellings.
func parseDurationOrOff(text string, parseAttribute func(string) (time.Duration, error)) (time.Duration, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	d, err := quantity.ParseDuration(text)
	if err != nil {
		return 0, err
	}
	if _, err := parseAttribute(d.String()); err != nil {
		return 0, ErrNotAllowed
	}
	return d, nil
}

var standby = Codec[string]{
	Form:   boolOrAuto.Form,
	Format: func(choice string) string { return cmp.Or(choice, "auto") },
	Parse: func(text string) (string, error) {
		choice, err := boolOrAuto.Parse(text)
		if choice == nil || err != nil {
			return "", err
		}
		return strconv.FormatBool(*choice), nil
	},
}
