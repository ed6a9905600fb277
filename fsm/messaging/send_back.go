package messaging

import (
	"errors"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// Retries stores the messages that pulling consumers send back, and counts the retries that wait.
type Retries struct {
	s       *Service
	waiting waitingRetries
	foreign foreignRetries
	tiered  tieredRetries
}

// SendBack names a message that a consumer could not process.
type SendBack struct {
	Group     string
	PhyOffset int64
	// DelayLevel is the delay before the retry. With 0 it grows with each retry. A negative one makes a dead letter.
	DelayLevel int32
	RetryLimit RetryLimit
	UnitMode   bool
	May        Permission
}

// SendBack stores a copy of a message, which waits for its group's retry topic or is a dead letter. It calls done once,
// perhaps before it returns. A group without retry queues gets no copy.
func (rs *Retries) SendBack(req SendBack, done func(error)) {
	g, err := rs.s.Group([]byte(req.Group))
	if err != nil || g.RetryQueueNums <= 0 {
		if err == nil {
			rs.s.Counts.Failed(req.Group, 1)
		}
		done(err)
		return
	}
	topic, queueID, err := rs.s.retryQueue(g, req.UnitMode)
	if err == nil {
		err = rs.s.ReadMessage(req.PhyOffset, func(v record.View, m *record.Message) error {
			if err := req.May.check(v); err != nil {
				return err
			}
			forgetEarlierJourney(m, req.Group)
			m.Properties = rs.s.tables.WithAge(m.Properties, v, true)
			origin := string(m.Topic)
			if first, ok := record.Property(m.Properties, record.PropertyRetryTopic); ok {
				origin = string(first)
			}
			if m.ReconsumeTimes < req.RetryLimit.ofSendBack(g) && req.DelayLevel >= 0 {
				rs.toRetry(m, topic, queueID, req.DelayLevel)
			} else if err := rs.ToDeadLetter(m, req.Group); err != nil {
				return err
			}
			return rs.storeCopy(m, len(topic), origin, req.Group, done)
		})
	}
	if errors.Is(err, queues.ErrExpired) { // It was counted as lost.
		done(nil)
	} else if err != nil {
		done(err)
	}
}

// forgetEarlierJourney removes what a message says about the retries of another group. A consumer that sends a received
// message on to another topic sends its properties too, and its retries there must name that topic.
func forgetEarlierJourney(m *record.Message, group string) {
	place := m.Topic
	if waitsFor, ok := record.Property(m.Properties, record.PropertyRealTopic); ok && record.SendForbidden(place) {
		place = waitsFor
	}
	topic, ofPop := record.PopOrigin(group, string(place))
	switch {
	case ofPop: // RocketMQ's copies name no topic
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.PropertyRetryTopic)
		m.Properties = record.AppendProperty(m.Properties, record.PropertyRetryTopic, topic)
	case !record.OfGroup(place):
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.PropertyRetryTopic,
			record.PropertyDLQOriginTopic, record.PropertyDLQOriginMessageID, record.PropertyFirstTopic)
		if record.SendForbidden(m.Topic) {
			m.Properties = record.AppendProperty(m.Properties, record.PropertyRetryTopic, topic)
		}
	}
}

// storeCopy stores and counts the copy of a message of the topic origin. It calls done unless it returns an error.
func (rs *Retries) storeCopy(m *record.Message, retryTopic int, origin, group string, done func(error)) error {
	waits, queueID, size := string(m.Topic) == record.ScheduleTopic, m.QueueID, int64(m.Size())
	if waits && !rs.s.Fits(m, retryTopic) {
		return rs.s.tooLarge()
	}
	rs.s.StoreMessage(m, func(_ command.Result, err error) {
		if err == nil {
			rs.s.Counts.SentBack(origin, group, 1)
		}
		if err == nil && waits {
			rs.s.Counts.PutTopic(rs.s.Counts.Topic(scheduleTopic, rs.s.MaxDelayLevel()), queueID, 1, size)
		}
		done(err)
	})
	return nil
}

// renewedProperties are those that a retry does not inherit. The time of the first pop marks the retries of POP.
var renewedProperties = []string{record.PropertyWait, record.PropertyDelay, record.PropertyRealTopic,
	record.PropertyRealQueueID, record.PropertyFirstPopTime, record.PropertyExcused}

// toRetry turns a stored message into the copy that waits for its next delivery. If an earlier release left no room for
// the retry topic's name among its properties, the copy goes to that topic at once.
func (rs *Retries) toRetry(m *record.Message, topic []byte, queueID, level int32) {
	last := rs.s.MaxDelayLevel()
	if level == 0 {
		level = 3 + min(max(m.ReconsumeTimes, 0), last) // a producer may have sent any number
	}
	level = min(level, last)
	target := record.AppendRealQueue(nil, topic, queueID)
	kept := record.AppendPropertiesWithout(nil, m.Properties, renewedProperties...)
	if room := record.MaxPropertiesLen - 1 - len(target); len(kept) <= room {
		rs.toCopy(m, kept, level, room)
		m.Topic, m.QueueID, m.Properties = scheduleTopic, level-1, record.JoinProperties(nil, m.Properties, target)
		return
	}
	rs.toCopy(m, kept, 0, record.MaxPropertiesLen)
	m.Topic, m.QueueID = topic, queueID
}

// ToDeadLetter turns a stored message into a group's dead letter, and creates the topic for it if needed. REAL_TOPIC
// and REAL_QID of its last retry stay among its properties.
func (rs *Retries) ToDeadLetter(m *record.Message, group string) error {
	t, err := rs.s.GroupTopic(NewTopic(record.DLQPrefix+group, 1))
	if err != nil {
		return err
	}
	kept := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyWait, record.PropertyDelay)
	rs.toCopy(m, kept, 0, record.MaxPropertiesLen)
	m.Topic, m.QueueID = []byte(t.TopicName), 0
	return nil
}

// toCopy counts one more attempt, and adds to props where the message was first and its delay level. It leaves out the
// properties that would exceed limit, the least important first: earlier releases did not reserve room for them.
func (rs *Retries) toCopy(m *record.Message, props []byte, level int32, limit int) {
	add := func(name string, value []byte) {
		if _, ok := record.Property(props, name); !ok && len(props)+len(name)+len(value)+2 <= limit {
			props = record.AppendProperty(props, name, value)
		}
	}
	add(record.PropertyRetryTopic, m.Topic)
	add(record.PropertyOriginMessageID, record.AppendMessageID(nil, m.StoreHost, m.PhyOffset))
	add(record.PropertyDelay, strconv.AppendInt(nil, int64(level), 10))
	add(record.PropertyWait, []byte("false"))
	m.Properties, m.StoreHost, m.PreparedTransactionOffset = props, rs.s.StoreHost, 0
	m.ReconsumeTimes++
}
