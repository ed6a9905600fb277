package metadata

import (
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

func (t *catalog) Commands() command.Handlers {
	return command.Handlers{
		command.KindSettings:   command.JSON(t.PutSettings),
		command.KindNodePut:    command.JSON(func(n command.NodePut) error { _, err := t.PutNode(n); return err }),
		command.KindNodeDelete: command.JSON(t.DeleteNode),
		command.KindTopicPut:   command.JSON(t.PutTopic),
		command.KindGroupPut:   command.JSON(t.PutGroup),

		command.KindBroadcasterAdd: command.JSON(t.addBroadcaster),
	}
}

// PutSettings stores the settings once and creates the built-in topics and groups
// (RocketMQ's TopicConfigManager and SubscriptionGroupManager). The same settings again are accepted.
func (t *catalog) PutSettings(s command.Settings) error {
	if err := checkSettings(s); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hasSettings {
		if t.settings == s {
			return nil
		}
		return fmt.Errorf("%w: have %+v, got %+v", ErrSettingsFixed, t.settings, s)
	}
	t.settings, t.hasSettings = s, true
	for _, c := range systemTopics(s) {
		t.topics[c.TopicName] = c
	}
	for _, g := range record.BuiltinGroups {
		t.groups[g] = command.DefaultGroup(g)
	}
	return nil
}

// checkSettings rejects delay levels that Settings.DelayLevels could not parse.
func checkSettings(s command.Settings) error {
	if s.MessageDelayLevel == "" {
		return nil
	}
	_, err := record.ParseDelayLevels(s.MessageDelayLevel)
	return err
}

// RaiseLevel raises the cluster's feature level. The same level again is accepted. The caller must
// check that this raftmq can apply it.
func (t *catalog) RaiseLevel(r command.Raise) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if have := t.Level(); r.Level < have {
		return fmt.Errorf("%w: it is %d, asked for was %d", ErrLevelLower, have, r.Level)
	}
	t.keepStandbyNamesLocked(r.Level)
	t.level.Store(int64(r.Level))
	return nil
}

// Rename gives the cluster another id. No entry does that: it is for the snapshots of a stopped node.
func (t *catalog) Rename(clusterID string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.hasSettings {
		return ErrNoSettings
	}
	t.settings.BrokerGroupID = clusterID
	return nil
}

func (t *catalog) detach(clusterID string) error {
	t.mu.Lock()
	t.nodes, t.nextNumber = map[string]Node{}, 1
	t.mu.Unlock()
	return t.Rename(clusterID)
}

// PutNode stores a node's addresses; a new node gets the next number.
func (t *catalog) PutNode(n command.NodePut) (Node, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	have, ok := t.nodes[n.ID]
	if !ok {
		have.Number = t.nextNumber
		t.nextNumber++
	}
	have.NodePut = n
	t.nodes[n.ID] = have
	return have, nil
}

// DeleteNode forgets a node. Its number is not used again.
func (t *catalog) DeleteNode(n command.NodeDelete) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.nodes, n.ID)
	return nil
}

// PutTopic creates or changes a topic.
func (t *catalog) PutTopic(p command.TopicPut) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.hasSettings { // the system topics would be wrong
		return ErrNoSettings
	}
	if _, ok := t.topics[p.Topic.TopicName]; ok && p.OnlyIfAbsent {
		return nil
	}
	t.topics[p.Topic.TopicName] = p.Topic
	delete(t.idle, p.Topic.TopicName)
	t.topicVersion = DataVersion{t.topicVersion.Counter + 1, p.Millis}
	return nil
}

func (t *catalog) deleteTopic(d command.TopicDelete, next map[int32]int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.topics[d.Topic]; !ok {
		return fmt.Errorf("%w: %s", ErrNoTopic, d.Topic)
	}
	delete(t.topics, d.Topic)
	t.topicVersion = DataVersion{t.topicVersion.Counter + 1, d.Millis}
	for q, n := range next {
		if n == 0 {
			continue
		}
		if t.floors[d.Topic] == nil {
			t.floors[d.Topic] = map[int32]int64{}
		}
		t.floors[d.Topic][q] = n
	}
	return nil
}

// PutGroup creates or changes a subscription group.
func (t *catalog) PutGroup(p command.GroupPut) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.groups[p.Group.GroupName]; ok && p.OnlyIfAbsent {
		return nil
	}
	t.groups[p.Group.GroupName] = p.Group
	t.groupVersion = DataVersion{t.groupVersion.Counter + 1, p.Millis}
	return nil
}

func (t *catalog) deleteGroup(d command.GroupDelete) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.groups[d.Group]; !ok {
		return fmt.Errorf("%w: %s", ErrNoGroup, d.Group)
	}
	delete(t.groups, d.Group)
	t.groupVersion = DataVersion{t.groupVersion.Counter + 1, d.Millis}
	return nil
}

// Permission bits.
const (
	PermInherit = 1
	PermWrite   = 2
	PermRead    = 4
)

func systemTopics(s command.Settings) []command.TopicConfig {
	mk := func(name string, queues, perm int32) command.TopicConfig {
		return command.TopicConfig{
			TopicName:       name,
			ReadQueueNums:   queues,
			WriteQueueNums:  queues,
			Perm:            perm,
			TopicFilterType: "SINGLE_TAG",
		}
	}
	const rw = PermRead | PermWrite
	out := []command.TopicConfig{
		mk(record.SelfTestTopic, 1, rw), mk(record.BenchmarkTopic, 1024, rw), mk(s.ClusterName, 16, rw|PermInherit),
		mk(s.BrokerName, 1, rw|PermInherit),
		mk(record.OffsetMoved, 1, rw), mk(record.ScheduleTopic, 18, rw), mk(s.ClusterName+record.ReplySuffix, 1, rw),
	}
	if s.AutoCreateTopic {
		out = append(out, mk(record.AutoCreateTopic, int32(s.DefaultTopicQueues), rw|PermInherit))
	}
	return out
}

// IsSystemTopic reports whether a topic is one that only the broker makes (it cannot be created or
// deleted by clients).
func (t *catalog) IsSystemTopic(name string) bool {
	s, _ := t.Settings()
	return s.IsSystemTopic(name)
}
