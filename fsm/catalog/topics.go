package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// TopicChange creates a topic or changes it.
type TopicChange struct {
	// TopicConfig replaces the topic's. Its Order is ignored, as in RocketMQ.
	command.TopicConfig
	// Attributes has those to add, whose names begin with +, and those to remove, with -.
	Attributes map[string]string
	// Standby is "true", "false" or "auto". The topic keeps its choice with "".
	Standby string
	// Ordered, unless it is nil, says whether producers get the write queues of this broker as an ordered list.
	Ordered *bool

	closing *metadata.Closing // nil: the share stays as open as it is
	closes  []string          // replaces metadata.Topic.Closes, unless closing is nil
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
	t, exists := c.Tables.DescribeTopic(change.TopicName)
	was, attributes := t, map[string]string{}
	maps.Copy(attributes, t.Attributes)
	t.TopicConfig, t.Attributes = change.TopicConfig, attributes
	if change.closing != nil {
		t.Closing, t.Closes = *change.closing, change.closes
	}
	if !exists {
		c.inherit(&t, change)
	}
	if settings, _ := c.Tables.Settings(); change.Ordered != nil && c.Tables.Directory().Several() {
		return t, errors.New("the list of an ordered topic covers all broker groups: change it at the name server")
	} else if change.Ordered != nil && *change.Ordered {
		t.OrderedQueues = fmt.Sprintf("%s:%d", settings.BrokerName, t.WriteQueueNums)
	} else if change.Ordered != nil {
		t.OrderedQueues = ""
	}
	err := cmp.Or(c.CheckTopicName(t.TopicName), checkTopicConfig(t.TopicConfig),
		c.alterAttributes(attributes, change.Attributes, exists), c.chooseStandby(&t, change.Standby),
		c.checkShare(was, t, exists))
	if err == nil && attributes[record.RetentionAttribute] != "" && strings.HasPrefix(t.TopicName, record.RetryPrefix) {
		err = fmt.Errorf("%s holds retries, which expire with their messages: set the retention there", t.TopicName)
	}
	return t, err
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
	case min(t.ReadQueueNums, t.WriteQueueNums) < 0 || max(t.ReadQueueNums, t.WriteQueueNums) > MaxQueues:
		return fmt.Errorf("readQueueNums %d and writeQueueNums %d must be between 0 and %d", t.ReadQueueNums,
			t.WriteQueueNums, MaxQueues)
	case t.Perm < 0 || t.Perm > 15:
		return fmt.Errorf("perm %d must be a sum of 1 (inherit), 2 (write), 4 (read) and 8 (priority)", t.Perm)
	case t.TopicFilterType != "SINGLE_TAG" && t.TopicFilterType != "MULTI_TAG":
		return fmt.Errorf("topicFilterType = [%s] value invalid", t.TopicFilterType)
	}
	return nil
}

func (c Catalog) chooseStandby(t *metadata.Topic, choice string) error {
	switch {
	case choice == "":
	case c.Tables.Level() < command.LevelStandbyChoice:
		return fmt.Errorf("a choice of standby names by topic needs feature level %d: "+
			"run raftmq cluster upgrade when all nodes have this version", command.LevelStandbyChoice)
	case choice == "true" || choice == "false":
		t.Standby = choice
	case choice == "auto":
		t.Standby = ""
	default:
		return fmt.Errorf("raftmqStandby is %q; allowed: true, false, auto", choice)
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
