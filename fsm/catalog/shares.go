package catalog

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
)

// offsetsAtOnce bounds the first offsets in one Raft entry.
const offsetsAtOnce = 8192

// ShareChange opens, pauses or closes this broker group's share of a topic.
type ShareChange struct {
	// Topic creates the share if it is missing.
	Topic TopicChange
	State command.ShareState
	// Gently lets a share that is open take sends for command.ClosingTime.
	Gently    bool
	Consumers []ShareConsumer
	// Closes names the broker groups that are down, and whose shares of the topic are closed from now on.
	Closes []string
	// Moved says that the topic's other shares are on RocketMQ. Hidden then takes a closed share from its consumers.
	Moved, Hidden bool
}

// ShareConsumer is a consumer group of a topic's other shares.
type ShareConsumer struct {
	GroupChange
	Mode inflight.Mode
	// Broadcasts says that its consumers keep their own offsets.
	Broadcasts bool
}

// ChangeShare can be repeated. A new share is closed until its consumers have their first offsets, because one that
// is offline would later begin at the end. first returns the first offset of a queue.
func (c Catalog) ChangeShare(ctx context.Context, change ShareChange, first func(queueID int32) int64) error {
	name := change.Topic.TopicName
	had, _ := c.Tables.DescribeTopic(name)
	if err := c.checkShareChange(change, had); err != nil {
		return err
	}
	if _, exists := c.Tables.Topic(name); !exists {
		change.Topic.closing = &metadata.Closing{State: command.ShareClosed, Millis: c.millis()}
		if err := c.PutTopics(ctx, change.Topic); err != nil {
			return err
		}
	}
	t, _ := c.Tables.DescribeTopic(name)
	if err := c.welcome(ctx, t, change, first); err != nil {
		return err
	}
	next := metadata.Closing{State: change.State, Millis: c.millis()}
	switch {
	case change.State == command.ShareOpen:
		next = metadata.Closing{}
	case change.State == command.ShareClosed && t.Closing.State != command.ShareOpen:
		next.Millis = t.Closing.Millis
	case change.Gently:
		next.Millis += command.ClosingTime.Milliseconds()
	}
	if change.Hidden {
		t.Perm &^= metadata.PermRead
	} else if c.Tables.IsHidden(name) {
		t.Perm |= metadata.PermRead
	}
	return c.PutTopics(ctx,
		TopicChange{TopicConfig: t.TopicConfig, closing: &next, closes: c.stillOpen(change), moved: change.Moved})
}

func (c Catalog) checkShareChange(change ShareChange, had metadata.Topic) error {
	// A broker group that was restored alone may have shares that are not open.
	alone := len(c.Tables.Directory().List) == 0 && had.Closing.State == command.ShareOpen
	switch {
	case !slices.Contains(command.ShareStates, change.State):
		return fmt.Errorf("a share cannot be %.40q", change.State)
	case change.Hidden && (!change.Moved || change.State != command.ShareClosed):
		return errors.New("only a closed share of a topic that moves to RocketMQ can be hidden")
	case change.Moved:
		return c.needLevel("moving a topic between RocketMQ and this cluster", command.LevelMoves)
	case alone && (change.State == command.ShareClosed || had.TopicName == ""):
		return fmt.Errorf("the cluster has one broker group, so topic %.127q has no shares", change.Topic.TopicName)
	case alone:
		return c.needLevel("a pause in a cluster of one broker group", command.LevelOutages)
	case len(change.Closes) > 0:
		return c.needLevel("closing the share of a broker group that is down", command.LevelOutages)
	}
	return nil
}

// stillOpen returns those of ShareChange.Closes that have not closed their shares themselves.
func (c Catalog) stillOpen(change ShareChange) (names []string) {
	d := c.Tables.Directory()
	for _, name := range d.Names() {
		share, exists := d.Copy(name).Share(change.Topic.TopicName)
		if exists && share.State != command.ShareClosed && slices.Contains(change.Closes, name) {
			names = append(names, name)
		}
	}
	return names
}

// inherit gives a new share the attributes that its topic has in another broker group. RocketMQ's tools name only the
// attributes that change. A further share of a FIFO or LITE topic moves its keys, so it begins closed if the request
// does not show that its sender knows the type.
func (c Catalog) inherit(t *metadata.Topic, change TopicChange) {
	others := c.Tables.Shares(t.TopicName)
	if len(others) == 0 {
		return
	}
	firstOpen := slices.IndexFunc(others, func(s command.Share) bool { return s.State == command.ShareOpen })
	like := others[max(firstOpen, 0)]
	if c.Tables.Level() >= command.LevelOutages {
		for name, value := range metadata.ParseAttributes(like.Attributes) {
			_ = t.SetAttribute(name, value) // The other broker group has checked it.
		}
	}
	if like.MessageType != "" {
		_ = t.SetAttribute(settings.MessageTypeAttribute, like.MessageType) // The same holds here.
	}
	namesType := change.Attributes["+"+settings.MessageTypeAttribute] != "" || change.Values[settings.MessageType] != ""
	if metadata.KeepsOrder(like) && !namesType {
		t.Closing = metadata.Closing{State: command.ShareClosed, Millis: c.millis()}
	}
}

// welcome gives consumer groups their mode in a share, and the settings and offsets that they lack here.
func (c Catalog) welcome(
	ctx context.Context, t metadata.Topic, change ShareChange, first func(queueID int32) int64,
) error {
	for some := range slices.Chunk(change.Consumers, max(1, offsetsAtOnce/(16+int(t.ReadQueueNums)))) {
		b, offsets := c.NewBatch(), command.OffsetsCommit{Millis: c.millis()}
		for _, g := range some {
			var err error
			_, exists := c.Tables.Group(g.GroupName)
			bound := g.LiteParent == t.TopicName && t.MessageType == settings.Lite // It has no offsets in queues.
			lacksBinding := bound && c.Tables.LiteParent(g.GroupName) == ""
			if !exists || lacksBinding || change.Moved && c.hasDefaults(g.GroupName) {
				err = b.PutGroup(g.GroupChange)
			}
			if have, _ := c.Tables.Pop.Mode(g.Mode.Subscription); err == nil &&
				(have.Pop != g.Mode.Pop || have.Share != g.Mode.Share) {
				err = b.SetMode(g.Mode)
			}
			if err != nil {
				return fmt.Errorf("consumer group %.127s: %w", g.GroupName, err)
			}
			b.spreadRetryTopic(g.GroupName)
			begun := g.Broadcasts || bound || c.Tables.HasOffsets(g.GroupName, t.TopicName)
			for id := int32(0); id < t.ReadQueueNums && !begun; id++ {
				offsets.Offsets = append(offsets.Offsets,
					command.ConsumerOffset{Topic: t.TopicName, Group: g.GroupName, QueueID: id, Offset: first(id)})
			}
		}
		if len(offsets.Offsets) > 0 {
			b.changes = append(b.changes, offsets)
		}
		if err := b.Commit(ctx); err != nil {
			return err
		}
	}
	return nil
}

// hasDefaults reports whether a consumer group is as a heartbeat creates it. A client sends the heartbeats of all its
// consumer groups to each broker that it knows, so they can exist here long before their topics move.
func (c Catalog) hasDefaults(group string) bool {
	config, _ := c.Tables.Group(group)
	return config == command.DefaultGroup(group) && reflect.ValueOf(c.Tables.GroupExtensions(group)).IsZero()
}

// spreadRetryTopic creates a consumer group's retry topic here, if another broker group has it. RocketMQ's tools ask
// only the brokers in that topic's route for the consumer group's progress.
func (b *Batch) spreadRetryTopic(group string) {
	name := record.RetryPrefix + group
	_, here := b.c.Tables.Topic(name)
	shares := b.c.Tables.Shares(name)
	if here || len(shares) == 0 {
		return
	}
	t := messaging.NewTopic(name, shares[0].Read)
	t.TopicSysFlag = shares[0].SysFlag
	b.changes = append(b.changes, command.TopicPut{Topic: t, OnlyIfAbsent: true, Millis: b.c.millis()})
}

// checkShare refuses what a topic may not become here because of the other broker groups. It allows every change that
// makes nothing worse, so that the result of a race can be mended.
func (c Catalog) checkShare(was, t metadata.Topic, exists bool) error {
	d := c.Tables.Directory()
	cluster, _ := c.Tables.Settings()
	opens := isOpen(t) && !(exists && isOpen(was))
	if own, _ := d.Entry(cluster.BrokerName); own.State != command.BrokerGroupOpen && !record.OfGroup(t.TopicName) &&
		(!exists || was.Closing.State != command.ShareOpen && t.Closing.State == command.ShareOpen) {
		return fmt.Errorf("broker group %s is being retired, and takes no new share of a topic", own.Name)
	}
	window := t.DedupWindow > 0
	if !opens && !(isOpen(t) && window && was.DedupWindow == 0) {
		return nil
	}
	for _, name := range d.Names() {
		if slices.Contains(t.Closes, name) {
			continue
		}
		if s, has := d.Copy(name).Share(t.TopicName); has && s.Perm&metadata.PermWrite != 0 && (window || s.Dedup) {
			return settings.Refuse(settings.DedupWindow, "a topic with a dedup window takes sends in only one broker "+
				"group, because a retry in another would not be seen, and %s takes them in %s", t.TopicName,
				name) // One-Window
		}
	}
	return nil
}

func isOpen(t metadata.Topic) bool {
	return t.Closing.State == command.ShareOpen && t.Perm&metadata.PermWrite != 0
}

// SetBrokerGroup changes the state of a broker group, in the home group.
func (c Catalog) SetBrokerGroup(ctx context.Context, name string, state command.BrokerGroupState) error {
	cluster, _ := c.Tables.Settings()
	g, listed := c.Tables.Directory().Entry(name)
	switch {
	case name == cluster.BrokerName:
		return fmt.Errorf("%s is the home group, which cannot be retired", name)
	case !listed:
		return fmt.Errorf("the cluster has no broker group %.127q; raftmq cluster status shows their names", name)
	case g.State == state:
		return nil
	case g.State == command.BrokerGroupRetired:
		return fmt.Errorf("broker group %s was retired", name)
	case state != command.BrokerGroupOpen && state != command.BrokerGroupRetiring &&
		state != command.BrokerGroupRetired:
		return fmt.Errorf("a broker group cannot be %.40q", state)
	}
	g.State = state
	return c.commit(ctx, []command.Change{g})
}
