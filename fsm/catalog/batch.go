package catalog

import (
	"context"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
)

// Batch gathers changes of different topics and groups for one Raft entry. Each is checked against the tables as they
// are, and one that is refused is not added.
type Batch struct {
	c       Catalog
	changes []command.Change
}

// NewBatch returns an empty Batch.
func (c Catalog) NewBatch() *Batch { return &Batch{c: c} }

// Commit makes the changes.
func (b *Batch) Commit(ctx context.Context) error { return b.c.commit(ctx, b.changes) }

func (b *Batch) add(err error, changes ...command.Change) error {
	if err == nil {
		b.changes = append(b.changes, changes...)
	}
	return err
}

// PutTopic creates or changes a topic.
func (b *Batch) PutTopic(change TopicChange) error {
	t, err := b.c.changed(change)
	if err != nil {
		return namingAttribute(settings.OfTopics, change.Attributes, err)
	}
	return b.add(nil, b.c.Tables.TopicChanges(t, b.c.millis())...)
}

// DeleteTopic is as Catalog.DeleteTopic.
func (b *Batch) DeleteTopic(name string, whole bool) error {
	d := command.TopicDelete{Topic: name, Millis: b.c.millis(), Whole: whole}
	return b.add(b.c.CheckTopicName(name), b.c.Tables.TopicDeletion(d)...)
}

// PutGroup creates or changes a consumer group.
func (b *Batch) PutGroup(change GroupChange) error {
	g, err := b.c.changedGroup(change)
	if err != nil {
		return namingAttribute(settings.OfGroups, change.Attributes, err)
	}
	changes, err := b.c.Tables.GroupChanges(g, b.c.millis())
	return b.add(err, changes...)
}

// DeleteGroup is as Catalog.DeleteGroup.
func (b *Batch) DeleteGroup(name string, with GroupDeletion) {
	tables, now := b.c.Tables, b.c.millis()
	d := command.GroupDelete{Group: name, RemoveOffsets: with.Offsets, Millis: now}
	b.changes = append(b.changes, tables.GroupDeletion(d)...)
	for _, topic := range []string{record.RetryPrefix + name, record.DLQPrefix + name} {
		if _, exists := tables.Topic(topic); exists && with.Topics {
			b.changes = append(b.changes, tables.TopicDeletion(command.TopicDelete{Topic: topic, Millis: now})...)
		}
	}
}

// SetMode stores the mode of a group in a topic, which need not exist yet.
func (b *Batch) SetMode(m inflight.Mode) error {
	if !record.ValidTopic(m.Topic) || strings.HasPrefix(m.Topic, record.RetryPrefix) {
		return settings.Refuse(settings.Modes, "%.127q is no topic that can have a mode", m.Topic)
	}
	if err := b.c.needLevel("a mode", command.LevelPop); err != nil {
		return &settings.Error{Key: settings.Modes, Err: err}
	}
	return b.add(nil, m)
}
