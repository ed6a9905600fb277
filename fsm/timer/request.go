package timer

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
)

// How far ahead a message may be due. The defaults are those of RocketMQ's broker and of its gRPC proxy.
const (
	DefaultLongest     = 72 * time.Hour
	DefaultLongestGRPC = 24 * time.Hour
	// Longest is the limit of the setting.
	Longest = 366 * 24 * time.Hour
)

// timeProperties are the properties that ask for a time, by precedence, with the milliseconds that their unit has. A
// point in time has none.
var timeProperties = [...]struct {
	name string
	unit int64
}{
	{record.PropertyTimerDelaySeconds, 1000},
	{record.PropertyTimerDelayMillis, 1},
	{record.PropertyTimerDeliverMillis, 0},
	{record.PropertyStartDeliverTime, 0},
}

// Request is the time that a message asks for.
type Request struct {
	// Property is the name of the property that counts, and Value is its text.
	Property string
	Value    []byte
	// Recall says that the message is the recall of another one.
	Recall bool
	unit   int64
}

// RequestOf reads a message's properties. ok is false if it asks for no time, or was a timer message and has been
// delivered: a message that is sent again keeps the properties of its first delivery.
func RequestOf(props []byte) (r Request, ok bool) {
	if _, delivered := record.Property(props, record.PropertyTimerOut); delivered {
		return r, false
	}
	for _, p := range timeProperties {
		if value, found := record.Property(props, p.name); found {
			_, recall := record.Property(props, record.PropertyTimerRecall)
			return Request{Property: p.name, Value: value, Recall: recall, unit: p.unit}, true
		}
	}
	return r, false
}

// Due returns when the message is due if it is stored at now, both in ms. ok is false if the value is not a number.
func (r Request) Due(now int64) (due int64, ok bool) {
	n, err := strconv.ParseInt(string(r.Value), 10, 64)
	if err != nil {
		return 0, false
	}
	if n = min(max(n, 0), math.MaxInt64>>11); r.unit == 0 {
		return n, true
	}
	return now + n*r.unit, true
}

// AppendWaiting appends the properties of a message that waits in the timer queue until due, for a topic and queue.
func AppendWaiting(dst, props, topic []byte, queueID int32, due int64) []byte {
	dst = record.AppendPropertiesWithout(dst, props, record.PropertyRealTopic, record.PropertyRealQueueID,
		record.PropertyTimerOut, record.PropertyTimerEnqueued, record.PropertyTimerDequeued, record.PropertyTimerRolls)
	// The check for duplicates finds a recall by the key that it names.
	dst = record.AppendProperty(dst, record.PropertyKeys, RecalledKey(props, topic))
	return record.AppendRealQueue(appendNumber(dst, record.PropertyTimerOut, due-1), topic, queueID)
}

// Handle names a timer message for its recall.
type Handle struct {
	Topic, BrokerName string
	DueMillis         int64
	UniqueKey         string
}

// String is RocketMQ's form of the handle. The Java client reads the broker's name from it.
func (h Handle) String() string {
	return base64.URLEncoding.EncodeToString(
		fmt.Appendf(nil, "v1 %s %s %d %s", h.Topic, h.BrokerName, h.DueMillis, h.UniqueKey))
}

// maxHandleLen is far above the length of any handle with the unique key of a stock client.
const maxHandleLen = 2048

// ErrHandle means that a text is not a recall handle.
var ErrHandle = errors.New("timer: not a recall handle")

// ParseHandle reads what String wrote, with or without the padding.
func ParseHandle(text string) (h Handle, err error) {
	if len(text) > maxHandleLen {
		return h, ErrHandle
	}
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	fields := strings.SplitN(string(plain), " ", 5)
	if err != nil || len(fields) != 5 || fields[0] != "v1" {
		return h, ErrHandle
	}
	h = Handle{Topic: fields[1], BrokerName: fields[2], UniqueKey: fields[4]}
	h.DueMillis, err = strconv.ParseInt(fields[3], 10, 64)
	if err != nil || h.DueMillis < 0 || h.DueMillis > record.MaxTimerMillis || !record.ValidTopic(h.Topic) ||
		h.UniqueKey == "" || strings.ContainsAny(h.UniqueKey, "\x01\x02") {
		return Handle{}, ErrHandle
	}
	return h, nil
}

// RecallProperties returns the properties of the record that recalls the handle's message.
func (h Handle) RecallProperties(producerGroup string) []byte {
	props := record.AppendProperty(nil, record.PropertyTimerRecall, h.Topic+"+"+h.UniqueKey)
	props = record.AppendProperty(props, record.PropertyTags, "_RECALL_TAG_")
	if record.LegalName(producerGroup) && len(producerGroup) <= maxHandleLen {
		props = record.AppendProperty(props, record.PropertyProducerGroup, producerGroup)
	}
	return AppendWaiting(nil, props, []byte(h.Topic), 0, h.DueMillis)
}
