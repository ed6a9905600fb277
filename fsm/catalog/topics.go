package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
)

// TopicChange creates a topic or changes it.
type TopicChange struct {
	// TopicConfig replaces the topic's. Its Order is ignored, as in RocketMQ.
	command.TopicConfig
	// Values has the other settings that change.
	Values settings.Values
	// Attributes are changes in RocketMQ's form: the names to add begin with +, and the names to remove with -.
	Attributes map[string]string
	// Ordered, unless it is nil, says whether producers get the write queues of this broker as an ordered list.
	Ordered *bool

	closing *metadata.Closing // nil: the share stays as open as it is
	closes  []string          // replaces metadata.Topic.Closes, unless closing is nil
	moved   bool              // sets metadata.Topic.Moved
}

// PutTopics checks all changes, and then makes them together.
func (c Catalog) PutTopics(ctx context.Context, topics ...TopicChange) error {
	b := c.NewBatch()
	for _, change := range topics {
		if err := b.PutTopic(change); err != nil {
			return err
		}
	}
	return b.Commit(ctx)
}

// changed returns a topic as it is after a change.
func (c Catalog) changed(change TopicChange) (metadata.Topic, error) {
	was, exists := c.Tables.DescribeTopic(change.TopicName)
	t := was
	t.TopicConfig = change.TopicConfig
	if err := cmp.Or(c.CheckTopicName(t.TopicName), checkTopicConfig(t.TopicConfig)); err != nil {
		return t, err
	}
	t.Moved = t.Moved || change.moved
	if change.closing != nil {
		t.Closing, t.Closes = *change.closing, change.closes
	}
	if !exists {
		c.inherit(&t, change)
	}
	inherited := t.Topic
	inherited.KeepUnread = was.KeepUnread // Each broker group needs its own feature level for it.
	for _, signed := range slices.Sorted(maps.Keys(change.Attributes)) {
		if err := c.alterAttribute(&t, signed, change.Attributes[signed], exists); err != nil {
			return t, err
		}
	}
	if err := settings.OfTopics.Set(&t.Topic, change.Values); err != nil {
		return t, err
	}
	if change.Ordered != nil {
		if err := c.setOrder(&t, *change.Ordered); err != nil {
			return t, err
		}
	}
	accepted := inherited
	if c.Tables.Level() >= command.LevelTier { // The other shares may have tiered storage, and this share not.
		accepted = was.Topic
	}
	return t, cmp.Or(settings.OfTopics.Check(&inherited, &t.Topic, c.Tables.Level()),
		c.checkLiteRetention(accepted, t.Topic), c.checkRetention(accepted, t.Topic), c.checkShare(was, t, exists))
}

func (c Catalog) setOrder(t *metadata.Topic, ordered bool) error {
	if c.Tables.Directory().Several() {
		return errors.New("the list of an ordered topic covers all broker groups: change it at the name server")
	}
	t.OrderedQueues = ""
	if ordered {
		cluster, _ := c.Tables.Settings()
		t.OrderedQueues = fmt.Sprintf("%s:%d", cluster.BrokerName, t.WriteQueueNums)
	}
	return nil
}

// checkRetention refuses a retention that would have no effect. An existing retention stays valid if
// file-reserved-time is later set below it.
func (c Catalog) checkRetention(had, t settings.Topic) error {
	if t.Retention > 0 && strings.HasPrefix(t.TopicName, record.RetryPrefix) {
		return settings.Refuse(settings.Retention, "%s holds retries, which expire with their messages: set the "+
			"retention of the original topic", t.TopicName)
	}
	if c.LogRetention == nil || c.Tables.TieredStorage() {
		return nil
	}
	if t.KeepUnread && !had.KeepUnread {
		return settings.Refuse(settings.KeepUnread, "unread messages can outlive the log only in a bucket: start the "+
			"nodes with --bucket, and run raftmq config set tiered-storage=true")
	}
	if t.Retention != had.Retention && t.Retention > c.LogRetention() {
		return settings.Refuse(settings.Retention, "all topics share one log, so no retention can be above "+
			"file-reserved-time (%s); to raise that limit, run raftmq config set file-reserved-time=%s, or turn "+
			"tiered-storage on",
			quantity.FormatDuration(c.LogRetention()), quantity.FormatDuration(t.Retention))
	}
	return nil
}

// checkLiteRetention refuses a promise that would need the bucket, which consumers of lite topics do not read.
func (c Catalog) checkLiteRetention(had, t settings.Topic) error {
	const reason = "lite topics are read only from the local log, also with tiered storage"
	if t.MessageType != settings.Lite {
		return nil
	}
	if t.KeepUnread {
		return settings.Refuse(settings.KeepUnread, "%s, so a topic of type LITE cannot have keep-unread", reason)
	}
	isNew := t.Retention != had.Retention || had.MessageType != settings.Lite
	if isNew && c.LogRetention != nil && t.Retention > c.LogRetention() {
		return settings.Refuse(settings.Retention, "%s, so a topic of type LITE cannot have a retention above "+
			"file-reserved-time (%s)", reason, quantity.FormatDuration(c.LogRetention()))
	}
	return nil
}

// CheckTopicName refuses illegal names, and those of topics that only the broker creates.
func (c Catalog) CheckTopicName(name string) error {
	if err := messaging.CheckTopicName(name); err != nil || !c.Tables.IsSystemTopic(name) {
		return err
	}
	return systemTopicError(name)
}

// systemTopicError has RocketMQ's words.
type systemTopicError string

func (e systemTopicError) Error() string {
	return "The topic[" + string(e) + "] is conflict with system topic."
}

func checkTopicConfig(t command.TopicConfig) error {
	switch {
	case min(t.ReadQueueNums, t.WriteQueueNums) < 0 || max(t.ReadQueueNums, t.WriteQueueNums) > settings.MaxQueues:
		return fmt.Errorf("readQueueNums %d and writeQueueNums %d must be between 0 and %d", t.ReadQueueNums,
			t.WriteQueueNums, settings.MaxQueues)
	case t.Perm < 0 || t.Perm > 15:
		return fmt.Errorf("perm %d must be a sum of 1 (inherit), 2 (write), 4 (read) and 8 (priority)", t.Perm)
	case t.TopicFilterType != "SINGLE_TAG" && t.TopicFilterType != "MULTI_TAG":
		return fmt.Errorf("topicFilterType = [%s] value invalid", t.TopicFilterType)
	}
	return nil
}

// DeleteTopic deletes a topic, or succeeds if there is none. whole is as in command.TopicDelete.
func (c Catalog) DeleteTopic(ctx context.Context, name string, whole bool) error {
	b := c.NewBatch()
	if err := b.DeleteTopic(name, whole); err != nil {
		return err
	}
	return b.Commit(ctx)
}
