package metadata

import (
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/settings"
)

const (
	liteSection     = 20
	evictionSection = 21
)

// IsLite reports whether a topic has the type LITE.
func (t *catalog) IsLite(topic string) bool { return t.MessageType(topic) == settings.Lite }

// LiteExpiration returns after which idle time the lite topics of a parent topic end, or 0 if they never do.
func (t *Tables) LiteExpiration(topic string) time.Duration {
	described, _ := t.DescribeTopic(topic)
	if described.LiteExpiration == 0 {
		return 0
	}
	return max(described.LiteExpiration, settings.LeastLiteExpiration)
}

// LiteGroups returns the sorted consumer groups that are bound to each parent topic.
func (t *catalog) LiteGroups() map[string][]string {
	bound := map[string][]string{}
	for group := range t.own.all(GroupSettingsNamespace) {
		if parent := t.LiteParent(group); parent != "" {
			bound[parent] = append(bound[parent], group)
		}
	}
	for _, groups := range bound {
		slices.Sort(groups)
	}
	return bound
}

// deleteLiteTopics ends the streams of a deleted topic. Subscriptions stay, because the topic may be created again.
func (t *BrokerGroup) deleteLiteTopics(parent string, log command.Log) {
	if _, isParent := t.Lite.Floor(parent); isParent {
		_, end := log.Range()
		t.Lite.RaiseFloor(parent, end)
	}
	t.Lite.Retire(func(topic, _ string) bool { return topic == parent })
}

// deleteLiteGroup deletes all that a consumer group has in lite topics. Its offsets always go, because they take memory
// for each name.
func (t *BrokerGroup) deleteLiteGroup(match func(topic, group string) bool) {
	t.Pop.DropStreams(match)
	t.Lite.Retire(match)
	t.LiteSets.Drop(match)
}

// KeepsOrder reports whether a share has a message type whose keys must not move to another share or queue.
func KeepsOrder(s command.Share) bool { return settings.KeepsOrder(s.MessageType) }
