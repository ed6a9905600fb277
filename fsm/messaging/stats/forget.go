package stats

import (
	"maps"
	"strings"
)

// Names tells which topics and consumer groups exist.
type Names interface {
	HasTopic(name string) bool
	HasGroup(name string) bool
}

// subjectOf returns the topic and the consumer group in the key of an item. Each is "" if the key does not have it.
func subjectOf(name, key string) (topic, group string) {
	first, rest, _ := strings.Cut(key, "@")
	second, third, _ := strings.Cut(rest, "@")
	switch name {
	case TopicPutNums, TopicPutSize, TopicDuplicates, TopicInDoubt, QueuePutNums, QueuePutSize:
		return first, ""
	case GroupFailNums:
		return "", key
	case GroupGetNums, GroupGetSize, GroupColdNums, GroupColdSize, SendBackNums:
		return first, rest
	case QueueGetNums, QueueGetSize:
		return first, third
	case GroupGetLatency, GroupFallSize, GroupFallTime:
		return second, third
	}
	return "", ""
}

// ForgetDeleted drops the counters of topics and consumer groups that do not exist. One goroutine calls it. Sends and
// pulls do not wait while it searches.
func (c *Counts) ForgetDeleted(names Names) {
	c.Items.mu.RLock()
	lists := maps.Clone(c.Items.named)
	c.Items.mu.RUnlock()
	topics, groups, items := map[string]bool{}, map[string]bool{}, map[string][]NamedItem{}
	for name, list := range lists {
		for _, item := range list {
			topic, group := subjectOf(name, item.Key)
			switch {
			case topic != "" && !names.HasTopic(topic):
				topics[topic] = true
			case group != "" && !names.HasGroup(group):
				groups[group] = true
			default:
				continue
			}
			items[name] = append(items[name], item)
		}
	}
	if len(items) == 0 {
		return
	}
	// Topic and Pull hold this lock while they collect items, so they never keep an item that was removed.
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.topics, func(topic string, _ *TopicCounts) bool { return topics[topic] })
	maps.DeleteFunc(c.pulls, func(k pullKey, _ *PullCounts) bool { return topics[k.topic] || groups[k.group] })
	for name, list := range items {
		c.Items.remove(name, list)
	}
}

// remove removes some items of a name, which are in the order of Named. Lists that Named has returned do not change.
func (s *Items) remove(name string, items []NamedItem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := make([]NamedItem, 0, len(s.named[name])-len(items))
	for _, item := range s.named[name] {
		if len(items) > 0 && item.Item == items[0].Item {
			delete(s.byName[name], item.Key)
			items = items[1:]
		} else {
			kept = append(kept, item)
		}
	}
	s.named[name] = kept
}
