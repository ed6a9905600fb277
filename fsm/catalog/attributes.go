package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// topicAttribute is one that a topic may have (RocketMQ TopicAttributes).
type topicAttribute struct {
	values     []string
	changeable bool
}

var topicAttributes = map[string]topicAttribute{
	"message.type":   {append([]string{"UNSPECIFIED"}, metadata.MessageTypes...), true},
	"queue.type":     {[]string{"SimpleCQ"}, false},
	"cleanup.policy": {[]string{"DELETE"}, false},

	command.KeepQueuesAttribute: {[]string{"true", "false"}, true},
}

// ParseAttributeChanges reads the changes of a request, as in "+message.type=FIFO,-queue.type".
func ParseAttributeChanges(text string) (map[string]string, error) {
	seen := map[string]bool{}
	for pair := range strings.SplitSeq(text, ",") {
		name, _, _ := strings.Cut(strings.TrimLeft(strings.TrimSpace(pair), "+-"), "=")
		if name != "" && seen[name] {
			return nil, fmt.Errorf("key duplication: %s", name)
		}
		seen[name] = true
	}
	return metadata.ParseAttributes(text), nil
}

// alterAttributes applies changes, whose names begin with + or -, to the attributes of a topic (RocketMQ
// AttributeUtil). Attributes that are not named stay.
func (c Catalog) alterAttributes(have, changes map[string]string, exists bool) error {
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		name, add := strings.CutPrefix(signed, "+")
		if !add {
			var remove bool
			if name, remove = strings.CutPrefix(signed, "-"); !remove {
				return fmt.Errorf("wrong format key: %s: it begins with + or -", signed)
			}
		}
		value := changes[signed]
		attribute, known := topicAttributes[name]
		old, had := have[name]
		switch {
		case name == record.DedupAttribute:
			if err := c.setDedupWindow(have, value, add); err != nil {
				return fmt.Errorf("attribute %s is %q: %w", name, value, err)
			}
		case name == record.RetentionAttribute:
			if err := c.setRetention(have, value, add); err != nil {
				return fmt.Errorf("attribute %s is %.40q: %w", name, value, err)
			}
		case !known:
			return fmt.Errorf("unsupported key: %s", name)
		case !add && !had:
			return fmt.Errorf("attempt to delete a nonexistent key: %s", name)
		case add && !slices.Contains(attribute.values, value):
			return fmt.Errorf("attribute %s is %q, allowed are %s", name, value,
				strings.Join(attribute.values, ", "))
		case add && value == metadata.Priority && c.Tables.Level() < command.LevelPriority:
			return c.needLevel("the type "+value, command.LevelPriority)
		case name == command.KeepQueuesAttribute && c.Tables.Level() < command.LevelOutages:
			return c.needLevel("attribute "+name, command.LevelOutages)
		case exists && !attribute.changeable && (!add || old != value):
			return fmt.Errorf("attempt to update an unchangeable attribute. key: %s", name)
		case add:
			have[name] = value
		default:
			delete(have, name)
		}
	}
	return nil
}

// setRetention changes for how long a topic's messages can be read. A topic may keep a time that the log's has fallen
// below since.
func (c Catalog) setRetention(attributes map[string]string, value string, add bool) error {
	retention, err := record.ParseRetention(value)
	had, _ := record.ParseRetention(attributes[record.RetentionAttribute])
	switch {
	case !add || err == nil && retention == 0:
		delete(attributes, record.RetentionAttribute)
	case err != nil:
		return err
	case c.Tables.Level() < command.LevelTopicRetention:
		return c.needLevel("a retention", command.LevelTopicRetention)
	case retention != had && c.LogRetention != nil && retention > c.LogRetention():
		return fmt.Errorf("all topics share one log, so no retention can be above file-reserved-time (%v)",
			c.LogRetention())
	default:
		attributes[record.RetentionAttribute] = record.FormatRetention(retention)
	}
	return nil
}

// setDedupWindow changes a topic's window for retried sends. Every node that may lead must know the attribute.
func (c Catalog) setDedupWindow(attributes map[string]string, value string, add bool) error {
	window, err := record.ParseDedupWindow(value)
	switch {
	case !add || err == nil && window == 0:
		delete(attributes, record.DedupAttribute)
	case err != nil:
		return err
	case c.Tables.Level() < command.LevelDedup:
		return c.needLevel("it", command.LevelDedup)
	default:
		attributes[record.DedupAttribute] = value
	}
	return nil
}

// priorityFactor returns the factor that a group has after changes of its attributes. A name without a sign is set, so
// that a tool can send back what it has read.
func (c Catalog) priorityFactor(group string, changes map[string]string) (factor *int, err error) {
	factor = c.Tables.GroupExtensions(group).PriorityFactor
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		switch name := strings.TrimPrefix(signed, "+"); {
		case name == "-"+command.PriorityFactorAttribute:
			factor = nil
		case name == command.PriorityFactorAttribute:
			if factor, err = command.ParsePriorityFactor(changes[signed]); err == nil {
				err = c.needLevel("attribute "+name, command.LevelPriority)
			}
		case strings.HasPrefix(name, "lite."):
			err = fmt.Errorf("unsupported key: %.80s: lite topics are not supported", name)
		default:
			err = fmt.Errorf("unsupported key: %.80s", signed)
		}
		if err != nil {
			return nil, err
		}
	}
	return factor, nil
}

// needLevel refuses what not every node that may lead would understand.
func (c Catalog) needLevel(what string, level command.Level) error {
	if c.Tables.Level() >= level {
		return nil
	}
	return fmt.Errorf("%s needs feature level %d: run raftmq cluster upgrade when all nodes have this version", what,
		level)
}
