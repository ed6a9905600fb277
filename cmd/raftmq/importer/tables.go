package importer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// newTables makes the tables of the new cluster, with its topics and groups.
func newTables(from *rocketTables, s command.Settings, log *logContent) (*metadata.Tables, error) {
	if len(from.batchTopics) > 0 {
		return nil, fmt.Errorf("%s, which RaftMQ does not have: consume and delete such topics on RocketMQ",
			strings.Join(slices.Sorted(slices.Values(from.batchTopics)), ", "))
	}
	t := metadata.New()
	if err := errors.Join(t.PutSettings(s), t.RaiseLevel(command.Raise{Level: command.Newest})); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(from.topics)) {
		if name == record.AutoCreateTopic && !s.AutoCreateTopic {
			continue // RocketMQ keeps it when the setting is turned off; here it would create topics
		}
		if err := t.ImportTopic(from.topics[name], log.lastStore); err != nil {
			return nil, fmt.Errorf("topic %s: %w", name, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(from.groups)) {
		if err := t.ImportGroup(from.groups[name], log.lastStore); err != nil {
			return nil, fmt.Errorf("group %s: %w", name, err)
		}
	}
	return t, nil
}

func hasTopic(t *metadata.Tables, name string) bool {
	_, ok := t.Topic(name)
	return ok || t.IsSystemTopic(name)
}

// putOffsets adds consumer offsets, and how far delayed messages and transactions are. None stays beyond the end of
// its queue, where it would pass over the next messages.
func putOffsets(into *metadata.Tables, from *rocketTables, log *logContent, r *report) error {
	var lowered []string
	limit := func(reader string, k queueKey, offset int64) int64 {
		end := log.next(k)
		if offset > end {
			lowered = append(lowered, fmt.Sprintf("%s in %s: %d becomes %d", reader, k, offset, end))
		}
		return min(offset, end)
	}
	var all command.OffsetsCommit
	for _, key := range slices.Sorted(maps.Keys(from.offsets)) {
		topic, group, ok := strings.Cut(key, "@")
		if !ok {
			return fmt.Errorf("consumerOffset.json: %q is not topic@group", key)
		}
		if strings.HasPrefix(topic, lightPrefix) {
			continue // Light message queues and lite topics are not imported, and there may be millions.
		}
		for _, id := range slices.Sorted(maps.Keys(from.offsets[key])) {
			all.Offsets = append(all.Offsets, command.ConsumerOffset{
				Topic:   topic,
				Group:   group,
				QueueID: id,
				Offset:  limit("group "+group, queueKey{topic, id}, from.offsets[key][id]),
			})
		}
	}
	for level, next := range from.delay {
		k := queueKey{record.ScheduleTopic, int32(level - 1)}
		into.AdvanceDelay(level, limit(fmt.Sprint("delay level ", level), k, next))
	}
	r.list("offsets", "These offsets are beyond the end of their queue, and are set to its end", lowered)
	halves := log.next(queueKey{record.HalfTopic, 0})
	done := min(from.offsets[record.HalfTopic+"@"+record.TransactionGroup][0], halves)
	if err := into.NoteChecks(command.TransactionCheck{LostBelow: done}); err != nil {
		return err
	}
	for _, half := range log.endedHalf {
		if half < halves && !into.HalfEnded(half) {
			into.EndHalf(half)
		}
	}
	return into.CommitOffsets(all)
}

// hideDeleted hides the messages of topics that the broker no longer has, as after a deletion here: if a topic is
// created again, it begins behind them. A deletion changes topics.json, so a topic that was sent to after the file's
// last change was not deleted: the file is out of date.
func hideDeleted(t *metadata.Tables, from *rocketTables, log *logContent, r *report) error {
	next, messages, later := map[string]map[int32]int64{}, map[string]int64{}, map[string]bool{}
	for k, q := range log.queues {
		if hasTopic(t, k.topic) {
			continue
		}
		if next[k.topic] == nil {
			next[k.topic] = map[int32]int64{}
		}
		next[k.topic][k.id] = q.next
		messages[k.topic] += q.next - q.first + q.hidden
		later[k.topic] = later[k.topic] || q.lastSent > from.topicsChanged
	}
	var deleted, unknown []string
	for _, topic := range slices.Sorted(maps.Keys(next)) {
		if item := fmt.Sprintf("%s: %d messages", topic, messages[topic]); later[topic] {
			unknown = append(unknown, item)
		} else if messages[topic] > 0 {
			deleted = append(deleted, item)
		}
		if err := errors.Join(t.PutTopic(command.TopicPut{Topic: command.TopicConfig{TopicName: topic}}),
			t.DeleteTopic(command.TopicDelete{Topic: topic, Millis: log.lastStore}, next[topic])); err != nil {
			return err
		}
	}
	r.list("deleted-topics", "These topics were deleted. Their messages stay hidden", deleted)
	r.lose(lossUnknownTopics, "config/topics.json is older than the messages of topics that it lacks. These messages "+
		"are hidden like those of deleted topics", "Import the master's store with its present configuration; one "+
		"in RocksDB must be exported first", unknown)
	return nil
}
