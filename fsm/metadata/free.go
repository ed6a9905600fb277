package metadata

import (
	"encoding/json"
	"maps"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// QueueEnds is the part of the store that has the next offset of each queue.
type QueueEnds interface {
	NextOffsets(topic string) map[int32]int64
	FreeTopic(topic string)
}

// idleTopic says since when a deleted topic has been left alone.
type idleTopic struct {
	LogEnd  int64 `json:"logEnd"`  // where the log ended then
	Records int64 `json:"records"` // the sum of its queues' next offsets
}

// FreeDeletedTopics follows a trim, after which the log is [low, end). It forgets the floors and next offsets of each
// deleted topic that has been left alone since the log ended at or below low, so none of its records is left.
//
// A consumer that outlives a topic keeps its offsets, and would skip messages of a new topic that begins at 0. Such a
// consumer commits them again and again. So offsets are deleted first, and the topic is freed if none comes back.
func (t *BrokerGroup) FreeDeletedTopics(queues QueueEnds, low, end int64) {
	if t.Level() < command.LevelFreeTopics {
		return
	}
	due := t.idleTopicsBelow(queues, low, end)
	if len(due) == 0 {
		return
	}
	consumed := map[string]bool{}
	t.dropProgress(func(topic, _ string) bool {
		consumed[topic] = due[topic]
		return due[topic]
	})
	t.catalog.mu.Lock()
	defer t.catalog.mu.Unlock()
	for topic := range due {
		if consumed[topic] {
			t.idle[topic] = idleTopic{end, t.idle[topic].Records}
			continue
		}
		delete(t.idle, topic)
		delete(t.floors, topic)
		t.deadLetters.deleteTopic(topic)
		t.cuts.free(topic)
		_ = t.own.remove(FormerReadersNamespace, topic) // Not every topic has that key.
		queues.FreeTopic(topic)
	}
	t.dropSkips(due)
}

// idleTopicsBelow notes the deleted topics that are new to it or have got records, such as delayed messages. It returns
// those that it has noted at or below low.
func (t *catalog) idleTopicsBelow(queues QueueEnds, low, end int64) map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	due := map[string]bool{}
	for topic := range t.floors {
		if _, exists := t.topics[topic]; exists || record.IsSystemTopic(topic) {
			continue
		}
		var records int64
		for _, next := range queues.NextOffsets(topic) {
			records += next
		}
		if idle, noted := t.idle[topic]; !noted || idle.Records != records {
			t.idle[topic] = idleTopic{end, records}
		} else if idle.LogEnd <= low {
			due[topic] = true
		}
	}
	return due
}

// dropSkips deletes what resets have skipped in topics.
func (t *catalog) dropSkips(topics map[string]bool) {
	for group, stored := range t.own.all(SkipsNamespace) {
		var skips map[string]json.RawMessage
		_ = json.Unmarshal([]byte(stored), &skips) // What cannot be read stays.
		before := len(skips)
		maps.DeleteFunc(skips, func(topic string, _ json.RawMessage) bool { return topics[topic] })
		switch text, _ := json.Marshal(skips); {
		case len(skips) == before:
		case len(skips) == 0:
			_ = t.own.remove(SkipsNamespace, group) // it is there
		default:
			t.own.put(SkipsNamespace, group, string(text))
		}
	}
}
