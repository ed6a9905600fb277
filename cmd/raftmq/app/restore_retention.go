package app

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/suggest"
	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
)

// Messages keep their store times in a restore, so the time since the restore point counts against their retention.

// negligibleAge is the part of a retention, as a divisor, below which the age of a restore point gets no warning.
const negligibleAge = 100

// expiringTopic is a topic of a restore point whose unread messages retention may delete soon after the start.
type expiringTopic struct {
	Topic string
	// Unread is an upper bound. All messages count in a topic without consumer groups.
	Unread int64
	// Setting names the shortest time that applies to the topic, and Retention is that time.
	Setting   string
	Retention time.Duration
	// All says that even the newest message is older than the retention.
	All bool
}

// logRetention returns the file-reserved-time with which the restored node will run.
func logRetention(cfg *config.Node, saved fsm.Saved) time.Duration {
	return table.Running(cfg, saved.Tables.ChangedSettings()).FileReservedTime
}

// unreadByTopic counts the messages that the slowest consumer group of each queue has not consumed.
func unreadByTopic(saved fsm.Saved) map[string]int64 {
	tables := saved.Tables
	readers := tables.LiteGroups() // The tables lack their offsets, so all messages of their parents count.
	for group, topics := range tables.OffsetTopics() {
		for _, topic := range topics {
			readers[topic] = append(readers[topic], group)
		}
	}
	unread := map[string]int64{}
	for _, q := range saved.Position.QueueOffsets {
		if _, exists := tables.Topic(q.Topic); !exists || tables.IsSystemTopic(q.Topic) {
			continue
		}
		var slowest int64
		for i, group := range readers[q.Topic] {
			offset, _ := tables.ConsumerOffset(group, q.Topic, q.QueueID)
			if i == 0 || offset < slowest {
				slowest = offset
			}
		}
		if count := q.Next - max(slowest, tables.QueueFirst([]byte(q.Topic), q.QueueID)); count > 0 {
			unread[q.Topic] += count
		}
	}
	return unread
}

// expiringTopics lists the topics that are at risk if their messages have become older by age.
func expiringTopics(saved fsm.Saved, ofLog, age time.Duration) (list []expiringTopic) {
	unread, keepers := unreadByTopic(saved), saved.Tables.Keepers()
	for _, topic := range slices.Sorted(maps.Keys(unread)) {
		retention := min(cmp.Or(saved.Tables.Retention(topic), ofLog), ofLog)
		if saved.Tables.TieredStorage() && !saved.Tables.IsLite(topic) { // Lite topics end with the local log.
			keeping := keepers.Keeping(topic)
			if keeping.Unread {
				continue
			}
			retention = keeping.Effective(ofLog)
		}
		name := "retention"
		if expiration := saved.Tables.LiteExpiration(topic); expiration > 0 && expiration < retention {
			name, retention = "lite-expiration", expiration
		}
		if retention > 0 && age > retention/negligibleAge {
			list = append(list, expiringTopic{topic, unread[topic], name, retention, age >= retention})
		}
	}
	return list
}

// warnOfExpiry says what retention will delete although it is extended by some time, and how to keep those messages.
func warnOfExpiry(out io.Writer, cfg *config.Node, b *backup.Backup, extension time.Duration) (warned bool) {
	age := time.Since(time.UnixMilli(b.Saved.Position.LastStoreTimestamp))
	topics := expiringTopics(b.Saved, logRetention(cfg, b.Saved), age-extension)
	if len(topics) == 0 {
		return false
	}
	fmt.Fprintf(out, "The newest message is %s old, so retention can delete unread messages when the node starts:\n",
		quantity.FormatDuration(age.Round(time.Second)))
	for _, t := range topics {
		retention := t.Retention + extension
		which := "all of them"
		if !t.All {
			which = "those from before " + time.Now().Add(-retention).UTC().Format(time.RFC3339)
		}
		fmt.Fprintf(out, "  %s has up to %s, and its %s of %s deletes %s\n", t.Topic,
			result.Counted(t.Unread, "unread message"), t.Setting, quantity.FormatDuration(retention), which)
	}
	fmt.Fprintf(out, "To keep them, restore into an empty folder with --extend-retention %s\n",
		quantity.FormatDuration(age.Truncate(time.Hour)+setting.Day))
	return true
}

// extendRetention returns the stored values that make the log and each topic keep messages longer, and the commands
// that undo this.
func extendRetention(
	cfg *config.Node, saved fsm.Saved, extension time.Duration,
) (values metadata.Overrides, undo []string, err error) {
	if extension == 0 {
		return values, nil, nil
	}
	tables, ofLog := saved.Tables, logRetention(cfg, saved)
	longer, err := table.Set("file-reserved-time", (ofLog + extension).String())
	if err != nil {
		return values, nil, err
	}
	values.Settings = map[string]string{longer.Key: longer.Property}
	values.Retentions = tables.Retentions()
	for _, topic := range slices.Sorted(maps.Keys(values.Retentions)) {
		retention := values.Retentions[topic]
		values.Retentions[topic] = retention + extension
		undo = append(undo, suggest.Command("topic set", topic, "--retention "+quantity.FormatDuration(retention)))
	}
	values.LiteExpirations = map[string]time.Duration{}
	for _, topic := range slices.Sorted(maps.Keys(unreadByTopic(saved))) {
		if expiration := tables.LiteExpiration(topic); expiration > 0 {
			values.LiteExpirations[topic] = expiration + extension
			flag := "--lite-expiration " + quantity.FormatDuration(expiration)
			undo = append(undo, suggest.Command("topic set", topic, flag))
		}
	}
	if tables.ChangedSettings()[longer.Key] == "" {
		return values, append(undo, "raftmq config unset file-reserved-time"), nil
	}
	return values, append(undo, "raftmq config set file-reserved-time="+quantity.FormatDuration(ofLog)), nil
}
