package restoretool

import (
	"bytes"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// leftOut are the properties that a copy does not get. It is an ordinary message of this cluster, nobody waits for a
// reply to it, and the checksum of RocketMQ 5 covers the properties that change.
var leftOut = slices.Concat(record.JourneyProperties, []string{record.PropertyCluster, record.PropertyWait,
	record.PropertySender, messaging.PropertyReplyTo, "__CRC32#", propertyOriginal})

// message is a copy that is to be sent.
type message struct {
	record.BatchEntry
	sysFlag int32    // says how the body is compressed
	id      identity // by which it is found in the target
	timer   bool
	stored  int64 // the original's store time
}

func copyOf(m *record.Message) message {
	properties := record.AppendPropertiesWithout(nil, m.Properties, leftOut...)
	return message{
		BatchEntry: record.BatchEntry{
			Flag:       m.Flag,
			Body:       bytes.Clone(m.Body),
			Properties: record.AppendProperty(properties, propertyOriginal, markOf(m)),
		},
		sysFlag: m.SysFlag &^ (record.SysFlagTransaction | record.SysFlagBornHostIPv6 | record.SysFlagStoreHostIPv6),
		id:      ownIdentity(m),
		stored:  m.StoreTimestamp,
	}
}

// copyOfTimer is copyOf for a record of the timer queue. The copy is due at the same time.
func copyOfTimer(m *record.Message) message {
	c, due := copyOf(m), record.TimerOf(m.Properties).Millis
	c.Properties = record.AppendPropertiesWithout(nil, c.Properties, record.PropertyUniqKey)
	c.Properties = record.AppendProperty(c.Properties, record.PropertyUniqKey, timerKey(m))
	c.Properties = record.AppendProperty(c.Properties, record.PropertyTimerDeliverMillis, strconv.FormatInt(due, 10))
	c.id, c.timer = timerIdentity(due, timerKey(m), m.BodyCRC), true
	return c
}

func (m *message) size() int { return len(m.Body) + len(m.Properties) }

// queueFor returns the queue of the copy of a broker group's record. A message group goes where its producers would
// send it now. Other messages stay in their group if its share is open: a priority goes to its level, and the rest of
// one queue stays together.
func (t *target) queueFor(m *record.Message, origin string) *queue {
	orderedBy := record.PropertyShardingKey
	if _, named := record.Property(m.Properties, record.PropertyLiteTopic); named {
		orderedBy = record.PropertyLiteTopic // A lite topic is placed as a message group is.
	}
	if group, has := record.Property(m.Properties, orderedBy); has {
		return t.queues[messaging.Placement{Queues: int32(len(t.queues))}.Queue(string(group), 0)]
	}
	to := t.shares[max(0, slices.IndexFunc(t.shares, func(s share) bool { return s.queues[0].broker == origin }))]
	text, _ := record.Property(m.Properties, record.PropertyPriority)
	if priority, ok := record.ParsePriority(text); ok {
		return to.queues[record.PriorityQueue(priority, to.Queues)]
	}
	if to.MessageType == metadata.Priority {
		return to.queues[record.PriorityQueue(m.QueueID, to.Queues)]
	}
	return to.queues[m.QueueID%to.Queues]
}

// Limits of one request.
const (
	maxBatch      = 1000
	maxBatchBytes = 256 << 10
)

// firstBatch returns how many messages from the start of a list can share a request.
func firstBatch(list []message) (n int) {
	size := list[0].size()
	for n = 1; n < min(len(list), maxBatch) && !list[0].timer; n++ {
		if size += list[n].size(); size > maxBatchBytes || list[n].timer || list[n].sysFlag != list[0].sysFlag {
			break
		}
	}
	return n
}

// request returns the send of a batch, which is stored as a whole or not at all. The topic is its own default topic, so
// it is not created again if it is deleted meanwhile.
func request(broker, topic string, queue int32, batch []message) *remoting.Command {
	first := &batch[0]
	cmd, properties := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: first.Body}, first.Properties
	if len(batch) > 1 {
		cmd.Code, cmd.Body, properties = remoting.RequestSendBatchMessage, nil, nil
		for i := range batch {
			cmd.Body = record.AppendBatchEntry(cmd.Body, batch[i].BatchEntry)
		}
	}
	if !utf8.Valid(properties) {
		cmd.Serialize = remoting.SerializeRocketMQ // A header in JSON would replace the invalid bytes.
	}
	number := func(n int32) string { return strconv.Itoa(int(n)) }
	for pair := range slices.Chunk([]string{"a", "raftmq-restore", "b", topic, "c", topic, "d", "1", "e", number(queue),
		"f", number(first.sysFlag), "g", strconv.FormatInt(time.Now().UnixMilli(), 10), "h", number(first.Flag),
		"i", string(properties), "m", strconv.FormatBool(len(batch) > 1), "n", broker}, 2) {
		cmd.Set(pair[0], pair[1])
	}
	return cmd
}
