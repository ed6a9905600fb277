package messaging

import (
	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
)

// A bound consumer group reads no retry topic, so its dead letters return to the ends of their lite topics.

// returnsToLiteTopic reports whether a dead letter is from the parent of its consumer group.
func (dl *DeadLetters) returnsToLiteTopic(group, topic string) bool {
	return topic != "" && dl.s.tables.LiteParent(group) == topic
}

// toLiteMessage turns a dead letter into a new message of its lite topic.
func (dl *DeadLetters) toLiteMessage(m *record.Message, group, parent string) error {
	name, _ := record.Property(m.Properties, record.PropertyLiteTopic)
	t, _ := dl.s.tables.Topic(parent)
	problem := ""
	if !dl.s.tables.IsLite(parent) || t.WriteQueueNums <= 0 {
		problem = "there is no writable topic " + parent + " of type LITE"
	} else if !record.ValidLiteTopic(name) {
		problem = "it names no lite topic"
	}
	if problem != "" {
		return failure(ErrInvalid, "dead letter %d of %s cannot be resent, because %s; discard it after saving it "+
			"with: %s", m.QueueOffset, group, problem, suggest.Command("dlq export", group))
	}
	if err := dl.s.Lite.Admit(parent, name); err != nil {
		return dl.s.LiteError(err)
	}
	m.Topic, m.QueueID = []byte(parent), Placement{Queues: t.WriteQueueNums}.Queue(string(name), 0)
	m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.JourneyProperties...)
	m.Properties = record.AppendEmptyLiteLink(m.Properties)
	return nil
}

// storeThenMark resends n dead letters to their lite topics. Apply may refuse the hints of the copies and would still
// apply the rest of their entry, so the mark gets a later entry. If the leader changes in between, the dead letters
// still wait, and are resent a second time. A caller that gives up does not separate the two entries.
func (dl *DeadLetters) storeThenMark(records, mark []byte, n int) error {
	parent := string(record.View(records).Topic())
	err := command.Await(dl.s.ctx, dl.s.ProposeRecords, func(dst []byte, storeMillis int64) []byte {
		start := len(dst)
		dst = appendRecords(dst, records, n, storeMillis)
		return dl.s.Lite.AppendHints(dst, start, parent)
	})
	if err == nil {
		err = command.Await(dl.s.ctx, dl.s.Propose, command.Encoded(mark))
	}
	return dl.s.typed(err)
}
