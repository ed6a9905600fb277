package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
	"raftmq/transport/remoting"
)

// rocketTables are RocketMQ's configuration files (its ConfigManagers').
type rocketTables struct {
	topics        map[string]metadata.Topic
	topicsChanged int64 // ms
	groups        map[string]metadata.Group
	offsets       map[string]map[int32]int64 // by topic@group
	delay         map[int]int64              // by level
	modes         []inflight.Mode

	// What has no place in the new cluster, in words.
	otherTopicTypes, batchTopics, forbidden, unused []string
	// The topics with a retention of their own, in words.
	retentions []string
}

// object is a JSON object whose members are removed as they are understood, so that the rest can be named.
type object map[string]json.RawMessage

// take decodes a member, if it is there, and removes it.
func (o object) take(name string, into any) error {
	raw, ok := o[name]
	if !ok {
		return nil
	}
	delete(o, name)
	if err := json.Unmarshal(raw, into); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// takeFields decodes the members that a struct has, and removes them.
func (o object) takeFields(into any) error {
	all, _ := json.Marshal(o) // it was read from JSON
	if err := json.Unmarshal(all, into); err != nil {
		return err
	}
	var fields object
	taken, err := json.Marshal(into)
	if err == nil {
		err = json.Unmarshal(taken, &fields)
	}
	maps.DeleteFunc(o, func(name string, _ json.RawMessage) bool { return fields[name] != nil })
	return err
}

// harmless are members that hold only bookkeeping.
var harmless = []string{"dataVersion", "groupTopicMap", "pullOffsetTable"}

// rest lists the members that are left and have a value.
func (o object) rest(owner string) (items []string) {
	for name, raw := range o {
		var value bytes.Buffer
		_ = json.Compact(&value, raw) // it was read from JSON
		if slices.Contains(harmless, name) ||
			slices.Contains([]string{"null", "{}", "[]", "false", "0", `""`}, value.String()) {
			continue
		}
		items = append(items, fmt.Sprintf("%s: %s=%.200s", owner, name, value.String()))
	}
	return items
}

// configReaders are the files of config/ that are understood.
var configReaders = map[string]func(*rocketTables, object) error{
	"topics.json":             (*rocketTables).readTopics,
	"subscriptionGroup.json":  (*rocketTables).readGroups,
	"consumerOffset.json":     func(t *rocketTables, o object) error { return o.take("offsetTable", &t.offsets) },
	"delayOffset.json":        func(t *rocketTables, o object) error { return o.take("offsetTable", &t.delay) },
	"messageRequestMode.json": (*rocketTables).readModes,
	"consumerOrderInfo.json":  (*rocketTables).readOrderInfo,
	"topicQueueMapping.json":  (*rocketTables).readStaticTopics,
}

// readConfig reads the files. RocketMQ writes the former content to .bak first, and so there may be a file that is cut.
func readConfig(src *source, r *report) (*rocketTables, error) {
	files, err := src.Config(true)
	if err != nil {
		return nil, err
	}
	t := &rocketTables{}
	for _, name := range slices.Sorted(maps.Keys(configReaders)) {
		var errs []error
		for _, f := range files {
			if f.Name != name && f.Name != name+".bak" {
				continue
			}
			var o object
			if err := parseConfig(f, &o); err != nil {
				errs = append(errs, fmt.Errorf("%s/config/%s: %w", src.Dir, f.Name, err))
				continue
			}
			if err := configReaders[name](t, o); err != nil {
				return nil, fmt.Errorf("%s/config/%s: %w", src.Dir, f.Name, err)
			}
			if t.unused, errs = append(t.unused, o.rest(f.Name)...), nil; f.Name != name {
				r.say("former-config", fmt.Sprintf("config/%s is missing or damaged. Its former content is read, from "+
					"%s.", name, f.Name))
			}
			break
		}
		if len(errs) > 0 {
			return nil, errors.Join(errs...)
		}
	}
	if t.topics == nil {
		return nil, fmt.Errorf("%s/config has no topics.json. If the broker keeps its configuration in RocksDB: %s",
			src.Dir, exportAdvice)
	}
	return t, nil
}

const exportAdvice = "Start the broker, stop its clients, run mqadmin rocksDBConfigToJson -b HOST:PORT, and stop it"

func parseConfig(f inspect.ConfigFile, o *object) error {
	if f.Err != nil {
		return f.Err
	}
	return json.Unmarshal(f.JSON, o)
}

func (t *rocketTables) readTopics(file object) error {
	var table map[string]object
	var version struct{ Timestamp int64 }
	if err := errors.Join(file.take("topicConfigTable", &table), file.take("dataVersion", &version)); err != nil {
		return err
	}
	if table == nil {
		return errors.New("it has no topicConfigTable")
	}
	t.topics, t.topicsChanged = map[string]metadata.Topic{}, version.Timestamp
	for name, o := range table {
		var c command.TopicConfig
		var attributes map[string]string
		if err := errors.Join(o.take("attributes", &attributes), o.takeFields(&c)); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		c.TopicName = name
		topic := settings.Topic{TopicConfig: c}
		t.unused = append(t.unused, o.rest("topic "+name)...)
		for key, value := range attributes {
			if takeAttribute(&topic, key, value) {
				continue
			}
			switch attribute := key + "=" + value; {
			case attribute == "queue.type=SimpleCQ", attribute == "cleanup.policy=DELETE":
			case key == "queue.type":
				t.batchTopics = append(t.batchTopics, fmt.Sprintf("topic %s has queues of type %s", name, value))
			case key == "cleanup.policy":
				t.otherTopicTypes = append(t.otherTopicTypes, fmt.Sprintf("topic %s has %s: messages that only its "+
					"compaction log holds are not imported, and the others expire", name, attribute))
			default:
				t.unused = append(t.unused, fmt.Sprintf("topic %s: %s", name, attribute))
			}
		}
		if topic.Retention > 0 {
			t.retentions = append(t.retentions, name+": "+quantity.FormatDuration(topic.Retention))
		}
		t.topics[name] = metadata.Topic{Topic: topic}
	}
	return nil
}

// takeAttribute gives a topic the setting for which an attribute stands, and reports whether that is possible.
func takeAttribute(topic *settings.Topic, name, value string) bool {
	s := settings.OfTopics.ByAttribute(name)
	if s == nil || s.Key == settings.Retention && strings.HasPrefix(topic.TopicName, record.RetryPrefix) {
		return false
	}
	return s.SetAttribute(topic, value) == nil
}

func (t *rocketTables) readGroups(file object) error {
	var table map[string]object
	var forbidden map[string]map[string]int // by group and topic
	err := errors.Join(file.take("subscriptionGroupTable", &table), file.take("forbiddenTable", &forbidden))
	if err != nil {
		return err
	}
	t.groups = map[string]metadata.Group{}
	for name, o := range table {
		g := settings.NewGroup(name)
		if err := errors.Join(o.takeFields(&g.GroupConfig), o.takeFields(&g.GroupExtensions)); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
		g.GroupName = name
		if err := t.takeGroupAttributes(o, &g); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
		t.groups[name] = metadata.Group{GroupConfig: g.GroupConfig, GroupExtensions: g.GroupExtensions}
		t.unused = append(t.unused, o.rest("group "+name)...)
	}
	for group, topics := range forbidden {
		for topic, bits := range topics {
			if bits != 0 {
				t.forbidden = append(t.forbidden, fmt.Sprintf("group %s, topic %s", group, topic))
			}
		}
	}
	return nil
}

func (t *rocketTables) takeGroupAttributes(o object, g *settings.Group) error {
	var attributes map[string]string
	if err := o.take("attributes", &attributes); err != nil {
		return err
	}
	for name, value := range attributes {
		s := settings.OfGroups.ByAttribute(name)
		if s == nil {
			t.unused = append(t.unused, fmt.Sprintf("group %s: %s=%s", g.GroupName, name, value))
			continue
		}
		if err := s.SetAttribute(g, value); err != nil {
			return fmt.Errorf("attribute %s is %.40q: %w", name, value, err)
		}
	}
	return nil
}

func (t *rocketTables) readModes(file object) error {
	var modes map[string]map[string]remoting.RequestMode // by topic and group
	err := file.take("messageRequestModeMap", &modes)
	for topic, groups := range modes {
		for group, m := range groups {
			name := inflight.Subscription{Topic: topic, Group: group}
			pops := m.Mode == remoting.ModePop
			t.modes = append(t.modes, inflight.Mode{Subscription: name, Pop: pops, Share: m.Share})
		}
	}
	return err
}

// readOrderInfo takes nothing: the consumer offset of a group that pops in order is its first unacknowledged message.
func (t *rocketTables) readOrderInfo(file object) error { return file.take("table", &object{}) }

func (t *rocketTables) readStaticTopics(file object) error {
	var table object
	err := file.take("topicQueueMappingInfoMap", &table)
	for topic := range table {
		t.otherTopicTypes = append(t.otherTopicTypes, fmt.Sprintf("topic %s is static: clients will see its physical "+
			"queues and offsets", topic))
	}
	return err
}
