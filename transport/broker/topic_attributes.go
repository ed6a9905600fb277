package broker

import (
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/metadata"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// Attributes are what 5.x keeps with a topic beside its queues, as message.type=FIFO. This broker
// treats all messages alike: it keeps the attributes for tools and clients that read them. They are
// in the KV table, which nodes of all versions have, as "message.type=FIFO,queue.type=SimpleCQ".

// topicAttribute is one that a topic may have (RocketMQ TopicAttributes).
type topicAttribute struct {
	values     []string
	changeable bool
}

var topicAttributes = map[string]topicAttribute{
	"message.type":   {[]string{"UNSPECIFIED", "NORMAL", "FIFO", "DELAY", "TRANSACTION"}, true},
	"queue.type":     {[]string{"SimpleCQ"}, false},
	"cleanup.policy": {[]string{"DELETE"}, false},
}

// parseAttributes reads the text of the KV table.
func parseAttributes(text string) map[string]string {
	if text == "" {
		return nil
	}
	out := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}

// splitAttributes reads the field of UPDATE_AND_CREATE_TOPIC: "+message.type=FIFO,-queue.type".
func splitAttributes(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		if pair = strings.TrimSpace(pair); pair != "" {
			name, value, _ := strings.Cut(pair, "=")
			out[name] = value
		}
	}
	return out
}

// alterAttributes applies changes, whose names begin with + or -, to those of a topic (RocketMQ
// AttributeUtil). Attributes that are not named stay; a new topic has none.
func (b *Broker) alterAttributes(topic string, changes map[string]string) (c kvChange, f *answer.Refusal) {
	c.namespace, c.key = metadata.AttributesNamespace, topic
	c.was, _ = b.svc.Tables.KV(metadata.AttributesNamespace, topic)
	_, exists := b.svc.Tables.Topic(topic)
	have := map[string]string{}
	if exists {
		maps.Copy(have, parseAttributes(c.was))
	}
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		name, add := strings.CutPrefix(signed, "+")
		if !add {
			var remove bool
			if name, remove = strings.CutPrefix(signed, "-"); !remove {
				return c, answer.Refuse(remoting.ResponseSystemError, "wrong format key: %s: it begins with + or -",
					signed)
			}
		}
		value := changes[signed]
		attribute, known := topicAttributes[name]
		old, had := have[name]
		switch {
		case !known:
			return c, answer.Refuse(remoting.ResponseSystemError, "unsupported key: %s", name)
		case !add && !had:
			return c, answer.Refuse(remoting.ResponseSystemError, "attempt to delete a nonexistent key: %s", name)
		case add && !slices.Contains(attribute.values, value):
			return c, answer.Refuse(remoting.ResponseSystemError, "attribute %s is %q, allowed are %s", name, value,
				strings.Join(attribute.values, ", "))
		case exists && !attribute.changeable && (!add || old != value):
			return c, answer.Refuse(remoting.ResponseSystemError,
				"attempt to update an unchangeable attribute. key: %s", name)
		case add:
			have[name] = value
		default:
			delete(have, name)
		}
	}
	pairs := make([]string, 0, len(have))
	for _, name := range slices.Sorted(maps.Keys(have)) {
		pairs = append(pairs, name+"="+have[name])
	}
	c.becomes = strings.Join(pairs, ",")
	return c, nil
}
