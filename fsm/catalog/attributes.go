package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/phrase"
	"raftmq/fsm/settings"
)

// otherAttributes are the attributes that a topic may have beside its settings (RocketMQ TopicAttributes).
var otherAttributes = map[string]struct {
	values     []string
	changeable bool
	level      command.Level
}{
	"queue.type":     {values: []string{"SimpleCQ"}},
	"cleanup.policy": {values: []string{"DELETE"}},

	command.KeepQueuesAttribute: {values: []string{"true", "false"}, changeable: true, level: command.LevelOutages},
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

// alterAttribute applies a change, whose name begins with + or -, to the attributes of a topic (RocketMQ
// AttributeUtil).
func (c Catalog) alterAttribute(t *metadata.Topic, signed, value string, exists bool) error {
	add := strings.HasPrefix(signed, "+")
	if !add && !strings.HasPrefix(signed, "-") {
		return fmt.Errorf("wrong format key: %s: it begins with + or -", signed)
	}
	name := signed[1:]
	setting := settings.OfTopics.ByAttribute(name)
	other, isOther := otherAttributes[name]
	old, had := t.Attributes()[name]
	switch {
	case setting == nil && !isOther:
		return fmt.Errorf("unsupported key: %s", name)
	case !add && !had && (isOther || setting.Key == settings.MessageType):
		return fmt.Errorf("attempt to delete a nonexistent key: %s", name)
	case setting != nil: // Its row has the rules.
	case add && !slices.Contains(other.values, value):
		return fmt.Errorf("attribute %s is %q, allowed are %s%s", name, value, strings.Join(other.values, ", "),
			settings.Alternative(name, value))
	case c.Tables.Level() < other.level:
		return settings.LevelError("attribute "+name, other.level)
	case exists && !other.changeable && (!add || old != value):
		return fmt.Errorf("attempt to update an unchangeable attribute. key: %s", name)
	}
	if add {
		return t.SetAttribute(name, value)
	}
	t.DeleteAttribute(name)
	return nil
}

// namingAttribute adds the attribute to the refusal of a setting that the request has given as an attribute.
func namingAttribute[T any](table settings.Table[T], changes map[string]string, err error) error {
	s := table.ByKey(settings.KeyOf(err))
	if s == nil {
		return err
	}
	for _, name := range []string{"+" + s.Attribute, s.Attribute} {
		if value, given := changes[name]; given {
			return fmt.Errorf(phrase.AttributeIs+"%w", s.Attribute, value, err)
		}
	}
	return err
}

// alterGroupAttributes gives g the attributes that a consumer group has after some changes. A name without a sign is
// set, so that a tool can send back what it has read.
func alterGroupAttributes(g, was *settings.Group, changes map[string]string) error {
	for _, s := range settings.OfGroups {
		if s.Attribute != "" {
			s.Clear(g)
		}
	}
	settings.OfGroups.ReadAttributes(g, settings.OfGroups.Attributes(was, nil))
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		name, remove := strings.CutPrefix(strings.TrimPrefix(signed, "+"), "-")
		s := settings.OfGroups.ByAttribute(name)
		switch {
		case s == nil:
			return fmt.Errorf("unsupported key: %.80s", signed)
		case remove:
			s.Clear(g)
		default:
			if err := s.SetAttribute(g, changes[signed]); err != nil {
				return &settings.Error{Key: s.Key, Err: err}
			}
		}
	}
	return nil
}

// needLevel refuses what not every node that may lead would understand.
func (c Catalog) needLevel(what string, level command.Level) error {
	if c.Tables.Level() >= level {
		return nil
	}
	return settings.LevelError(what, level)
}
