package rocketmq

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

const (
	readWrite = remoting.PermRead | remoting.PermWrite
	// consumersEvery is how often the consumers of all consumer groups are listed, which takes a request for each.
	consumersEvery = 10 * time.Second
)

// Broker is a master of RocketMQ with its slaves. It answers from the tables that Refresh has read, so that a move of
// many topics does not cost the broker much more than a move of one topic.
type Broker struct {
	Name, Cluster string
	// Properties are the broker's settings.
	Properties Properties

	host    *Host
	master  string
	version int32
	found   time.Time

	static        map[string]json.RawMessage // by topic
	forbidden     map[string]map[string]int  // by consumer group and topic
	modes         remoting.RequestModes
	offsets       map[string]map[string]map[int32]int64 // by topic, consumer group and queue
	progressed    map[subscription]time.Time            // when an offset was last seen to change
	online        map[string]remoting.ConsumerConnections
	consumersRead time.Time
	reports       sync.Map // as in reportOf
	searched      sync.Map // the queue offset that each search has reached

	counting sync.Mutex // guards waiting
	waiting  waitingMessages

	mu       sync.Mutex // guards what follows
	topics   map[string]remoting.TopicConfig
	groups   map[string]remoting.SubscriptionGroupConfig
	pausedAt map[string]time.Time // RocketMQ cannot store that a share is paused, and not only closed.
}

type subscription struct{ group, topic string }

func newBroker(h *Host, name, cluster string) *Broker {
	b := &Broker{Name: name, Cluster: cluster, host: h, found: time.Now()}
	b.progressed = map[subscription]time.Time{}
	b.pausedAt = map[string]time.Time{}
	return b
}

// setMaster forgets what was read from another master.
func (b *Broker) setMaster(address string) {
	if b.master != address {
		b.master = address
		b.Properties = nil
		b.consumersRead = time.Time{}
		b.waiting = waitingMessages{}
		b.searched.Clear()
	}
}

// Master returns the master's address, or "" if there is none.
func (b *Broker) Master() string { return b.master }

// IsVersion5 reports whether the broker has POP, timer messages and attributes.
func (b *Broker) IsVersion5() bool { return b.version >= remoting.Version5_0_0 }

// Properties are settings under the names of broker.conf.
type Properties map[string]string

// Decode reads the response to GET_BROKER_CONFIG.
func (p *Properties) Decode(body []byte) error {
	*p = Properties{}
	for line := range strings.Lines(string(body)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			(*p)[name] = value
		}
	}
	return nil
}

// Number returns 0 for a setting that is missing.
func (p Properties) Number(name string) int64 {
	n, _ := strconv.ParseInt(p[name], 10, 64)
	return n
}

// IsOn reports whether any of some settings is true.
func (p Properties) IsOn(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return p[name] == "true" })
}

// Refresh reads the broker's tables again.
func (b *Broker) Refresh(ctx context.Context) error {
	b.waiting.byTopic = nil
	b.reports.Clear()
	steps := []func(context.Context) error{b.readProperties, b.readTopics, b.readGroups, b.readOffsets, b.readConsumers}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *Broker) readProperties(ctx context.Context) error {
	if b.Properties != nil {
		return nil
	}
	resp, err := b.ask(ctx, remoting.RequestGetBrokerConfig, nil)
	if err != nil {
		return err
	}
	b.version = resp.Version
	return b.Properties.Decode(resp.Body)
}

func (b *Broker) readTopics(ctx context.Context) error {
	var table remoting.TopicConfigSerializeWrapper
	if err := b.read(ctx, remoting.RequestGetAllTopicConfig, &table); err != nil {
		return err
	}
	b.topics = map[string]remoting.TopicConfig{}
	maps.Copy(b.topics, table.TopicConfigTable)
	b.static = table.StaticTopics
	return nil
}

func (b *Broker) readGroups(ctx context.Context) error {
	var table remoting.SubscriptionGroupTable
	if err := b.read(ctx, remoting.RequestGetAllSubscriptionGroupConfig, &table); err != nil {
		return err
	}
	b.groups = map[string]remoting.SubscriptionGroupConfig{}
	for name, g := range table.SubscriptionGroupTable {
		if !record.IsSystemGroup(name) {
			b.groups[name] = g
		}
	}
	b.forbidden = table.ForbiddenTable
	b.modes = remoting.RequestModes{}
	if !b.IsVersion5() {
		return nil
	}
	return b.read(ctx, remoting.RequestGetAllMessageRequestMode, &b.modes)
}

// readOffsets reads the whole table, because a query for one offset gives 0 for many an offset that is missing.
func (b *Broker) readOffsets(ctx context.Context) error {
	var table remoting.ConsumerOffsets
	if err := b.read(ctx, remoting.RequestGetAllConsumerOffset, &table); err != nil {
		return err
	}
	before := b.offsets
	b.offsets = map[string]map[string]map[int32]int64{}
	for key, queues := range table.OffsetTable {
		topic, group, _ := strings.Cut(key, "@")
		if b.offsets[topic] == nil {
			b.offsets[topic] = map[string]map[int32]int64{}
		}
		b.offsets[topic][group] = queues
		if former := before[topic][group]; former != nil && !maps.Equal(former, queues) {
			b.progressed[subscription{group, topic}] = time.Now()
		}
	}
	return nil
}

// readConsumers asks about every consumer group. QUERY_TOPIC_CONSUME_BY_WHO of RocketMQ 5.3.3 misses the consumer
// groups without offsets, such as those that broadcast.
func (b *Broker) readConsumers(ctx context.Context) error {
	if time.Since(b.consumersRead) < consumersEvery {
		return nil
	}
	online := map[string]remoting.ConsumerConnections{}
	for group := range b.groups {
		var members remoting.ConsumerConnections
		err := b.read(ctx, remoting.RequestGetConsumerConnectionList, &members, "consumerGroup", group)
		if err != nil && !responded(err, remoting.ResponseConsumerNotOnline) {
			return err
		}
		if len(members.ConnectionSet) > 0 {
			online[group] = members
		}
	}
	b.online = online
	b.consumersRead = time.Now()
	return nil
}

// Topic returns a topic's settings as the broker has them.
func (b *Broker) Topic(name string) (remoting.TopicConfig, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, exists := b.topics[name]
	return t, exists
}

// Group returns the settings of an application's consumer group.
func (b *Broker) Group(name string) (remoting.SubscriptionGroupConfig, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g, exists := b.groups[name]
	return g, exists
}

func (b *Broker) topicNames() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.topics))
}

// ApplicationTopics returns the sorted names of the topics that can be moved.
func (b *Broker) ApplicationTopics() []string {
	return slices.DeleteFunc(b.topicNames(), b.IsInternal)
}

// IsInternal reports whether a topic belongs to RocketMQ itself or to a consumer group.
func (b *Broker) IsInternal(topic string) bool {
	own := []string{b.Name, b.Cluster, b.Cluster + record.ReplySuffix, b.Properties["msgTraceTopicName"],
		"DefaultHeartBeatSyncerTopic", "CHECKPOINT_TOPIC"}
	return record.IsSystemTopic(topic) || record.OfGroup(topic) || slices.Contains(own, topic)
}

// IsStatic reports whether a topic has logical queues, which RocketMQ maps to its brokers.
func (b *Broker) IsStatic(topic string) bool { return b.static[topic] != nil }

// Forbids reports whether an operator has forbidden a consumer group to read a topic.
func (b *Broker) Forbids(group, topic string) bool { return b.forbidden[group][topic] != 0 }
