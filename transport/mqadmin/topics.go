package mqadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// putTopic serves UPDATE_AND_CREATE_TOPIC. As in RocketMQ, the field "order" is ignored.
func (p *Processor) putTopic(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var h remoting.CreateTopicHeader
	badHeader := h.Decode(cmd)
	var change catalog.TopicChange
	if choice := cmd.GetString(remoting.StandbyField); choice != "" {
		change.Values = settings.Values{settings.Standby: choice}
	}
	change.TopicConfig = command.TopicConfig{
		TopicName:       h.Topic,
		ReadQueueNums:   h.ReadQueueNums,
		WriteQueueNums:  h.WriteQueueNums,
		Perm:            h.Perm,
		TopicFilterType: h.TopicFilterType,
		TopicSysFlag:    h.TopicSysFlag,
	}
	if ordered := cmd.Get(remoting.OrderedField); len(ordered) > 0 {
		change.Ordered = new(messaging.IsTrue(ordered))
	}
	var err error
	change.Attributes, err = catalog.ParseAttributeChanges(cmd.GetString("attributes"))
	if err = cmp.Or(p.catalog.CheckTopicName(h.Topic), badHeader, err); err == nil {
		err = p.changeTopics(ctx, change)
	}
	if err != nil {
		return result(err)
	}
	resp := &remoting.Command{Remark: answer.RemarkNoCode}
	for _, field := range []string{remoting.StandbyField, remoting.OrderedField} {
		if value := cmd.GetString(field); value != "" {
			resp.Set(field, value)
		}
	}
	return resp
}

// changeTopics makes the changes, and logs what they mean for the order of keys. RocketMQ's tools show nothing of a
// successful response, so the log is the only place for a warning.
func (p *Processor) changeTopics(ctx context.Context, changes ...catalog.TopicChange) error {
	before := make([]metadata.Topic, len(changes))
	for i, change := range changes {
		before[i], _ = p.tables.DescribeTopic(change.TopicName)
	}
	if err := p.catalog.PutTopics(ctx, changes...); err != nil {
		return err
	}
	for i, was := range before {
		is, _ := p.tables.DescribeTopic(changes[i].TopicName)
		switch {
		case was.MessageType == settings.Lite && is.MessageType != settings.Lite:
			p.svc.Logger.Warn("the topic is no longer of type LITE, so its bound consumer groups get no new messages",
				"topic", is.TopicName)
		case !is.Order && !settings.KeepsOrder(is.MessageType):
		case was.TopicName == "" && is.Closing.State == command.ShareClosed:
			p.svc.Logger.Warn("the new share of a FIFO or LITE topic is closed, because it would move keys; open it "+
				"with raftmq topic set --on --pause", "topic", is.TopicName)
		case was.TopicName != "" && is.Closing.State == command.ShareOpen && was.WriteQueueNums != is.WriteQueueNums:
			p.svc.Logger.Warn("keys move to other queues, so new messages can overtake unconsumed messages; "+
				"raftmq topic set --queues --pause keeps the order", "topic", is.TopicName)
		}
	}
	return nil
}

// putTopics serves UPDATE_AND_CREATE_TOPIC_LIST.
func (p *Processor) putTopics(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var in struct {
		Topics []remoting.TopicConfig `json:"topicConfigList"`
	}
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		return withExt(result(fmt.Errorf("%w: topic list: %w", remoting.ErrBody, err)))
	}
	changes := make([]catalog.TopicChange, len(in.Topics))
	for i, t := range in.Topics {
		changes[i] = catalog.TopicChange{TopicConfig: t.TopicConfig, Attributes: t.Attributes}
	}
	return result(p.changeTopics(ctx, changes...))
}

// deleteTopic serves DELETE_TOPIC_IN_BROKER.
func (p *Processor) deleteTopic(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	whole := messaging.IsTrue(cmd.Get(remoting.WholeTopicField))
	return result(p.catalog.DeleteTopic(ctx, cmd.GetString("topic"), whole))
}

// describeTopic returns a topic as RocketMQ's tools read it.
func (p *Processor) describeTopic(t command.TopicConfig) remoting.TopicConfig {
	all, _ := p.tables.DescribeTopic(t.TopicName)
	t.Order = all.Order
	return remoting.TopicConfig{TopicConfig: t, Attributes: all.Attributes()}
}

// allTopics serves GET_ALL_TOPIC_CONFIG.
func (p *Processor) allTopics(cmd *remoting.Command) *remoting.Command {
	topics, version := p.tables.Topics()
	body := &remoting.TopicConfigSerializeWrapper{
		DataVersion:      remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		TopicConfigTable: make(map[string]remoting.TopicConfig, len(topics)),
	}
	for _, t := range topics {
		if p.cfg.Access.Sees(cmd, t.TopicName) {
			body.TopicConfigTable[t.TopicName] = p.describeTopic(t)
		}
	}
	return withExt(encoded(body))
}

// withTopic answers with what f returns for the topic that a request names, if that exists.
func (p *Processor) withTopic(cmd *remoting.Command, f func(command.TopicConfig) *remoting.Command) *remoting.Command {
	if t, ok := p.tables.TopicBytes(cmd.Get("topic")); ok {
		return f(t)
	}
	return refusal(remoting.ResponseTopicNotExist, "topic[%s] not exist", cmd.Get("topic"))
}

// topicConfig serves GET_TOPIC_CONFIG.
func (p *Processor) topicConfig(cmd *remoting.Command) func(transport.Responder) {
	resp := p.withTopic(cmd, func(t command.TopicConfig) *remoting.Command { return encoded(new(p.describeTopic(t))) })
	for field, name := range map[string]string{
		remoting.DuplicatesField: stats.TopicDuplicates,
		remoting.InDoubtField:    stats.TopicInDoubt,
	} {
		if item := p.svc.Counts.Items.Find(name, cmd.GetString("topic")); item != nil {
			resp.Set(field, strconv.FormatInt(item.Value(), 10))
		}
	}
	p.nameBroadcasters(cmd, resp)
	if cmd.GetString(remoting.LevelField) != "" {
		t, _ := p.tables.DescribeTopic(cmd.GetString("topic"))
		resp.Set(remoting.LevelField, strconv.Itoa(int(p.tables.Level())))
		if t.Standby != "" {
			resp.Set(remoting.StandbyField, t.Standby)
		}
	}
	return func(r transport.Responder) { r.Reply(resp) }
}

// maxNamedBroadcasters keeps the header small if each process of an application has a consumer group of its own.
const maxNamedBroadcasters = 20

// nameBroadcasters sets remoting.BroadcastersField.
func (p *Processor) nameBroadcasters(cmd, resp *remoting.Command) {
	topic := cmd.GetString("topic")
	if len(p.tables.Shares(topic)) < 2 || !p.tables.StaysReadable(topic) {
		return
	}
	hidden := func(group string) bool { return !p.cfg.Access.SeesGroup(cmd, group) }
	if groups := slices.DeleteFunc(p.tables.Broadcasters(topic), hidden); len(groups) > 0 {
		resp.Set(remoting.BroadcastersField, strings.Join(groups[:min(len(groups), maxNamedBroadcasters)], ","))
	}
}

// topicStats serves GET_TOPIC_STATS_INFO.
func (p *Processor) topicStats(cmd *remoting.Command) *remoting.Command {
	return p.withTopic(cmd, func(t command.TopicConfig) *remoting.Command {
		body := &remoting.TopicStatsTable{}
		for q := range queuesOf(t) {
			span := p.svc.Span(t.TopicName, q)
			body.OffsetTable = append(body.OffsetTable, remoting.TopicStats{
				Queue:               p.queue(t.TopicName, q),
				LastUpdateTimestamp: max(p.svc.StoreTime(t.TopicName, q, span.End-1), 0),
				MaxOffset:           span.End,
				MinOffset:           span.First,
			})
		}
		return encoded(body)
	})
}

// queuesOf returns how many queues of a topic can be written or read. The two numbers differ while the number of queues
// is being reduced.
func queuesOf(t command.TopicConfig) int32 { return max(t.WriteQueueNums, t.ReadQueueNums) }

// queue names a queue of this broker.
func (p *Processor) queue(topic string, id int32) remoting.MessageQueue {
	return remoting.MessageQueue{BrokerName: p.svc.RegisteredName(), QueueID: id, Topic: topic}
}

// groupsOfTopic serves QUERY_TOPIC_CONSUME_BY_WHO with the groups that subscribe now and those that have offsets.
func (p *Processor) groupsOfTopic(cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	names := slices.AppendSeq(append([]string{}, p.cfg.Clients.GroupsOfTopic(topic)...),
		maps.Keys(p.tables.TopicOffsets(topic)))
	names = append(names, p.tables.LiteGroups()[topic]...)
	names = slices.DeleteFunc(names, func(g string) bool { return !p.cfg.Access.SeesGroup(cmd, g) })
	slices.Sort(names)
	return asJSON(map[string][]string{"groupList": slices.Compact(names)})
}

// systemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_BROKER.
func (p *Processor) systemTopics(*remoting.Command) *remoting.Command {
	names := append([]string{p.svc.ClusterName, p.svc.BrokerName, p.svc.ClusterName + record.ReplySuffix},
		record.ReservedTopics...)
	slices.Sort(names)
	return encoded(&remoting.TopicList{TopicList: names})
}

// refuseStaticTopic serves UPDATE_AND_CREATE_STATIC_TOPIC. The remark begins as for every unsupported request.
func refuseStaticTopic(cmd *remoting.Command) *remoting.Command {
	return refusal(remoting.ResponseRequestCodeNotSupported, " request type %d not supported: RaftMQ has no static "+
		"topics. RocketMQ Streams also runs with an ordinary topic (docs/applications/frameworks.md); "+
		"create it with: %s", cmd.Code, suggest.Command("topic create", cmd.GetString("topic"), "--queues 8"))
}
