package metadata

import (
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// FormerReaders returns the consumer groups that had offsets in a topic when it was deleted, so that a restore of the
// topic can give them offsets again. It returns false if no deletion is on record.
func (t *BrokerGroup) FormerReaders(topic string) (groups []string, recorded bool) {
	text, recorded := t.own.get(FormerReadersNamespace, topic)
	return strings.Fields(text), recorded
}

// noteFormerReaders precedes the deletion of a topic's offsets. The record is freed with the topic's floors, so a topic
// that never had a message gets none.
func (t *BrokerGroup) noteFormerReaders(topic string, next map[int32]int64) {
	hadMessages := slices.ContainsFunc(slices.Collect(maps.Values(next)), func(n int64) bool { return n > 0 })
	if t.Level() < command.LevelFormerReaders || !hadMessages || record.OfGroup(topic) {
		return
	}
	groups, _ := t.FormerReaders(topic)
	groups = slices.DeleteFunc(groups, func(group string) bool {
		_, exists := t.Group(group)
		return !exists
	})
	groups = slices.AppendSeq(groups, maps.Keys(t.TopicOffsets(topic)))
	slices.Sort(groups)
	t.own.put(FormerReadersNamespace, topic, strings.Join(slices.Compact(groups), " "))
}
