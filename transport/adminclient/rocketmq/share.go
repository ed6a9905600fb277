package rocketmq

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// workingTime is for how long after its last progress a consumer group counts as running. The broker does not list the
// consumers behind a proxy.
const workingTime = 30 * time.Second

// queues has the first offset and the end of each queue of a topic.
type queues map[int32]remoting.TopicStats

// queues returns none for a topic that the broker lacks.
func (b *Broker) queues(ctx context.Context, topic string) (queues, error) {
	config, exists := b.Topic(topic)
	if !exists {
		return nil, nil
	}
	var stats remoting.TopicStatsTable
	if err := b.read(ctx, remoting.RequestGetTopicStatsInfo, &stats, "topic", topic); err != nil {
		return nil, err
	}
	all := queues{}
	for _, q := range stats.OffsetTable {
		all[q.Queue.QueueID] = q
	}
	for id := int32(len(all)); id < config.ReadQueueNums; id++ { // RocketMQ 4 has listed only the write queues.
		first, err := b.offset(ctx, remoting.RequestGetMinOffset, topic, id)
		if err != nil {
			return nil, err
		}
		end, err := b.offset(ctx, remoting.RequestGetMaxOffset, topic, id)
		if err != nil {
			return nil, err
		}
		all[id] = remoting.TopicStats{MinOffset: max(first, 0), MaxOffset: end}
	}
	return all, nil
}

func (b *Broker) offset(ctx context.Context, code int32, topic string, id int32, fields ...string) (int64, error) {
	resp, err := b.ask(ctx, code, nil, append(fields, "topic", topic, "queueId", fmt.Sprint(id))...)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(resp.GetString("offset"), 10, 64)
}

// after counts the messages from some offsets on. A queue without an offset counts whole.
func (all queues) after(offsets map[int32]int64) (n int64) {
	for id, q := range all {
		n += max(q.MaxOffset-max(offsets[id], q.MinOffset), 0)
	}
	return n
}

// Share is api.GetShare.
func (b *Broker) Share(ctx context.Context, topic string) (api.ShareDetails, error) {
	config, exists := b.Topic(topic)
	if !exists {
		return api.ShareDetails{}, nil
	}
	s := api.ShareDetails{Unread: map[string]int64{}, Abandoned: map[string]int64{}, Members: map[string][]string{}}
	s.Topic.TopicConfig = config.TopicConfig
	settings.OfTopics.ReadAttributes(&s.Topic.Topic, config.Attributes)
	s.Topic.State, s.RefusingMillis = b.state(config)
	own, err := b.queues(ctx, topic)
	if err != nil {
		return s, err
	}
	for _, q := range own {
		s.Stored += q.MaxOffset
	}
	s.Topic.Used = s.Stored > 0
	for _, group := range b.groupsOf(topic) {
		if err := b.addConsumers(ctx, &s, group, own); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (b *Broker) state(t remoting.TopicConfig) (_ command.ShareState, pausedMillis int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.Perm&remoting.PermWrite != 0 {
		return command.ShareOpen, 0
	}
	if since, paused := b.pausedAt[t.TopicName]; paused {
		return command.SharePaused, time.Since(since).Milliseconds()
	}
	return command.ShareClosed, time.Since(b.found).Milliseconds()
}

// groupsOf names the consumer groups that have offsets or a mode in a topic, or subscribe to it now.
func (b *Broker) groupsOf(topic string) []string {
	names := slices.Collect(maps.Keys(b.offsets[topic]))
	names = slices.AppendSeq(names, maps.Keys(b.modes.ByTopicAndGroup[topic]))
	for group, members := range b.online {
		if _, subscribes := members.SubscriptionTable[topic]; subscribes {
			names = append(names, group)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(group string) bool {
		_, exists := b.Group(group)
		return !exists
	})
}

func (b *Broker) mode(group, topic string) settings.Mode {
	if m, set := b.modes.ByTopicAndGroup[topic][group]; set {
		return settings.Mode{Pop: m.Mode == remoting.ModePop, Share: m.Share}
	}
	if b.Properties["defaultMessageRequestMode"] == remoting.ModePop {
		return settings.Mode{Pop: true, Share: int32(b.Properties.Number("defaultPopShareQueueNum"))}
	}
	return settings.Mode{}
}

// popRetryTopics returns both names that the topic of a consumer group's POP retries can have.
func popRetryTopics(group, topic string) []string {
	return []string{record.PopRetryTopic(group, topic), record.RetryPrefix + group + "+" + topic}
}

// addConsumers adds a consumer group to a share.
func (b *Broker) addConsumers(ctx context.Context, s *api.ShareDetails, group string, own queues) error {
	topic := s.Topic.TopicName
	members, online := b.online[group]
	_, subscribes := members.SubscriptionTable[topic]
	for _, c := range members.ConnectionSet {
		if subscribes {
			s.Members[group] = append(s.Members[group], c.ClientID)
		}
	}
	config, _ := b.Group(group)
	g := api.CatalogGroup{Group: config.Settings()}
	if members.MessageModel == remoting.Broadcasting {
		if subscribes {
			s.Broadcasts = true
			s.Broadcasters = append(s.Broadcasters, g)
			return b.addBroadcasting(ctx, s, group, own)
		}
		return nil
	}
	g.Modes = map[string]settings.Mode{topic: b.mode(group, topic)}
	s.Consumers = append(s.Consumers, g)
	offsets, begun := b.offsets[topic][group]
	if !begun && s.Hidden() { // It has begun after the topic had moved.
		return nil
	}
	unread, err := b.unread(ctx, subscription{group, topic}, s.Members[group], own, offsets)
	if err != nil {
		return err
	}
	for _, name := range popRetryTopics(group, topic) {
		retries, err := b.queues(ctx, name)
		if err != nil {
			return err
		}
		unread += retries.after(b.offsets[name][group])
	}
	switch {
	case unread == 0:
	case subscribes || time.Since(b.progressed[subscription{group, topic}]) < workingTime:
		s.Unread[group] = unread
	case online && members.ConsumeType != remoting.ConsumeActively: // A pull consumer can read any topic.
		s.Abandoned[group] = unread
	default:
		s.Unread[group] = unread
		s.Stopped = append(s.Stopped, group)
	}
	return nil
}

// addBroadcasting asks each consumer of a broadcasting consumer group how far it is. For a consumer that does not tell,
// all messages count as unread.
func (b *Broker) addBroadcasting(ctx context.Context, s *api.ShareDetails, group string, own queues) error {
	if s.Hidden() || own.after(nil) == 0 {
		return nil
	}
	for _, id := range s.Members[group] {
		progress := b.reportOf(ctx, group, id).progress
		offsets := map[int32]int64{}
		for q, offset := range progress {
			if q.Topic == s.Topic.TopicName && q.BrokerName == b.Name {
				offsets[q.QueueID] = offset
			}
		}
		unread, err := b.unread(ctx, subscription{group, s.Topic.TopicName}, []string{id}, own, offsets)
		if err != nil {
			return err
		}
		if unread > s.Unread[group] {
			s.Unread[group] = unread
		}
		if len(progress) == 0 && !slices.Contains(s.Stopped, group) {
			s.Stopped = append(s.Stopped, group)
		}
	}
	return nil
}

// report is what a consumer says about itself.
type report struct {
	progress remoting.ConsumerProgress
	info     remoting.ConsumerRunningInfo
}

// Decode reads the response to GET_CONSUMER_RUNNING_INFO.
func (r *report) Decode(body []byte) error {
	if err := r.progress.Decode(body); err != nil {
		return err
	}
	return r.info.Decode(body)
}

// reportOf asks a consumer once after each Refresh. The report is empty if the consumer does not respond.
func (b *Broker) reportOf(ctx context.Context, group, clientID string) report {
	ask, _ := b.reports.LoadOrStore([2]string{group, clientID}, sync.OnceValue(func() report {
		var r report
		err := b.read(ctx, remoting.RequestGetConsumerRunningInfo, &r, "consumerGroup", group,
			"clientId", clientID, "jstackEnable", "false")
		if err != nil {
			return report{}
		}
		return r
	}))
	return ask.(func() report)()
}
