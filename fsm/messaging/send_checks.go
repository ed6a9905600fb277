package messaging

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/raftnode"
)

// The checks of a send have the order of RocketMQ's SendMessageProcessor 4.9.4, so that a request with two faults gets
// the same answer.

// Region is the region of every broker. A consumer decides by it and by the trace switch whether it traces a message.
const (
	Region              = "DefaultRegion"
	PropertyRegion      = "MSG_REGION"
	PropertyTraceSwitch = "TRACE_ON"
)

// PropertyReplyTo names the client that waits for the reply to a message.
const PropertyReplyTo = "REPLY_TO_CLIENT"

const (
	// batchGrowth bounds how many times larger a batch may become when it is stored. Each entry gets a record's header
	// and the request's properties.
	batchGrowth = 4
	// batchRoom is how many bytes a command needs beside its records.
	batchRoom = 64 << 10
	// retryRoom is how many bytes a message's properties may grow until it is a dead letter: by the cluster's name, its
	// first topic and id, the retry topic for which it waits, and what a consumer adds that sends it there itself.
	retryRoom = 768
)

// sendProperties are the properties that decide how a message is stored.
type sendProperties struct {
	delay     []byte
	level     int32 // the value of DELAY, also if it is above the last level
	badDelay  bool
	wait      bool
	half      bool
	group     []byte // the producer's
	replyTo   []byte
	unique    []byte
	priority  []byte
	liteTopic []byte
	light     bool // the message is also meant for light message queues
	timer     bool // a property asks for a time
	delivered bool // a property is from the delivery of a received message
	stored    bool // a property says that the message has waited for a commit or a time, or is a retry
}

func readSendProperties(props []byte) sendProperties {
	p := sendProperties{wait: true}
	record.RangeProperties(props, func(name, value []byte) bool {
		switch string(name) {
		case record.PropertyWait:
			p.wait = IsTrue(value)
		case record.PropertyTransaction:
			p.half = IsTrue(value)
		case record.PropertyProducerGroup:
			p.group = value
		case PropertyReplyTo:
			p.replyTo = value
		case record.PropertyDelay:
			p.delay = value
		case record.PropertyHandle, record.PropertyFirstPopTime, record.PropertyStoredFirst, record.PropertyLiteLink:
			p.delivered = true
		case record.PropertyLiteTopic:
			p.liteTopic = value
		case propertyMultiDispatch:
			p.light = len(value) > 0
		case record.PropertyPriority:
			p.priority = value
		case record.PropertyRealTopic, record.PropertyRetryTopic:
			p.stored = true
		case record.PropertyUniqKey:
			p.unique = value
		case record.PropertyTimerDelaySeconds, record.PropertyTimerDelayMillis, record.PropertyTimerDeliverMillis,
			record.PropertyStartDeliverTime:
			p.timer = true
		}
		return true
	})
	if p.delay != nil {
		n, err := strconv.ParseInt(string(p.delay), 10, 32)
		p.badDelay, p.level = err != nil, int32(n)
	}
	return p
}

// IsTrue follows Java's Boolean.parseBoolean.
func IsTrue(value []byte) bool { return len(value) == 4 && strings.EqualFold(string(value), "true") }

// Sender returns how the sender of a message can be called: the address to which a reply goes, and the producer group
// that can be asked about its transaction. Each is empty if the message needs none. A retry is not a request, although
// it has the properties of one.
func Sender(topic, properties []byte) (replyTo, producerGroup []byte) {
	p := readSendProperties(properties)
	if !isRetryTopic(topic) {
		replyTo = p.replyTo
	}
	if p.half {
		producerGroup = p.group
	}
	return replyTo, producerGroup
}

// ChooseQueue is the first step of Send. It checks the topic, creates it if needed, and sets the queue and the store
// host of the message.
func (s *Service) ChooseQueue(m *Send) error {
	msg := &m.Message
	if err := CheckTopicName(msg.Topic); err != nil {
		return err
	}
	if record.SendForbidden(msg.Topic) {
		return &Error{Reason: ErrReservedTopic, Name: string(msg.Topic)}
	}
	t, err := s.topicOf(m)
	switch {
	case err != nil:
		return err
	case s.tables.RefusesSends(t.TopicName, s.Now):
		return &Error{Reason: ErrTopicNotWriteable, Name: t.TopicName}
	case msg.QueueID >= max(t.WriteQueueNums, t.ReadQueueNums):
		return &Error{Reason: ErrNoQueue, Name: t.TopicName, Number: int64(msg.QueueID), Topic: t}
	case msg.QueueID < 0 && t.WriteQueueNums <= 0:
		return failure(ErrInvalid, "topic[%s] has no write queue", t.TopicName)
	case msg.QueueID < 0:
		msg.QueueID = rand.Int32N(t.WriteQueueNums)
	}
	m.s, m.topic, m.queues, m.QueueID, msg.StoreHost = s, t.TopicName, t.WriteQueueNums, msg.QueueID, s.StoreHost
	return nil
}

// prepare checks the message and gives it its stored form.
func (m *Send) prepare() error {
	msg := &m.Message
	if m.s.TraceTopicEnable {
		// A consumer of 5.3.3 traces no message without these, which 5.x brokers store and 4.9.4's do not.
		m.traced = record.AppendPropertiesWithout(m.traced[:0], msg.Properties, PropertyRegion, PropertyTraceSwitch)
		m.traced = record.AppendProperty(m.traced, PropertyRegion, Region)
		m.traced = record.AppendProperty(m.traced, PropertyTraceSwitch, "true")
		msg.Properties = m.traced
	}
	if err := checkBody(msg.Topic, msg.Body); err != nil {
		return err
	}
	props := readSendProperties(msg.Properties)
	m.s.LightQueues.noteSend(msg.Topic, &props)
	if props.delivered {
		msg.Properties = m.withoutDelivery(msg.Properties)
	}
	if own := m.Options.ProducerGroup; props.half && props.stored && len(own) > 0 && !bytes.Equal(own, props.group) {
		// A listener sends a committed message on. Java's producer marks it as prepared, and will never end it.
		msg.Properties = record.AppendPropertiesWithout(nil, msg.Properties, record.PropertyTransaction,
			record.PropertyProducerGroup)
		msg.SysFlag, props.half = msg.SysFlag&^record.SysFlagTransaction, false
	}
	m.wait, m.UniqueKey, m.sizes = props.wait, append(m.UniqueKey[:0], props.unique...), m.sizes[:0]
	m.RecallHandle, m.overdue, m.timed, m.recalls = "", false, false, false
	m.liteTopics = m.liteTopics[:0]
	if err := m.checkLiteTopic(&props); err != nil {
		return err
	}
	if m.Options.Batch {
		return m.prepareBatch(&props)
	}
	if err := m.rank(&props); err != nil {
		return err
	}
	return m.prepareSingle(&props)
}

// withoutDelivery returns a copy of properties without those that would make a consumer lose the message. The next
// group's consumer would take a stored handle for its own. In a retry topic, the time of a first pop marks the retries
// of another group. Elsewhere the message is new, and a retry that its consumer sends must not have an earlier age.
func (m *Send) withoutDelivery(props []byte) []byte {
	time := record.PropertyStoredFirst
	if isRetryTopic(m.Message.Topic) {
		time = record.PropertyFirstPopTime
	}
	return record.AppendPropertiesWithout(nil, props, record.PropertyHandle, record.PropertyLiteLink, time)
}

func (m *Send) prepareSingle(props *sendProperties) error {
	s, msg, topic := m.s, &m.Message, m.Message.Topic
	dead, err := m.redirectDeadLetter()
	if err != nil {
		return err
	}
	if err := checkProperties(topic, len(msg.Properties)); err != nil {
		return err
	}
	due, err := m.timerDue(msg.Properties, props)
	if err != nil {
		return err
	}
	if len(props.replyTo) > 0 && !isRetryTopic(topic) && m.OnRequest != nil {
		if err := m.OnRequest(props.replyTo); err != nil {
			return forbidden(err)
		}
	}
	half := props.half && !(msg.ReconsumeTimes > 0 && props.level > 0)
	switch kind := record.TransactionType(msg.SysFlag); {
	case props.badDelay:
		return badDelay(props)
	case half:
		return m.prepareHalf(props, due > 0)
	case kind == record.SysFlagPrepared, kind == record.SysFlagRollback:
		return failure(ErrIllegalMessage, "a prepared or rollback message (sysFlag %d) cannot be sent", msg.SysFlag)
	case props.level > 0 && !dead:
		return m.prepareDelayed(props)
	case due > 0 && !dead:
		return m.prepareTimer(due)
	}
	m.props = m.withLiteLink(record.AppendStoredProperties(m.props[:0], msg.Properties, s.ClusterName))
	msg.Properties = m.props
	if len(m.props) > record.MaxPropertiesLen || len(msg.Body) > s.MaxMessageSize {
		return s.tooLarge()
	}
	m.sizes = append(m.sizes, int32(msg.Size()))
	return s.checkSize(int64(msg.Size()))
}

// prepareBatch checks all entries of a batch, so that encoding them cannot fail.
func (m *Send) prepareBatch(props *sendProperties) error {
	s, msg := m.s, &m.Message
	if len(msg.Body) > s.MaxMessageSize || record.TransactionType(msg.SysFlag) != 0 || props.level > 0 {
		return s.tooLarge() // RocketMQ has one answer for all three
	}
	if props.badDelay {
		return badDelay(props)
	}
	if _, err := m.timerDue(msg.Properties, props); err != nil {
		return err
	}
	m.props = record.AppendRequestProperties(m.props[:0], msg.Properties, s.ClusterName)
	limit := int64(min(batchGrowth*s.MaxMessageSize, raftnode.MaxCommandBytes-batchRoom))
	total := int64(0)
	for rest := msg.Body; len(rest) > 0; {
		e, more, err := record.NextBatchEntry(rest)
		if err != nil {
			return &Error{Reason: ErrInvalid, Cause: err}
		}
		rest = more
		if err := m.checkBatchEntry(&e); err != nil {
			return err
		}
		m.mergeEntry(&e)
		if err := checkProperties(msg.Topic, len(m.merged)); err != nil {
			return err
		}
		one := *msg
		one.Body, one.Properties = e.Body, m.merged
		m.sizes = append(m.sizes, int32(one.Size()))
		if total += int64(one.Size()); total > limit {
			return failure(ErrIllegalMessage, "the batch is too large: its messages have more than %d bytes together "+
				"when each is stored with its header and the request's properties; send fewer at a time", limit)
		}
	}
	return s.checkSize(total)
}

// mergeEntry sets merged to the stored properties of a batch's entry.
func (m *Send) mergeEntry(e *record.BatchEntry) {
	props := e.Properties
	// The search is much faster than reading them. Both names of POP have these letters.
	if (bytes.Contains(props, []byte("POP_")) || bytes.Contains(props, []byte(record.PropertyStoredFirst)) ||
		bytes.Contains(props, []byte(record.PropertyLiteLink))) && readSendProperties(props).delivered {
		props = m.withoutDelivery(props)
	}
	m.merged = m.withLiteLink(record.JoinProperties(m.merged[:0], props, m.props))
}

// checkBatchEntry refuses a message with a delay, because all messages of a batch are stored in one queue.
func (m *Send) checkBatchEntry(e *record.BatchEntry) error {
	if err := checkBody(m.Message.Topic, e.Body); err != nil {
		return err
	}
	props := readSendProperties(e.Properties)
	m.s.LightQueues.noteSend(m.Message.Topic, &props)
	if props.level > 0 {
		return failure(ErrIllegalMessage, "a message of a batch has a delay level, send it alone")
	}
	if err := m.checkLiteTopic(&props); err != nil {
		return err
	}
	_, err := m.timerDue(e.Properties, &props)
	return err
}

func badDelay(props *sendProperties) error {
	return failure(ErrInvalid, "property DELAY is %q, a number expected", props.delay)
}

// checkBody refuses a message without a body, as Java's producers do: Java's consumers before 5.3.2 could never get
// past it. Such a message that an earlier release has stored may still be sent to a retry topic.
func checkBody(topic, body []byte) error {
	if len(body) > 0 || isRetryTopic(topic) {
		return nil
	}
	return failure(ErrIllegalMessage, "the message has no body")
}

// checkProperties refuses properties of n bytes if they leave no room for retries. A message for a retry topic has used
// that room already.
func checkProperties(topic []byte, n int) error {
	limit := record.MaxPropertiesLen
	if !isRetryTopic(topic) {
		limit -= retryRoom
	}
	if n > limit {
		return failure(ErrPropertiesTooLarge, "the message's properties have %d bytes, allowed are %d", n, limit)
	}
	return nil
}

// checkSize refuses records that do not fit a segment, because no node could ever store them.
func (s *Service) checkSize(total int64) error {
	switch limit := s.RecordLimit(); {
	case limit == 0:
		return &Error{Reason: ErrNoSettings}
	case total+record.BlankMinSize > limit:
		return failure(ErrIllegalMessage, "the message has %d bytes when it is stored, a commit log segment %d", total,
			limit)
	}
	return nil
}

// redirectDeadLetter puts a message for a retry topic into the group's dead letter topic if it was consumed too often.
func (m *Send) redirectDeadLetter() (dead bool, err error) {
	msg := &m.Message
	if !isRetryTopic(msg.Topic) {
		return false, nil
	}
	g, err := m.s.Group(msg.Topic[len(record.RetryPrefix):])
	if err != nil || msg.ReconsumeTimes < m.Options.RetryLimit.within(g) {
		return false, err
	}
	t, err := m.s.EnsureTopic(NewTopic(record.DLQPrefix+g.GroupName, 1))
	msg.Topic, msg.QueueID = []byte(t.TopicName), 0
	return true, err
}
