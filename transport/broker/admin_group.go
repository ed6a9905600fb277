package broker

import (
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// putGroup serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP. Fields that the body leaves out have RocketMQ's defaults.
func (b *Broker) putGroup(r transport.Responder, cmd *remoting.Command) {
	var in remoting.SubscriptionGroupConfig
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	f := b.checkGroupConfig(&in.GroupConfig)
	if f == nil {
		var extensions kvChange
		if extensions, f = b.changeExtensions(&in); f == nil {
			f = b.putKV(extensions)
		}
	}
	if f != nil {
		answer.Refused(r, f)
		return
	}
	b.apply(r, "", command.KindGroupPut, command.GroupPut{Group: in.GroupConfig, Millis: b.svc.Now().UnixMilli()})
}

// checkGroupConfig rejects invalid settings of a group.
func (b *Broker) checkGroupConfig(g *command.GroupConfig) *answer.Refusal {
	if f := b.checkGroup(g.GroupName); f != nil {
		return f
	}
	if g.RetryQueueNums > maxTopicQueues {
		return answer.Refuse(remoting.ResponseSystemError, "retryQueueNums %d is more than %d", g.RetryQueueNums,
			maxTopicQueues)
	}
	return nil
}

// deleteGroup serves DELETE_SUBSCRIPTIONGROUP; an unknown group is deleted already.
func (b *Broker) deleteGroup(r transport.Responder, cmd *remoting.Command) {
	settings := kvChange{namespace: metadata.GroupSettingsNamespace, key: cmd.GetString("groupName")}
	settings.was, _ = b.svc.Tables.KV(settings.namespace, settings.key)
	if f := b.putKV(settings); f != nil {
		answer.Refused(r, f)
		return
	}
	d := command.GroupDelete{
		Group:         cmd.GetString("groupName"),
		Millis:        b.svc.Now().UnixMilli(),
		RemoveOffsets: messaging.IsTrue(cmd.Get("removeOffset")) || messaging.IsTrue(cmd.Get("cleanOffset")),
	}
	b.apply(r, "", command.KindGroupDelete, d, metadata.ErrNoGroup)
}

// allGroups serves GET_ALL_SUBSCRIPTIONGROUP_CONFIG.
func (b *Broker) allGroups(r transport.Responder, cmd *remoting.Command) {
	groups, version := b.svc.Tables.Groups()
	body := remoting.SubscriptionGroupTable{
		DataVersion:            remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		SubscriptionGroupTable: make(map[string]remoting.SubscriptionGroupConfig, len(groups)),
	}
	extensions := b.svc.Tables.KVNamespace(metadata.GroupSettingsNamespace)
	for _, g := range groups {
		if b.cfg.Access.ListsGroup(cmd, g.GroupName) {
			body.SubscriptionGroupTable[g.GroupName] = withExtensions(g, extensions[g.GroupName])
		}
	}
	answer.Body(r, body.Encode())
}

// consumeStats serves GET_CONSUME_STATS: for each read queue of the topics in which the group has
// offsets (or of the one named) where the queue ends and where the group is.
func (b *Broker) consumeStats(r transport.Responder, cmd *remoting.Command) {
	name := cmd.GetString("consumerGroup")
	offsets := b.svc.Tables.GroupOffsets(name)
	topics := slices.Sorted(maps.Keys(offsets))
	if only := cmd.GetString("topic"); only != "" {
		topics = []string{only}
	}
	_, online := b.cfg.Groups.Consumer(name)
	body := remoting.ConsumeStats{
		PullOffsets: cmd.Version >= remoting.Version5_0_0,
		Lags:        messaging.IsTrue(cmd.Get(remoting.LagField)),
	}
	for _, topic := range topics {
		t, ok := b.svc.Tables.Topic(topic)
		if _, subscribed := b.cfg.Groups.Subscription(name, topic); !ok || online && !subscribed {
			continue
		}
		body.ConsumeTPS += b.consumeTPS(name, topic)
		for q := range t.ReadQueueNums {
			body.OffsetTable = append(body.OffsetTable, b.queueConsumeStats(topic, q, offsets[topic][q]))
		}
	}
	answer.Body(r, body.Encode())
}

func (b *Broker) queueConsumeStats(topic string, id int32, consumed int64) remoting.QueueConsumeStats {
	span := b.svc.Span(topic, id)
	last := int64(0)
	if consumed > span.Floor {
		last = max(b.svc.Store.StoreTimeAt(topic, id, consumed-1), 0)
	}
	return remoting.QueueConsumeStats{
		Queue:          b.queue(topic, id),
		BrokerOffset:   span.End,
		ConsumerOffset: max(consumed, span.Floor),
		Lag:            span.Lag(consumed),
		LastTimestamp:  last,
	}
}

func connectionsOf(members []clients.Client) []connectionJSON {
	out := make([]connectionJSON, len(members))
	for i, m := range members {
		out[i] = connectionJSON{m.Conn.RemoteAddr().String(), m.ID, remoting.LanguageName(m.Language), m.Version}
	}
	return out
}

// consumerConnections serves GET_CONSUMER_CONNECTION_LIST.
func (b *Broker) consumerConnections(r transport.Responder, cmd *remoting.Command) {
	name := cmd.GetString("consumerGroup")
	mine := b.connectionsOfGroup(name)
	if !b.looksElsewhere(cmd, mine != nil) {
		replyConnections(r, name, mine)
		return
	}
	if !b.leader.Go(func() {
		found, as := b.consumersElsewhere(b.ctx, name)
		if mine == nil && as != nil {
			mine, as.ConnectionSet = as, nil
		}
		for _, c := range found {
			mine.ConnectionSet = append(mine.ConnectionSet, c.connectionJSON)
		}
		replyConnections(r, name, mine)
	}) {
		answer.Busy(r)
	}
}

func replyConnections(r transport.Responder, name string, all *consumerConnectionsJSON) {
	if all == nil || len(all.ConnectionSet) == 0 {
		r.ReplyError(remoting.ResponseConsumerNotOnline, "the consumer group["+name+"] not online")
		return
	}
	answer.JSON(r, all)
}

// connectionsOfGroup returns the group's connections that this node knows, nil if it knows none.
func (b *Broker) connectionsOfGroup(name string) *consumerConnectionsJSON {
	info, ok := b.cfg.Groups.Consumer(name)
	if !ok {
		return nil
	}
	table := make(map[string]remoting.SubscriptionData, len(info.Subscriptions))
	for _, s := range info.Subscriptions {
		table[s.Topic] = wireSubscription(s)
	}
	return &consumerConnectionsJSON{connectionsOf(info.Members), info.FromWhere, info.Type, info.Model, table}
}
