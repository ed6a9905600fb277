package metadata

import (
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
)

// Topic is a topic with all its settings.
type Topic struct {
	// Topic's Order says whether the topic has OrderedQueues.
	settings.Topic
	// OrderedQueues is the list that producers of an ordered topic get, as in "broker-a:4".
	OrderedQueues string
	Closing       Closing
	// Closes is as in command.Share.
	Closes []string
	// Moved says that raftmq topic move has made this share a part of RocketMQ's topic of the same name.
	Moved bool

	// stored has the attributes as they were spelled, with those that are no settings. Copies of a Topic share the map,
	// so it is replaced and never changed.
	stored map[string]string
}

// Attributes returns the topic's attributes as they are stored, and as RocketMQ's tools read them.
func (t Topic) Attributes() map[string]string {
	return settings.OfTopics.Attributes(&t.Topic, t.stored)
}

// SetAttribute stores an attribute with its spelling. If it stands for a setting, it also changes that setting's field.
func (t *Topic) SetAttribute(name, value string) error {
	if s := settings.OfTopics.ByAttribute(name); s != nil {
		if err := s.SetAttribute(&t.Topic, value); err != nil {
			return &settings.Error{Key: s.Key, Err: err}
		}
		if s.IsZero(&t.Topic) {
			t.DeleteAttribute(name)
			return nil
		}
		if s.Key == settings.Retention || s.Key == settings.KeepUnread {
			value = s.GetAttribute(&t.Topic) // RocketMQ reads only hours, and Apply reads only "true".
		}
	}
	stored := map[string]string{}
	maps.Copy(stored, t.stored)
	stored[name] = value
	t.stored = stored
	return nil
}

// DeleteAttribute removes an attribute. If it stands for a setting, that setting gets its default.
func (t *Topic) DeleteAttribute(name string) {
	if s := settings.OfTopics.ByAttribute(name); s != nil {
		s.Clear(&t.Topic)
	}
	t.stored = maps.Clone(t.stored)
	delete(t.stored, name)
}

// DescribeTopic returns a topic with all its settings. One that does not exist may have OrderedQueues already.
func (t *Tables) DescribeTopic(name string) (topic Topic, exists bool) {
	topic.TopicConfig, exists = t.Topic(name)
	topic.OrderedQueues, topic.Order = t.OrderedQueues(name)
	if exists {
		text, _ := t.own.get(AttributesNamespace, name)
		topic.stored = ParseAttributes(text)
		settings.OfTopics.ReadAttributes(&topic.Topic, topic.stored)
		topic.Standby, _ = t.own.get(StandbyNamespace, name)
		topic.Closing = t.closing(name)
		topic.Closes = t.closes(name)
		topic.Moved = t.IsMoved(name)
	}
	return topic, exists
}

// OrderedQueues returns a topic's Topic.OrderedQueues, and whether it is ordered.
func (t *Cluster) OrderedQueues(topic string) (string, bool) {
	return t.shared.get(OrderNamespace, topic)
}

// TopicChanges returns the changes that store a topic. The topic itself is the last, so that no reader finds it without
// its settings.
func (t *Tables) TopicChanges(topic Topic, millis int64) []command.Change {
	name, config := topic.TopicName, topic.TopicConfig
	config.Order = false // as in RocketMQ, only the list says so
	moved := ""
	if topic.Moved {
		moved = "true"
	}
	return slices.Concat(
		t.own.change(AttributesNamespace, name, formatAttributes(topic.Attributes())),
		t.own.change(StandbyNamespace, name, topic.Standby),
		t.own.change(SharesNamespace, name, topic.Closing.text()),
		t.own.change(ClosesNamespace, name, strings.Join(topic.Closes, ",")),
		t.own.change(MovedNamespace, name, moved),
		t.shared.change(OrderNamespace, name, topic.OrderedQueues),
		[]command.Change{command.TopicPut{Topic: config, Millis: millis}})
}

// ImportTopic stores a topic with its attributes at once, in tables that no running cluster uses.
func (t *catalog) ImportTopic(topic Topic, millis int64) error {
	if attributes := topic.Attributes(); len(attributes) > 0 {
		t.own.put(AttributesNamespace, topic.TopicName, formatAttributes(attributes))
	}
	return t.PutTopic(command.TopicPut{Topic: topic.TopicConfig, Millis: millis})
}

// TopicDeletion returns the changes that delete a topic with its settings. As in RocketMQ, its OrderedQueues stay.
func (t *catalog) TopicDeletion(d command.TopicDelete) []command.Change {
	return slices.Concat([]command.Change{d}, t.own.change(AttributesNamespace, d.Topic, ""),
		t.own.change(StandbyNamespace, d.Topic, ""), t.own.change(SharesNamespace, d.Topic, ""),
		t.own.change(ClosesNamespace, d.Topic, ""), t.own.change(MovedNamespace, d.Topic, ""))
}

// DeliveryQueue returns the queue for a message that has waited. That is another than the one that it was sent to if
// the topic has lost that queue meanwhile.
func (t *catalog) DeliveryQueue(topic []byte, queueID int32) int32 {
	if c, _ := t.TopicBytes(topic); c.ReadQueueNums > 0 && queueID >= c.ReadQueueNums {
		return queueID % max(min(c.ReadQueueNums, c.WriteQueueNums), 1)
	}
	return queueID
}

// ParseAttributes reads a stored text, or the changes of a request: "+message.type=FIFO,-queue.type".
func ParseAttributes(text string) (attributes map[string]string) {
	for pair := range strings.SplitSeq(text, ",") {
		if pair = strings.TrimSpace(pair); pair != "" {
			if attributes == nil {
				attributes = map[string]string{}
			}
			name, value, _ := strings.Cut(pair, "=")
			attributes[name] = value
		}
	}
	return attributes
}

func formatAttributes(attributes map[string]string) string {
	pairs := make([]string, 0, len(attributes))
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		pairs = append(pairs, name+"="+attributes[name])
	}
	return strings.Join(pairs, ",")
}

// FIFO is the message type of a topic whose messages are consumed in order.
const FIFO = settings.FIFO

// Priority is the message type of a topic whose higher queues are popped first. It needs command.LevelPriority.
const Priority = settings.Priority

// MessageType returns a topic's attribute message.type, or "" if it has none.
func (t *catalog) MessageType(topic string) string {
	return t.attribute(topic, settings.MessageTypeAttribute+"=")
}

// DedupWindow returns for how long a send to the topic is compared with earlier ones, or 0 if it is not.
func (t *catalog) DedupWindow(topic string) (window time.Duration) {
	if text := t.attribute(topic, record.DedupAttribute+"="); text != "" {
		window, _ = record.ParseDedupWindow(text) // it was checked when it was set
	}
	return window
}

func (t *catalog) attribute(topic, prefix string) string {
	attributes, _ := t.own.get(AttributesNamespace, topic)
	for pair := range strings.SplitSeq(attributes, ",") {
		if value, ok := strings.CutPrefix(pair, prefix); ok {
			return value
		}
	}
	return ""
}

// putAttribute changes the stored text of a topic's attributes at once.
func (t *catalog) putAttribute(topic, name, value string) {
	text, _ := t.own.get(AttributesNamespace, topic)
	t.own.put(AttributesNamespace, topic, formatAttributes(ParseAttributes(text+","+name+"="+value)))
}
