package mqadmin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

const maxTopicQueues = 65_535

// putTopic serves UPDATE_AND_CREATE_TOPIC. As in RocketMQ, the field "order" is ignored: a topic is ordered if it has
// an entry in metadata.OrderNamespace.
func (a *Admin) putTopic(cmd *remoting.Command) *remoting.Command {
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
	choice := cmd.GetString(remoting.StandbyField)
	attributes, badAttributes := a.alterAttributes(t.TopicName, parseAttributes(cmd.GetString("attributes")))
	badAttributes = cmp.Or(repeatedAttribute(cmd.GetString("attributes")), badAttributes)
	standby, badChoice := a.standbyEntry(t.TopicName, choice)
	err := cmp.Or(a.checkTopicName(t.TopicName), badHeader, checkTopicConfig(&t), badAttributes, badChoice)
	if err == nil {
		err = a.putEntries(attributes, standby)
	}
	if err == nil {
		err = final(a.change(command.KindTopicPut, command.TopicPut{Topic: t, Millis: a.svc.Now().UnixMilli()}))
	}
	if err != nil {
		return result(err)
	}
	resp := &remoting.Command{Remark: answer.RemarkNoCode}
	if choice != "" {
		resp.Set(remoting.StandbyField, choice)
	}
	return resp
}

// putTopics serves UPDATE_AND_CREATE_TOPIC_LIST. It checks all topics before it changes the first.
func (a *Admin) putTopics(cmd *remoting.Command) *remoting.Command {
	var in struct {
		Topics []remoting.TopicConfig `json:"topicConfigList"`
	}
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		return withExt(result(fmt.Errorf("%w: topic list: %w", remoting.ErrBody, err)))
	}
	puts, attributes := make([]any, len(in.Topics)), make([]entry, len(in.Topics))
	for i, t := range in.Topics {
		var err error
		t.Order = false // see putTopic
		attributes[i], err = a.alterAttributes(t.TopicName, t.Attributes)
		if err = cmp.Or(a.checkTopicName(t.TopicName), checkTopicConfig(&t.TopicConfig), err); err != nil {
			return result(err)
		}
		puts[i] = command.TopicPut{Topic: t.TopicConfig, Millis: a.svc.Now().UnixMilli()}
	}
	return a.putList(attributes, command.KindTopicPut, puts)
}

func checkTopicConfig(t *command.TopicConfig) error {
	switch {
	case min(t.ReadQueueNums, t.WriteQueueNums) < 0 || queuesOf(*t) > maxTopicQueues:
		return fmt.Errorf("readQueueNums %d and writeQueueNums %d must be between 0 and %d", t.ReadQueueNums,
			t.WriteQueueNums, maxTopicQueues)
	case t.Perm < 0 || t.Perm > 15:
		return fmt.Errorf("perm %d must be a sum of 1 (inherit), 2 (write), 4 (read) and 8 (priority)", t.Perm)
	case t.TopicFilterType != remoting.FilterSingleTag && t.TopicFilterType != remoting.FilterMultiTag:
		return fmt.Errorf("topicFilterType = [%s] value invalid", t.TopicFilterType)
	}
	return nil
}

// checkTopicName refuses illegal names, and those of topics that only the broker creates.
func (a *Admin) checkTopicName(name string) error {
	if err := messaging.CheckTopicName(name); err != nil || !a.svc.Tables.IsSystemTopic(name) {
		return err
	}
	return answer.Refuse(remoting.ResponseSystemError, "The topic[%s] is conflict with system topic.", name)
}

// standbyEntry returns a topic's choice of a standby name after a request with remoting.StandbyField.
func (a *Admin) standbyEntry(topic, choice string) (e entry, err error) {
	e = entry{namespace: metadata.StandbyNamespace, key: topic}
	switch {
	case choice == "":
		e.value, _ = a.svc.Tables.KV(e.namespace, topic)
	case a.svc.Tables.Level() < command.LevelStandbyChoice:
		err = fmt.Errorf("a choice of standby names by topic needs feature level %d: "+
			"run raftmq cluster upgrade when all nodes have this version", command.LevelStandbyChoice)
	case choice == "true" || choice == "false":
		e.value = choice
	case choice != "auto":
		err = fmt.Errorf("%s is %q; allowed: true, false, auto", remoting.StandbyField, choice)
	}
	return e, err
}

// deleteTopic serves DELETE_TOPIC_IN_BROKER. Deleting an unknown topic succeeds.
func (a *Admin) deleteTopic(cmd *remoting.Command) *remoting.Command {
	name := cmd.GetString("topic")
	err := a.checkTopicName(name)
	if err == nil {
		err = a.putEntries(entry{metadata.AttributesNamespace, name, ""}, entry{metadata.StandbyNamespace, name, ""})
	}
	if err == nil {
		err = final(a.change(command.KindTopicDelete, command.TopicDelete{
			Topic:  name,
			Millis: a.svc.Now().UnixMilli(),
			Whole:  messaging.IsTrue(cmd.Get(remoting.WholeTopicField)),
		}))
	}
	if errors.Is(err, metadata.ErrNoTopic) || errors.Is(err, metadata.ErrRetriesOfOthers) {
		err = nil
	}
	return result(err)
}

// describeTopic adds to a topic what the KV table has about it.
func (a *Admin) describeTopic(t command.TopicConfig) remoting.TopicConfig {
	_, t.Order = a.svc.Tables.KV(metadata.OrderNamespace, t.TopicName)
	attributes, _ := a.svc.Tables.KV(metadata.AttributesNamespace, t.TopicName)
	return remoting.TopicConfig{TopicConfig: t, Attributes: parseAttributes(attributes)}
}

// allTopics serves GET_ALL_TOPIC_CONFIG.
func (a *Admin) allTopics(cmd *remoting.Command) *remoting.Command {
	topics, version := a.svc.Tables.Topics()
	body := &remoting.TopicConfigSerializeWrapper{
		DataVersion:      remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		TopicConfigTable: make(map[string]remoting.TopicConfig, len(topics)),
	}
	for _, t := range topics {
		if a.cfg.Access.Sees(cmd, t.TopicName) {
			body.TopicConfigTable[t.TopicName] = a.describeTopic(t)
		}
	}
	return withExt(encoded(body))
}

// withTopic answers with what f returns for the topic that a request names, if that exists.
func (a *Admin) withTopic(cmd *remoting.Command, f func(command.TopicConfig) *remoting.Command) *remoting.Command {
	if t, ok := a.svc.Tables.TopicBytes(cmd.Get("topic")); ok {
		return f(t)
	}
	return refusal(remoting.ResponseTopicNotExist, "topic[%s] not exist", cmd.Get("topic"))
}

// topicConfig serves GET_TOPIC_CONFIG.
func (a *Admin) topicConfig(cmd *remoting.Command) func(transport.Responder) {
	resp := a.withTopic(cmd, func(t command.TopicConfig) *remoting.Command { return encoded(new(a.describeTopic(t))) })
	for field, name := range map[string]string{
		remoting.DuplicatesField: stats.TopicDuplicates,
		remoting.InDoubtField:    stats.TopicInDoubt,
	} {
		if item := a.svc.Counts.Items.Find(name, cmd.GetString("topic")); item != nil {
			resp.Set(field, strconv.FormatInt(item.Value(), 10))
		}
	}
	return func(r transport.Responder) { r.Reply(resp) }
}

// topicStats serves GET_TOPIC_STATS_INFO.
func (a *Admin) topicStats(cmd *remoting.Command) *remoting.Command {
	return a.withTopic(cmd, func(t command.TopicConfig) *remoting.Command {
		body := &remoting.TopicStatsTable{}
		for q := range queuesOf(t) {
			span := a.svc.Span(t.TopicName, q)
			body.OffsetTable = append(body.OffsetTable, remoting.TopicStats{
				Queue:               a.queue(t.TopicName, q),
				LastUpdateTimestamp: max(a.svc.StoreTime(t.TopicName, q, span.End-1), 0),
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
func (a *Admin) queue(topic string, id int32) remoting.MessageQueue {
	return remoting.MessageQueue{BrokerName: a.svc.BrokerName, QueueID: id, Topic: topic}
}

// groupsOfTopic serves QUERY_TOPIC_CONSUME_BY_WHO with the groups that subscribe now and those that have offsets.
func (a *Admin) groupsOfTopic(cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	names := slices.AppendSeq(append([]string{}, a.cfg.Groups.GroupsOfTopic(topic)...),
		maps.Keys(a.svc.Tables.TopicOffsets(topic)))
	names = slices.DeleteFunc(names, func(g string) bool { return !a.cfg.Access.SeesGroup(cmd, g) })
	slices.Sort(names)
	return asJSON(map[string][]string{"groupList": slices.Compact(names)})
}

// systemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_BROKER.
func (a *Admin) systemTopics(*remoting.Command) *remoting.Command {
	names := append([]string{a.svc.ClusterName, a.svc.BrokerName, a.svc.ClusterName + record.ReplySuffix},
		record.ReservedTopics...)
	slices.Sort(names)
	return encoded(&remoting.TopicList{TopicList: names})
}
