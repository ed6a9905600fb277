package broker

import (
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

const maxTopicQueues = 65_535

// putTopic serves UPDATE_AND_CREATE_TOPIC (RocketMQ AdminBrokerProcessor.updateAndCreateTopic). Like
// there, the field order is ignored: a topic is ordered if it has an
// entry in metadata.OrderNamespace, which a RocketMQ broker learns from its name server.
func (b *Broker) putTopic(r transport.Responder, cmd *remoting.Command) {
	t, f := b.topicConfigOf(cmd)
	choice := cmd.GetString(remoting.StandbyField)
	var attributes, standby kvChange
	if f == nil {
		attributes, f = b.alterAttributes(t.TopicName, splitAttributes(cmd.GetString("attributes")))
	}
	if f == nil {
		standby, f = b.standbyChange(t.TopicName, choice)
	}
	if f == nil {
		f = b.putKV(attributes)
	}
	if f == nil {
		f = b.putKV(standby)
	}
	if f != nil {
		answer.Refused(r, f)
		return
	}
	success := &remoting.Command{Remark: answer.RemarkNoCode}
	if choice != "" {
		success.Set(remoting.StandbyField, choice)
	}
	b.applyAnswering(r, success, command.KindTopicPut, command.TopicPut{Topic: t, Millis: b.svc.Now().UnixMilli()})
}

func (b *Broker) topicConfigOf(cmd *remoting.Command) (command.TopicConfig, *answer.Refusal) {
	var h remoting.CreateTopicHeader
	badHeader := h.Decode(cmd)
	t := command.TopicConfig{
		TopicName:       h.Topic,
		ReadQueueNums:   h.ReadQueueNums,
		WriteQueueNums:  h.WriteQueueNums,
		Perm:            h.Perm,
		TopicFilterType: h.TopicFilterType,
		TopicSysFlag:    h.TopicSysFlag,
	}
	if f := b.checkOwnTopic(t.TopicName); f != nil {
		return t, f
	}
	if badHeader != nil {
		return t, answer.Refuse(remoting.ResponseSystemError, "%v", badHeader)
	}
	return t, b.checkTopicConfig(&t)
}

// checkTopicConfig rejects invalid settings of a topic.
func (b *Broker) checkTopicConfig(t *command.TopicConfig) *answer.Refusal {
	if f := b.checkOwnTopic(t.TopicName); f != nil {
		return f
	}
	switch {
	case t.ReadQueueNums < 0 || t.ReadQueueNums > maxTopicQueues,
		t.WriteQueueNums < 0 || t.WriteQueueNums > maxTopicQueues:
		return answer.Refuse(remoting.ResponseSystemError,
			"readQueueNums %d and writeQueueNums %d must be between 0 and %d",
			t.ReadQueueNums, t.WriteQueueNums, maxTopicQueues)
	case t.Perm < 0 || t.Perm > 15:
		return answer.Refuse(remoting.ResponseSystemError,
			"perm %d must be a sum of 1 (inherit), 2 (write), 4 (read) and 8 (priority)", t.Perm)
	case t.TopicFilterType != remoting.FilterSingleTag && t.TopicFilterType != remoting.FilterMultiTag:
		return answer.Refuse(remoting.ResponseSystemError, "topicFilterType = [%s] value invalid", t.TopicFilterType)
	}
	return nil
}

// checkOwnTopic rejects illegal names and those of topics that only the broker creates
// (TopicValidator.isSystemTopic).
func (b *Broker) checkOwnTopic(name string) *answer.Refusal {
	if err := messaging.CheckTopicName(name); err != nil {
		return refusalOf(err)
	}
	if b.svc.Tables.IsSystemTopic(name) {
		return answer.Refuse(remoting.ResponseSystemError, "The topic[%s] is conflict with system topic.", name)
	}
	return nil
}

// deleteTopic serves DELETE_TOPIC_IN_BROKER; an unknown topic is deleted already.
func (b *Broker) deleteTopic(r transport.Responder, cmd *remoting.Command) {
	name := cmd.GetString("topic")
	if f := b.checkOwnTopic(name); f != nil {
		answer.Refused(r, f)
		return
	}
	for _, namespace := range []string{metadata.AttributesNamespace, metadata.StandbyNamespace} {
		was, _ := b.svc.Tables.KV(namespace, name)
		if f := b.putKV(kvChange{namespace: namespace, key: name, was: was}); f != nil {
			answer.Refused(r, f)
			return
		}
	}
	b.apply(r, "", command.KindTopicDelete, command.TopicDelete{
		Topic:  name,
		Millis: b.svc.Now().UnixMilli(),
	}, metadata.ErrNoTopic)
}

// allTopics serves GET_ALL_TOPIC_CONFIG.
func (b *Broker) allTopics(r transport.Responder, cmd *remoting.Command) {
	topics, version := b.svc.Tables.Topics()
	body := remoting.TopicConfigSerializeWrapper{
		DataVersion:      remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		TopicConfigTable: make(map[string]remoting.TopicConfig, len(topics)),
	}
	ordered := b.svc.Tables.KVNamespace(metadata.OrderNamespace)
	attributes := b.svc.Tables.KVNamespace(metadata.AttributesNamespace)
	for _, t := range topics {
		if !b.cfg.Access.Sees(cmd, t.TopicName) {
			continue
		}
		_, t.Order = ordered[t.TopicName]
		body.TopicConfigTable[t.TopicName] = remoting.TopicConfig{
			TopicConfig: t,
			Attributes:  parseAttributes(attributes[t.TopicName]),
		}
	}
	r.Reply(&remoting.Command{Ext: []remoting.Field{}, Body: body.Encode()})
}

// topicConfig serves GET_TOPIC_CONFIG, which the 5.x tools ask before topicStatus and consumerProgress.
func (b *Broker) topicConfig(cmd *remoting.Command) func(transport.Responder) {
	name := cmd.GetString("topic")
	t, ok := b.svc.Tables.Topic(name)
	if !ok {
		return func(r transport.Responder) {
			r.ReplyError(remoting.ResponseTopicNotExist, "topic["+name+"] not exist")
		}
	}
	_, t.Order = b.svc.Tables.KV(metadata.OrderNamespace, name)
	attributes, _ := b.svc.Tables.KV(metadata.AttributesNamespace, name)
	body := remoting.TopicConfig{TopicConfig: t, Attributes: parseAttributes(attributes)}
	return func(r transport.Responder) { answer.Body(r, body.Encode()) }
}

// topicStats serves GET_TOPIC_STATS_INFO: one entry for each queue that can be written or read.
func (b *Broker) topicStats(r transport.Responder, cmd *remoting.Command) {
	name := cmd.GetString("topic")
	t, ok := b.svc.Tables.Topic(name)
	if !ok {
		r.ReplyError(remoting.ResponseTopicNotExist, "topic["+name+"] not exist")
		return
	}
	var body remoting.TopicStatsTable
	for q := range queuesOf(t) {
		first, next := b.bounds(name, q)
		last := int64(0)
		if next > first {
			last = max(b.svc.Store.StoreTimeAt(name, q, next-1), 0)
		}
		body.OffsetTable = append(body.OffsetTable, remoting.TopicStats{
			Queue:               b.queue(name, q),
			LastUpdateTimestamp: last,
			MaxOffset:           next,
			MinOffset:           first,
		})
	}
	answer.Body(r, body.Encode())
}

// queuesOf is how many queues of a topic can be written or read. Fewer are written while the number
// of a topic's queues is being reduced.
func queuesOf(t command.TopicConfig) int32 { return max(t.WriteQueueNums, t.ReadQueueNums) }

// queue names a queue of this broker.
func (b *Broker) queue(topic string, id int32) remoting.MessageQueue {
	return remoting.MessageQueue{BrokerName: b.svc.BrokerName, QueueID: id, Topic: topic}
}

// groupsOfTopic serves QUERY_TOPIC_CONSUME_BY_WHO: groups that subscribe now, and those with offsets.
func (b *Broker) groupsOfTopic(r transport.Responder, cmd *remoting.Command) {
	topic := cmd.GetString("topic")
	names := map[string]struct{}{}
	for _, g := range b.cfg.Groups.GroupsOfTopic(topic) {
		names[g] = struct{}{}
	}
	for g := range b.svc.Tables.TopicOffsets(topic) {
		names[g] = struct{}{}
	}
	maps.DeleteFunc(names, func(g string, _ struct{}) bool { return !b.cfg.Access.SeesGroup(cmd, g) })
	list := slices.Sorted(maps.Keys(names))
	if list == nil {
		list = []string{}
	}
	answer.JSON(r, map[string][]string{"groupList": list})
}
