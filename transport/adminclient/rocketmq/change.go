package rocketmq

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// PermOf returns the permissions to read and to write that routes show for a share.
func PermOf(state command.ShareState, hidden bool) int32 {
	switch {
	case hidden:
		return 0
	case state == command.ShareOpen:
		return readWrite
	}
	return remoting.PermRead
}

// ChangeShare is api.ChangeShare. Of a topic that exists, it changes only the permissions. RocketMQ stores sends
// whatever those are, so only the routes close a share.
func (b *Broker) ChangeShare(ctx context.Context, c api.ShareChange) error {
	name := c.Topic.TopicName
	if _, exists := b.Topic(name); !exists {
		if err := b.createHidden(ctx, c.Topic.Topic); err != nil {
			return err
		}
	}
	t, _ := b.Topic(name)
	for _, g := range slices.Concat(c.Consumers, c.Broadcasters) {
		if err := b.createGroup(ctx, g.Group); err != nil {
			return err
		}
	}
	for _, g := range c.Consumers { // Offsets-First
		if err := b.setMode(ctx, g.GroupName, name, g.Modes[name]); err != nil {
			return err
		}
		if err := b.giveOffsets(ctx, g.GroupName, t); err != nil {
			return err
		}
	}
	if wanted := PermOf(c.Topic.State, c.Hidden); t.Perm&readWrite != wanted {
		t.Perm = t.Perm&^readWrite | wanted
		if err := b.putTopic(ctx, t); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.pausedAt, name)
	if c.Topic.State == command.SharePaused {
		b.pausedAt[name] = time.Now()
	}
	return nil
}

// Announce stores a topic as it is. RocketMQ 4 then registers the topic again, which it may never do by itself after a
// name server has missed a change.
func (b *Broker) Announce(ctx context.Context, topic string) error {
	t, exists := b.Topic(topic)
	if !exists {
		return nil
	}
	return b.putTopic(ctx, t)
}

func (b *Broker) createHidden(ctx context.Context, like settings.Topic) error {
	t := remoting.TopicConfig{TopicConfig: like.TopicConfig}
	t.Perm = 0
	if like.MessageType == "" {
		return b.putTopic(ctx, t)
	}
	return b.putTopic(ctx, t, "attributes", "+"+settings.MessageTypeAttribute+"="+like.MessageType)
}

// putTopic leaves the topic's attributes as they are.
func (b *Broker) putTopic(ctx context.Context, t remoting.TopicConfig, more ...string) error {
	if err := b.checkRegistered(ctx); err != nil {
		return err
	}
	fields := []string{"topic", t.TopicName, "defaultTopic", record.AutoCreateTopic,
		"readQueueNums", fmt.Sprint(t.ReadQueueNums), "writeQueueNums", fmt.Sprint(t.WriteQueueNums),
		"perm", fmt.Sprint(t.Perm), "topicFilterType", t.TopicFilterType, "topicSysFlag", fmt.Sprint(t.TopicSysFlag),
		"order", fmt.Sprint(t.Order)}
	if _, err := b.ask(ctx, remoting.RequestUpdateAndCreateTopic, nil, append(fields, more...)...); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.topics[t.TopicName] = t
	return nil
}

// checkRegistered protects the broker's other topics. A broker registers a changed topic alone. If that is the first
// that a restarted name server of RocketMQ 4 hears of the broker, the name server ignores all its other topics.
func (b *Broker) checkRegistered(ctx context.Context) error {
	routes, err := b.host.Routes(ctx, b.Name)
	if err != nil {
		return err
	}
	for _, r := range routes {
		if master, _ := r.Leader(b.Name); master != b.master {
			return fmt.Errorf("broker %s has not yet registered with RocketMQ's name server %s", b.Name, r.NameServer)
		}
	}
	return nil
}

// createGroup leaves a consumer group that exists as it is.
func (b *Broker) createGroup(ctx context.Context, g settings.Group) error {
	if _, exists := b.Group(g.GroupName); exists {
		return nil
	}
	config := remoting.GroupConfigOf(g)
	config.Attributes = nil // RocketMQ refuses attributes that it does not know.
	if _, err := b.ask(ctx, remoting.RequestUpdateAndCreateSubscriptionGroup, config.Encode()); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.groups[g.GroupName] = config
	return nil
}

func (b *Broker) setMode(ctx context.Context, group, topic string, m settings.Mode) error {
	if !b.IsVersion5() || b.mode(group, topic) == m {
		return nil
	}
	mode := remoting.RequestMode{ConsumerGroup: group, Topic: topic, Mode: remoting.ModePull, Share: m.Share}
	if m.Pop {
		mode.Mode = remoting.ModePop
	}
	body, err := json.Marshal(mode)
	if err != nil {
		return err
	}
	_, err = b.ask(ctx, remoting.RequestSetMessageRequestMode, body)
	return err
}

// giveOffsets stores an offset for each queue in which a consumer group has none. A consumer group that has begun while
// the share was hidden does not get the share's older messages.
func (b *Broker) giveOffsets(ctx context.Context, group string, t remoting.TopicConfig) error {
	have, begun := b.offsets[t.TopicName][group]
	position := remoting.RequestGetMinOffset
	if !begun && t.Perm&readWrite == 0 {
		position = remoting.RequestGetMaxOffset
	}
	for id := range t.ReadQueueNums {
		if _, has := have[id]; has {
			continue
		}
		offset, err := b.offset(ctx, position, t.TopicName, id)
		if err != nil {
			return err
		}
		_, err = b.ask(ctx, remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", t.TopicName,
			"queueId", fmt.Sprint(id), "commitOffset", fmt.Sprint(max(offset, 0)))
		if err != nil {
			return err
		}
	}
	return nil
}
