package record

import (
	"bytes"
	"net/netip"
	"strconv"
)

// Property names of messages that the broker stores elsewhere first (RocketMQ's MessageConst).
const (
	PropertyRealTopic       = "REAL_TOPIC" // where a delayed or half message is to go
	PropertyRealQueueID     = "REAL_QID"
	PropertyRetryTopic      = "RETRY_TOPIC"       // first topic of a message that was sent back
	PropertyOriginMessageID = "ORIGIN_MESSAGE_ID" // its first offset message id
	PropertyTransaction     = "TRAN_MSG"
	PropertyProducerGroup   = "PGROUP"
	PropertyCheckTimes      = "TRANSACTION_CHECK_TIMES"
	PropertyCheckImmunity   = "CHECK_IMMUNITY_TIME_IN_SECONDS"
)

// JourneyProperties tell of a message's way through a broker. On a new message they would delay it, hide it in a
// transaction, or make consumers take it for a retry from another topic. Callers do not change the list.
var JourneyProperties = []string{
	PropertyDelay, PropertyRealTopic, PropertyRealQueueID, PropertyRetryTopic, PropertyOriginMessageID,
	PropertyTransaction, PropertyProducerGroup, PropertyCheckTimes, PropertyCheckImmunity, PropertyTimerDelaySeconds,
	PropertyTimerDelayMillis, PropertyTimerDeliverMillis, PropertyStartDeliverTime, PropertyTimerRecall,
	PropertyTimerOut, PropertyTimerEnqueued, PropertyTimerDequeued, PropertyTimerRolls, PropertyFirstPopTime,
	PropertyDLQOriginTopic, PropertyDLQOriginMessageID, PropertyFirstTopic, PropertyExcused, PropertyHandle,
	PropertyStoredFirst, "RECONSUME_TIME", "MAX_RECONSUME_TIMES", "CONSUME_START_TIME", "MIN_OFFSET", "MAX_OFFSET",
	"TRAN_PREPARED_QUEUE_OFFSET", "__transactionId__", PropertyLiteLink,
}

// RealQueue returns where a message that waits elsewhere is to go. ok is false if its properties name no queue that
// can exist; topic is whatever they say even then.
func RealQueue(props []byte) (topic []byte, queueID int32, ok bool) {
	topic, _ = Property(props, PropertyRealTopic)
	text, _ := Property(props, PropertyRealQueueID)
	id, err := strconv.ParseInt(string(text), 10, 32)
	if err != nil || id < 0 || id > MaxQueueID || !ValidTopic(topic) {
		return topic, 0, false
	}
	return topic, int32(id), true
}

// AppendRealQueue appends the properties that RealQueue reads.
func AppendRealQueue(props, topic []byte, queueID int32) []byte {
	props = AppendProperty(props, PropertyRealTopic, topic)
	return AppendProperty(props, PropertyRealQueueID, strconv.Itoa(int(queueID)))
}

// WithCheckTimes returns a copy of props in which TRANSACTION_CHECK_TIMES is set, unless there is no room for it.
func WithCheckTimes(props []byte, times int) []byte {
	out := AppendPropertiesWithout(nil, props, PropertyCheckTimes)
	out = AppendProperty(out, PropertyCheckTimes, strconv.Itoa(times))
	if len(out) > MaxPropertiesLen {
		return bytes.Clone(props)
	}
	return out
}

// AppendPropertiesWithout appends to dst the well-formed pairs of props but those of the given
// names, in order, separators only between. An empty dst or one that ends with a separator
// gets none before the first pair.
func AppendPropertiesWithout(dst, props []byte, names ...string) []byte {
	for len(props) > 0 {
		name, value, rest, ok := nextProperty(props)
		if ok && !isOneOf(name, names) {
			dst = AppendProperty(dst, name, value)
		}
		props = rest
	}
	return dst
}

func isOneOf(name []byte, names []string) bool {
	for _, n := range names {
		if string(name) == n {
			return true
		}
	}
	return false
}

// PatchStoreTimestamps sets field 11 of contiguous records that passed Check.
func PatchStoreTimestamps(records []byte, millis int64) {
	for len(records) > 0 {
		PatchStoreTimestamp(records, millis)
		records = records[View(records).Size():]
	}
}

// WithStoreHost returns a record that names another store host, in two pieces: a new head and the
// rest as a view. ok is false for a host of the other IP version, which the record has no place
// for.
func WithStoreHost(v View, to netip.AddrPort) (head, rest []byte, ok bool) {
	end := v.fixedTailAt()
	at := end - hostSize(v.StoreHost())
	if hostSize(to) != end-at {
		return nil, nil, false
	}
	head = bytes.Clone(v[:end])
	putHost(head[at:], to)
	return head, v[end:], true
}
