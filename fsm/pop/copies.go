package pop

import (
	"bytes"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// The name of a retry topic does not say whose messages it holds: group a in topic b_c shares %RETRY%a_b_c with group
// a_b in topic c, and with a group a_b_c that pulls. The properties of each copy decide.

// IsRetryOfAnother reports whether a record in the retry topic of a group that pulls is one that POP has stored there
// for another group. RocketMQ's copies name no topic.
func IsRetryOfAnother(props []byte, retryTopic string) bool {
	origin, _ := record.Property(props, record.PropertyRetryTopic)
	return record.IsPopRetry(props, retryTopic) &&
		(len(origin) == 0 || strings.HasSuffix(retryTopic, "_"+string(origin)))
}

// IsRetryOf reports whether a record in the retry topic of POP of some group in a topic is one of that group.
func IsRetryOf(topic, retryTopic string, props []byte) bool {
	origin, _ := record.Property(props, record.PropertyRetryTopic)
	rest, ends := bytes.CutSuffix([]byte(retryTopic), origin)
	return record.IsPopRetry(props, retryTopic) &&
		!(ends && string(origin) != topic && bytes.HasSuffix(rest, []byte("_")))
}

// RetryTopic is where a receive gets a subscription's retries, or empty if its messages stay in their queues.
func (e *Engine) RetryTopic(s inflight.Subscription) string {
	if name := record.PopRetryTopic(s.Group, s.Topic); e.takesCopies(name) {
		return name
	}
	return ""
}

// takesCopies is false for a retry topic whose name is too long. Below LevelAccounted it is false too for that of
// another group, whose deletion would take the retries with it.
func (e *Engine) takesCopies(retryTopic string) bool {
	if e.cfg.Tables.Level() < command.LevelAccounted {
		if _, taken := e.cfg.Tables.Group(retryTopic[len(record.RetryPrefix):]); taken {
			return false
		}
	}
	return record.ValidTopic(retryTopic)
}

// copying describes the copy of a message.
type copying struct {
	of inflight.Subscription
	// to is one of the group's retry topics, or its dead letter topic.
	to      string
	past    past
	popTime int64
}

// toCopy turns a message into its copy. It returns false if no copy can be stored that its consumers would accept.
func (e *Engine) toCopy(m *record.Message, c copying) bool {
	forPop := c.to == record.PopRetryTopic(c.of.Group, c.of.Topic)
	m.Properties, m.ReconsumeTimes = copyProperties(m, c), c.past.failures()
	switch {
	case forPop && c.past.excused > 0:
		m.Properties = record.AppendProperty(m.Properties, record.PropertyExcused, strconv.Itoa(int(c.past.excused)))
		m.ReconsumeTimes = c.past.deliveries
	case c.to == record.RetryPrefix+c.of.Group:
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.PropertyFirstPopTime)
	}
	m.Topic, m.QueueID, m.StoreHost, m.PreparedTransactionOffset = []byte(c.to), 0, e.cfg.StoreHost, 0
	return record.ValidTopic(c.to) && (!forPop || record.IsPopRetry(m.Properties, c.to)) &&
		len(m.Properties) <= record.MaxPropertiesLen && int64(m.Size()+record.BlankMinSize) <= e.cfg.Store.SegmentSize()
}

// copyProperties returns the properties of a message's copy. They say where it came from, whatever its producer has
// sent.
func copyProperties(m *record.Message, c copying) []byte {
	props := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyRetryTopic, record.PropertyDLQOriginTopic,
		record.PropertyDLQOriginMessageID, record.PropertyFirstTopic, record.PropertyHandle, record.PropertyExcused,
		record.PropertyLiteLink)
	props = record.AppendProperty(props, record.PropertyRetryTopic, c.of.Topic)
	if first := firstTopic(m.Properties); record.OfGroup(c.of.Topic) && len(first) > 0 {
		props = record.AppendProperty(props, record.PropertyFirstTopic, first) // without room for it there is no copy
	}
	add := func(name string, value []byte) {
		_, has := record.Property(props, name)
		if !has && len(props)+len(name)+len(value)+2 <= record.MaxPropertiesLen {
			props = record.AppendProperty(props, name, value)
		}
	}
	add(record.PropertyOriginMessageID, record.AppendMessageID(nil, m.StoreHost, m.PhyOffset))
	add(record.PropertyFirstPopTime, strconv.AppendInt(nil, c.popTime, 10))
	if strings.HasPrefix(c.to, record.DLQPrefix) {
		id, ok := record.Property(props, record.PropertyUniqKey)
		if !ok {
			id, _ = record.Property(props, record.PropertyOriginMessageID)
		}
		add(record.PropertyDLQOriginTopic, []byte(c.of.Topic))
		add(record.PropertyDLQOriginMessageID, id)
	}
	return props
}

// firstTopic returns the topic that a retry or a dead letter, or a copy of one, was sent to at first.
func firstTopic(props []byte) []byte {
	first, _ := record.Property(props, record.PropertyRetryTopic)
	if kept, ok := record.Property(props, record.PropertyFirstTopic); ok && record.OfGroup(first) {
		return kept
	}
	return first
}
