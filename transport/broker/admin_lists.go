package broker

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// putTopics serves UPDATE_AND_CREATE_TOPIC_LIST of 5.x: all are checked before the first is changed.
func (b *Broker) putTopics(r transport.Responder, cmd *remoting.Command) {
	var in struct {
		Topics []remoting.TopicConfig `json:"topicConfigList"`
	}
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		answer.BadRequest(r, fmt.Errorf("%w: topic list: %w", remoting.ErrBody, err))
		return
	}
	puts, attributes := make([]any, len(in.Topics)), make([]kvChange, len(in.Topics))
	for i, t := range in.Topics {
		t.Order = false // see putTopic
		f := b.checkTopicConfig(&t.TopicConfig)
		if f == nil {
			attributes[i], f = b.alterAttributes(t.TopicName, t.Attributes)
		}
		if f != nil {
			answer.Refused(r, f)
			return
		}
		puts[i] = command.TopicPut{Topic: t.TopicConfig, Millis: b.svc.Now().UnixMilli()}
	}
	for _, c := range attributes {
		if f := b.putKV(c); f != nil {
			answer.Refused(r, f)
			return
		}
	}
	b.applyAll(r, command.KindTopicPut, puts)
}

// putGroups serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST of 5.x likewise.
func (b *Broker) putGroups(r transport.Responder, cmd *remoting.Command) {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		answer.BadRequest(r, fmt.Errorf("%w: group list: %w", remoting.ErrBody, err))
		return
	}
	puts, extensions := make([]any, len(in.Groups)), make([]kvChange, len(in.Groups))
	for i := range in.Groups {
		f := b.checkGroupConfig(&in.Groups[i].GroupConfig)
		if f == nil {
			extensions[i], f = b.changeExtensions(&in.Groups[i])
		}
		if f != nil {
			answer.Refused(r, f)
			return
		}
		puts[i] = command.GroupPut{Group: in.Groups[i].GroupConfig, Millis: b.svc.Now().UnixMilli()}
	}
	for _, c := range extensions {
		if f := b.putKV(c); f != nil {
			answer.Refused(r, f)
			return
		}
	}
	b.applyAll(r, command.KindGroupPut, puts)
}

// oneGroup serves GET_SUBSCRIPTIONGROUP_CONFIG of 5.x.
func (b *Broker) oneGroup(r transport.Responder, cmd *remoting.Command) {
	name := cmd.GetString("group")
	g, ok := b.svc.Tables.Group(name)
	if !ok {
		r.ReplyError(remoting.ResponseSubscriptionGroupNotExist, "the consumer group["+name+"] not exist")
		return
	}
	extensions, _ := b.svc.Tables.KV(metadata.GroupSettingsNamespace, name)
	answer.JSON(r, withExtensions(g, extensions))
}

// topicsOfGroup serves QUERY_TOPICS_BY_CONSUMER of 5.x: those in which the group has offsets.
func (b *Broker) topicsOfGroup(r transport.Responder, cmd *remoting.Command) {
	body := remoting.TopicList{TopicList: slices.Sorted(maps.Keys(b.svc.Tables.GroupOffsets(cmd.GetString("group"))))}
	answer.Body(r, body.Encode())
}

// subscriptionOf serves QUERY_SUBSCRIPTION_BY_CONSUMER of 5.x; a group that does not subscribe to
// the topic now has none.
func (b *Broker) subscriptionOf(r transport.Responder, cmd *remoting.Command) {
	name, topic := cmd.GetString("group"), cmd.GetString("topic")
	out := struct {
		Group        string                     `json:"group"`
		Subscription *remoting.SubscriptionData `json:"subscriptionData,omitempty"`
		Topic        string                     `json:"topic"`
	}{Group: name, Topic: topic}
	if sub, ok := b.cfg.Groups.Subscription(name, topic); ok {
		data := wireSubscription(sub)
		out.Subscription = &data
	}
	if out.Subscription != nil || !b.looksElsewhere(cmd, false) {
		answer.JSON(r, out)
		return
	}
	if !b.leader.Go(func() {
		if _, as := b.consumersElsewhere(b.ctx, name); as != nil {
			if data, ok := as.SubscriptionTable[topic]; ok {
				out.Subscription = &data
			}
		}
		answer.JSON(r, out)
	}) {
		answer.Busy(r)
	}
}

func wireSubscription(s *clients.Subscription) remoting.SubscriptionData {
	return remoting.SubscriptionData{
		ClassFilterMode: s.ClassFilter,
		CodeSet:         s.Codes,
		ExpressionType:  s.ExpressionType,
		SubString:       s.SubString,
		SubVersion:      s.Version,
		TagsSet:         s.Tags,
		Topic:           s.Topic,
	}
}

// nothingToClean serves CLEAN_EXPIRED_CONSUMEQUEUE and CLEAN_UNUSED_TOPIC: raftmq cleans up by
// itself, and queues of deleted topics keep their offsets forever.
func (b *Broker) nothingToClean(r transport.Responder, _ *remoting.Command) { answer.Success(r) }
