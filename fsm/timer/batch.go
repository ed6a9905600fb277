package timer

import (
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Room is how many bytes of properties a timer message may gain while it waits and when it is delivered.
const Room = 96

// batch is a command that is being built.
type batch struct {
	command.TimerAdvance
	maxBytes             int
	cancelled, discarded int
	props                []byte // scratch
}

func (b *batch) start() {
	records := b.Records[:0]
	if cap(records) > 2*batchBytes {
		records = nil
	}
	*b = batch{TimerAdvance: command.TimerAdvance{Records: records}, maxBytes: b.maxBytes, props: b.props}
}

// finished counts the messages that the batch finishes.
func (b *batch) finished() int { return b.Count + b.cancelled + b.discarded }

func (b *batch) hasRoom(v record.View) bool {
	return b.Count == 0 || b.Count < batchRecords && len(b.Records)+v.Size() <= b.maxBytes
}

// deliver adds the message that waits in v for its real queue. As in RocketMQ, it keeps all properties.
func (b *batch) deliver(v record.View, topic []byte, queueID int32, now int64) error {
	return b.add(v, topic, queueID, record.PropertyTimerDequeued, now)
}

// renew adds a copy of v for the end of the timer queue.
func (b *batch) renew(v record.View) error {
	text, _ := record.Property(v.Properties(), record.PropertyTimerRolls)
	rolls, _ := strconv.ParseInt(string(text), 10, 32)
	return b.add(v, timerTopic, record.TimerQueueID, record.PropertyTimerRolls, rolls+1)
}

// add adds v for a queue, with one property set to a number. The store time is set when the batch is proposed.
func (b *batch) add(v record.View, topic []byte, queueID int32, name string, value int64) error {
	var m record.Message
	if _, err := record.Decode(v, &m); err != nil {
		return err
	}
	b.props = record.AppendPropertiesWithout(b.props[:0], m.Properties, name)
	if _, ok := record.Property(b.props, record.PropertyTimerEnqueued); !ok {
		b.props = appendNumber(b.props, record.PropertyTimerEnqueued, m.StoreTimestamp)
	}
	b.props = appendNumber(b.props, name, value)
	if len(b.props) <= record.MaxPropertiesLen { // only an imported message can lack the room
		m.Properties = b.props
	}
	m.Topic, m.QueueID = topic, queueID
	m.QueueOffset, m.PhyOffset = 0, 0
	b.Records = record.Append(b.Records, &m)
	b.Count++
	return nil
}

func appendNumber(props []byte, name string, value int64) []byte {
	var digits [20]byte
	return record.AppendProperty(props, name, strconv.AppendInt(digits[:0], value, 10))
}
