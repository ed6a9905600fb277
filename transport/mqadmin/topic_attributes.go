package mqadmin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Attributes are what RocketMQ 5 keeps with a topic beside its queues. They are stored in the KV table as a text such
// as "message.type=FIFO,queue.type=SimpleCQ".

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

// parseAttributes reads a stored text, or the changes of a request: "+message.type=FIFO,-queue.type".
func parseAttributes(text string) (attributes map[string]string) {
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

// repeatedAttribute returns an error if the changes of a request name an attribute twice.
func repeatedAttribute(changes string) error {
	seen := map[string]bool{}
	for pair := range strings.SplitSeq(changes, ",") {
		name, _, _ := strings.Cut(strings.TrimLeft(strings.TrimSpace(pair), "+-"), "=")
		if name != "" && seen[name] {
			return fmt.Errorf("key duplication: %s", name)
		}
		seen[name] = true
	}
	return nil
}

// alterAttributes applies changes, whose names begin with + or -, to those of a topic (RocketMQ
// AttributeUtil). Attributes that are not named stay; a new topic has none.
func (a *Admin) alterAttributes(topic string, changes map[string]string) (e entry, err error) {
	e = entry{namespace: metadata.AttributesNamespace, key: topic}
	stored, _ := a.svc.Tables.KV(e.namespace, topic)
	_, exists := a.svc.Tables.Topic(topic)
	have := map[string]string{}
	if exists {
		maps.Copy(have, parseAttributes(stored))
	}
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		name, add := strings.CutPrefix(signed, "+")
		if !add {
			var remove bool
			if name, remove = strings.CutPrefix(signed, "-"); !remove {
				return e, fmt.Errorf("wrong format key: %s: it begins with + or -", signed)
			}
		}
		value := changes[signed]
		attribute, known := topicAttributes[name]
		old, had := have[name]
		switch {
		case name == record.DedupAttribute:
			if err := a.setDedupWindow(have, value, add); err != nil {
				return e, fmt.Errorf("attribute %s is %q: %w", name, value, err)
			}
		case !known:
			return e, fmt.Errorf("unsupported key: %s", name)
		case !add && !had:
			return e, fmt.Errorf("attempt to delete a nonexistent key: %s", name)
		case add && !slices.Contains(attribute.values, value):
			return e, fmt.Errorf("attribute %s is %q, allowed are %s", name, value,
				strings.Join(attribute.values, ", "))
		case exists && !attribute.changeable && (!add || old != value):
			return e, fmt.Errorf("attempt to update an unchangeable attribute. key: %s", name)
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
	e.value = strings.Join(pairs, ",")
	return e, nil
}

// setDedupWindow changes a topic's window for retried sends. Every node that may lead must know the attribute.
func (a *Admin) setDedupWindow(attributes map[string]string, value string, add bool) error {
	window, err := record.ParseDedupWindow(value)
	switch {
	case !add || err == nil && window == 0:
		delete(attributes, record.DedupAttribute)
	case err != nil:
		return err
	case a.svc.Tables.Level() < command.LevelDedup:
		return fmt.Errorf("it needs feature level %d: run raftmq cluster upgrade when all nodes have this version",
			command.LevelDedup)
	default:
		attributes[record.DedupAttribute] = value
	}
	return nil
}
