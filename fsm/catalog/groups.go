package catalog

import (
	"bytes"
	"context"
	"fmt"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
)

// GroupChange creates a consumer group, or replaces all its settings.
type GroupChange struct {
	metadata.Group
	// Attributes are as those of a TopicChange.
	Attributes map[string]string
	// Whole says that Group also has the settings that RocketMQ's tools send as Attributes.
	Whole bool
}

// PutGroups checks all changes, and then makes them together.
func (c Catalog) PutGroups(ctx context.Context, groups ...GroupChange) error {
	b := c.NewBatch()
	for _, g := range groups {
		if err := b.PutGroup(g); err != nil {
			return err
		}
	}
	return b.Commit(ctx)
}

// changedGroup returns a consumer group as it is after a change.
func (c Catalog) changedGroup(change GroupChange) (metadata.Group, error) {
	was := settings.Group{GroupExtensions: c.Tables.GroupExtensions(change.GroupName)}
	g := settings.Group{GroupConfig: change.GroupConfig, GroupExtensions: change.GroupExtensions}
	if !change.Whole {
		if err := alterGroupAttributes(&g, &was, change.Attributes); err != nil {
			return metadata.Group{}, err
		}
	}
	return metadata.Group{GroupConfig: g.GroupConfig, GroupExtensions: g.GroupExtensions}, c.checkGroup(&was, &g)
}

// checkGroup accepts a retry policy that cannot be used only if the consumer group has it already.
func (c Catalog) checkGroup(was, g *settings.Group) error {
	if err := c.CheckGroupName(g.GroupName); err != nil {
		return err
	}
	if g.RetryQueueNums > settings.MaxQueues {
		return fmt.Errorf("retryQueueNums %d is more than %d", g.RetryQueueNums, settings.MaxQueues)
	}
	_, err := command.ParseRetryPolicy(g.GroupRetryPolicy)
	if err != nil && !bytes.Equal(g.GroupRetryPolicy, was.GroupRetryPolicy) {
		return &settings.Error{Key: settings.RetryPolicy, Err: err}
	}
	return settings.OfGroups.Check(was, g, c.Tables.Level())
}

// CheckGroupName refuses a name that no new group may get.
func (c Catalog) CheckGroupName(name string) error {
	if _, exists := c.Tables.Group(name); exists {
		return nil
	}
	return messaging.CheckGroupName(name)
}

// GroupDeletion says what goes with a group.
type GroupDeletion struct {
	// Offsets includes what it has popped. Topics are its retry topic and its dead letters.
	Offsets, Topics bool
}

// DeleteGroup deletes a group, or succeeds if there is none.
func (c Catalog) DeleteGroup(ctx context.Context, name string, with GroupDeletion) error {
	b := c.NewBatch()
	b.DeleteGroup(name, with)
	return b.Commit(ctx)
}
