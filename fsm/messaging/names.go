package messaging

import (
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
)

// Names tells for which topics and consumer groups a node keeps statistics. It implements stats.Names.
type Names struct{ Tables *metadata.Tables }

// HasGroup reports whether a consumer group exists, or belongs to the system.
func (n Names) HasGroup(name string) bool {
	_, exists := n.Tables.Group(name)
	return exists || record.IsSystemGroup(name)
}

// HasTopic reports whether a topic exists, belongs to the system, or is for the retries or the dead letters of a
// consumer group that exists.
func (n Names) HasTopic(name string) bool {
	if _, exists := n.Tables.Topic(name); exists || record.IsSystemTopic(name) {
		return true
	}
	for group, popped := range record.RetryGroups(name) {
		if n.HasGroup(group) && (popped == "" || n.HasTopic(popped)) {
			return true
		}
	}
	group, deadLetters := strings.CutPrefix(name, record.DLQPrefix)
	return deadLetters && n.HasGroup(group)
}
