package broker

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// resetOffset serves INVOKE_BROKER_TO_RESET_OFFSET on the leader (Broker2Client.resetOffset of
// 4.9.4): the online consumers get the offsets at which to continue, and store them themselves.
func (b *Broker) resetOffset(r transport.Responder, cmd *remoting.Command) {
	var h remoting.ResetOffsetHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	offsets, f := b.resetTargets(&h, cmd.Version >= remoting.Version5_0_0)
	if f != nil {
		answer.Refused(r, f)
		return
	}
	members := b.cfg.Groups.Members(h.Group)
	var others []consumerAt
	if b.othersMayKnow(len(members) > 0) { // whichever node got the tool's request
		others, _ = b.consumersElsewhere(b.ctx, h.Group)
	}
	if len(members)+len(others) == 0 && cmd.Version >= remoting.Version5_0_0 {
		b.storeReset(r, h.Group, offsets)
		return
	}
	if len(members)+len(others) == 0 {
		r.ReplyError(remoting.ResponseConsumerNotOnline,
			"Consumer not online, so can not reset offset, Group: "+h.Group+" Topic: "+h.Topic+
				" Timestamp: "+strconv.FormatInt(h.Timestamp, 10))
		return
	}
	if f := anyTooOld(members, others); f != nil {
		answer.Refused(r, f)
		return
	}
	body := (&remoting.OffsetTable{OffsetTable: offsets}).Encode()
	tell := &remoting.Command{Code: remoting.RequestResetConsumerClientOffset, Body: body}
	if cmd.Language == remoting.LanguageCPP {
		tell.Body = (&remoting.ResetOffsetForC{OffsetTable: offsets}).Encode()
	}
	h.Force = false // as 4.9.4 does: the offsets are given
	h.Encode(tell)
	b.tellConsumers(h.Group, members, others, tell)
	r.Reply(&remoting.Command{Remark: answer.RemarkNoCode, Body: body})
}

// tellConsumers sends a one-way request to consumers of a group: members are connected to this node, others to
// other ones.
func (b *Broker) tellConsumers(name string, members []clients.Client, others []consumerAt, tell *remoting.Command) {
	for _, m := range members {
		c, ok := m.Conn.(oneWaySender)
		if !ok {
			continue
		}
		if err := c.SendOneWay(tell); err != nil {
			b.logger.Warn("could not notify a consumer of its new offsets", "group", name, "client", m.ID,
				"error", err)
		}
	}
	ctx, cancel := context.WithTimeout(b.ctx, leader.Patience)
	defer cancel()
	for _, c := range others {
		if !b.relayToClient(ctx, c.addr, name, c.ClientID, tell) {
			b.logger.Warn("could not notify a consumer on another node of its new offsets", "group", name,
				"client", c.ClientID, "address", c.addr)
		}
	}
}

// resetTargets are the offsets that a group goes back to. A queue in which it has none gets one, as
// in 5.x. A group that has never consumed the topic is unknown to older tools.
func (b *Broker) resetTargets(
	h *remoting.ResetOffsetHeader, v5 bool,
) (offsets []remoting.QueueOffset, f *answer.Refusal) {
	t, ok := b.svc.Tables.Topic(h.Topic)
	if !ok {
		return nil, answer.Refuse(remoting.ResponseSystemError,
			"[reset-offset] reset offset failed, no topic in this broker. topic=%s",
			h.Topic)
	}
	consumed := b.svc.Tables.GroupOffsets(h.Group)[h.Topic]
	if _, ok := b.svc.Tables.Group(h.Group); len(consumed) == 0 && !(ok && v5) {
		return nil, answer.Refuse(remoting.ResponseSystemError, "THe consumer group <%s> not exist", h.Group)
	}
	from, end := int32(0), t.ReadQueueNums
	if h.QueueID >= 0 {
		if h.QueueID >= end {
			return nil, answer.Refuse(remoting.ResponseSystemError, "topic %s has %d read queues, none with id %d",
				h.Topic,
				end, h.QueueID)
		}
		from, end = h.QueueID, h.QueueID+1
	}
	for q := from; q < end; q++ {
		to, f := b.resetTarget(h, q)
		if f != nil {
			return nil, f
		}
		if have, ok := consumed[q]; ok && !h.Force && h.Offset < 0 {
			to = min(to, have)
		}
		offsets = append(offsets, remoting.QueueOffset{Queue: b.queue(h.Topic, q), Offset: to})
	}
	return offsets, nil
}

// resetTarget is the offset in one queue that a request asks for.
func (b *Broker) resetTarget(h *remoting.ResetOffsetHeader, queue int32) (int64, *answer.Refusal) {
	first, next := b.bounds(h.Topic, queue)
	switch {
	case h.QueueID >= 0 && h.Offset >= 0:
		if h.Offset < first || h.Offset > next {
			return 0, answer.Refuse(remoting.ResponseSystemError, "Target offset %d not in consume queue range [%d-%d]",
				h.Offset, first, next)
		}
		return h.Offset, nil
	case h.Timestamp < 0:
		return next, nil
	}
	n, err := b.svc.Store.OffsetByTime(h.Topic, queue, h.Timestamp)
	if err != nil {
		return 0, answer.Refuse(remoting.ResponseSystemBusy,
			"[reset-offset] the offset of queue %d is not known now: %v",
			queue, err)
	}
	return max(n, first, 0), nil
}

// storeReset gives a group without consumers its new offsets, as 5.x does. Older tools store them
// themselves when the answer is that no consumer is online.
func (b *Broker) storeReset(r transport.Responder, group string, offsets []remoting.QueueOffset) {
	if err := b.storeOffsets(b.ctx, group, offsets); err != nil {
		answer.Refused(r, refusalOf(err))
		return
	}
	answer.Body(r, (&remoting.OffsetTable{OffsetTable: offsets}).Encode())
}

func (b *Broker) storeOffsets(ctx context.Context, group string, offsets []remoting.QueueOffset) error {
	var c command.OffsetsCommit
	for _, o := range offsets {
		c.Offsets = append(c.Offsets, command.ConsumerOffset{
			Topic:   o.Queue.Topic,
			Group:   group,
			QueueID: o.Queue.QueueID,
			Offset:  o.Offset,
		})
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return b.svc.Change(ctx, command.KindOffsetsCommit, c)
}

// timeSpan serves QUERY_CONSUME_TIME_SPAN.
func (b *Broker) timeSpan(r transport.Responder, cmd *remoting.Command) {
	topic, group := cmd.GetString("topic"), cmd.GetString("group")
	t, ok := b.svc.Tables.Topic(topic)
	if !ok {
		r.ReplyError(remoting.ResponseTopicNotExist, "topic["+topic+"] not exist")
		return
	}
	var body remoting.TimeSpans
	for q := range queuesOf(t) {
		first, next := b.bounds(topic, q)
		at := func(offset int64) int64 {
			if offset < first || offset >= next {
				return -1
			}
			return b.svc.Store.StoreTimeAt(topic, q, offset)
		}
		span := remoting.QueueTimeSpan{
			MessageQueue: b.queue(topic, q),
			MinTimeStamp: at(first),
			MaxTimeStamp: at(next - 1),
		}
		consumed, ok := b.svc.Tables.ConsumerOffset(group, topic, q)
		if !ok {
			consumed = -1
		}
		span.ConsumeTimeStamp = span.MinTimeStamp
		if consumed > 0 {
			span.ConsumeTimeStamp = at(consumed - 1)
		}
		if consumed < next {
			span.DelayTime = b.svc.Now().UnixMilli() - at(consumed)
		}
		span.MinTimeStampStr, span.MaxTimeStampStr, span.ConsumeTimeStampStr = spanTime(span.MinTimeStamp), spanTime(
			span.MaxTimeStamp), spanTime(span.ConsumeTimeStamp)
		body.Queues = append(body.Queues, span)
	}
	answer.Body(r, body.Encode())
}

// spanTime prints a time as UtilAll.formatDate does there, in local time.
func spanTime(millis int64) string {
	t := time.UnixMilli(millis)
	ms := strconv.Itoa(1000 + t.Nanosecond()/int(time.Millisecond))[1:]
	return t.Format("2006-01-02#15:04:05:") + ms
}

// correctionOffsets serves QUERY_CORRECTION_OFFSET: the least offset of all groups in each queue,
// unless the group that it is compared with is behind that; then the largest number there is.
func (b *Broker) correctionOffsets(r transport.Responder, cmd *remoting.Command) {
	topic := cmd.GetString("topic")
	without := strings.Split(cmd.GetString("filterGroups"), ",")
	all := b.svc.Tables.TopicOffsets(topic)
	least := map[int32]int64{}
	for group, queues := range all {
		if slices.Contains(without, group) {
			continue
		}
		for q, offset := range queues {
			if first, _ := b.bounds(topic, q); offset < first {
				continue
			}
			if have, ok := least[q]; !ok || offset < have {
				least[q] = offset
			}
		}
	}
	for q, offset := range all[cmd.GetString("compareGroup")] {
		if have, ok := least[q]; ok && have > offset {
			least[q] = math.MaxInt64
		}
	}
	answer.JSON(r, map[string]map[int32]int64{"correctionOffsets": least})
}

// cloneOffsets serves CLONE_GROUP_OFFSET: it copies the offsets of one group to another.
func (b *Broker) cloneOffsets(r transport.Responder, cmd *remoting.Command) {
	from, to, only := cmd.GetString("srcGroup"), cmd.GetString("destGroup"), cmd.GetString("topic")
	if f := b.checkGroup(to); f != nil {
		answer.Refused(r, f)
		return
	}
	_, online := b.cfg.Groups.Consumer(from)
	var c command.OffsetsCommit
	offsets := b.svc.Tables.GroupOffsets(from)
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		_, exists := b.svc.Tables.Topic(topic)
		_, subscribed := b.cfg.Groups.Subscription(from, topic)
		if only != "" && topic != only || !exists || online && !subscribed && !messaging.IsTrue(cmd.Get("offline")) {
			continue
		}
		for _, q := range slices.Sorted(maps.Keys(offsets[topic])) {
			c.Offsets = append(c.Offsets, command.ConsumerOffset{
				Topic:   topic,
				Group:   to,
				QueueID: q,
				Offset:  offsets[topic][q],
			})
		}
	}
	if len(c.Offsets) == 0 {
		answer.Success(r)
		return
	}
	b.apply(r, "", command.KindOffsetsCommit, c)
}

// brokerConsumeStats serves GET_BROKER_CONSUME_STATS: every group in every topic in which it has offsets.
func (b *Broker) brokerConsumeStats(r transport.Responder, cmd *remoting.Command) {
	ordered := messaging.IsTrue(cmd.Get("isOrder"))
	body := remoting.BrokerConsumeStats{BrokerAddr: b.svc.StoreHost.String()}
	groups, _ := b.svc.Tables.Groups()
	byGroup := b.svc.Tables.AllOffsets()
	for _, g := range groups {
		one := remoting.GroupConsumeStats{Group: g.GroupName}
		_, online := b.cfg.Groups.Consumer(g.GroupName)
		offsets := byGroup[g.GroupName]
		for _, topic := range slices.Sorted(maps.Keys(offsets)) {
			t, ok := b.svc.Tables.Topic(topic)
			_, subscribed := b.cfg.Groups.Subscription(g.GroupName, topic)
			if !ok || ordered && !t.Order || online && !subscribed {
				continue
			}
			cs := remoting.ConsumeStats{ConsumeTPS: b.consumeTPS(g.GroupName, topic)}
			for q := range queuesOf(t) {
				s := b.queueConsumeStats(topic, q, offsets[topic][q])
				cs.OffsetTable = append(cs.OffsetTable, s)
				body.TotalDiff += s.BrokerOffset - s.ConsumerOffset
			}
			one.Topics = append(one.Topics, cs)
		}
		body.Groups = append(body.Groups, one)
	}
	answer.Body(r, body.Encode())
}

// consumeTPS is how many messages a second this node gave to a group in the last minute.
func (b *Broker) consumeTPS(group, topic string) float64 {
	item := b.svc.Counts.Items.Find(stats.GroupGetNums, topic+"@"+group)
	if item == nil {
		return 0
	}
	minute, _, _ := item.Windows()
	return minute.TPS
}

// maxQueueUnits bounds one answer of QUERY_CONSUME_QUEUE.
const maxQueueUnits = 4096

// consumeQueue serves QUERY_CONSUME_QUEUE: the queue's units, one for each message.
func (b *Broker) consumeQueue(r transport.Responder, cmd *remoting.Command) {
	var h remoting.ConsumeQueueHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	var body remoting.ConsumeQueueRange
	body.MinQueueIndex, body.MaxQueueIndex = b.bounds(h.Topic, h.QueueID)
	if h.ConsumerGroup != "" {
		if sub, ok := b.cfg.Groups.Subscription(h.ConsumerGroup, h.Topic); ok {
			data := wireSubscription(sub)
			body.Subscription, body.FilterData = &data, "null"
		} else {
			body.FilterData = h.ConsumerGroup + "@" + h.Topic + " is not online!"
		}
	}
	if h.Index < body.MinQueueIndex || h.Index >= body.MaxQueueIndex {
		r.ReplyError(remoting.ResponseSuccess,
			"Index "+strconv.FormatInt(h.Index, 10)+" of "+strconv.Itoa(int(h.QueueID))+"@"+h.Topic+" is not exist!")
		return
	}
	body.QueueData = b.queueUnits(h.Topic, h.QueueID, h.Index, int(min(max(h.Count, 0), maxQueueUnits)))
	r.Reply(&remoting.Command{Remark: answer.RemarkNoCode, Body: body.Encode()})
}

// queueUnits reads up to n units of a queue from an offset on; messages that are gone meanwhile are left out.
func (b *Broker) queueUnits(topic string, id int32, from int64, n int) (units []remoting.ConsumeQueueUnit) {
	var res store.GetResult
	defer res.Release()
	for len(units) < n {
		codes := map[int64]int64{}
		next := from
		req := store.GetRequest{
			Topic:    []byte(topic),
			QueueID:  id,
			Offset:   from,
			MaxMsgs:  n - len(units),
			MinFloor: b.svc.Tables.QueueFloor([]byte(topic), id),
			Match: func(code int64) bool {
				codes[next] = code
				next++
				return true
			},
		}
		b.svc.Store.Get(&req, &res)
		if res.Status != store.Found && res.NextBeginOffset <= from {
			return units
		}
		for _, buf := range res.Buffers {
			for len(buf) > 0 {
				v := record.View(buf)
				units = append(units, remoting.ConsumeQueueUnit{
					PhysicalOffset: v.PhyOffset(),
					PhysicalSize:   int32(v.Size()),
					TagsCode:       codes[v.QueueOffset()],
				})
				buf = buf[v.Size():]
			}
		}
		from = res.NextBeginOffset
	}
	return units
}

// systemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_BROKER.
func (b *Broker) systemTopics(r transport.Responder, _ *remoting.Command) {
	body := remoting.TopicList{
		TopicList: []string{record.AutoCreateTopic, record.ScheduleTopic, record.SelfTestTopic,
			record.OffsetMoved,
			record.BenchmarkTopic, record.HalfTopic, record.OpHalfTopic, record.CheckMaxTopic,
			record.TraceTopic,
			b.svc.ClusterName, b.svc.BrokerName, b.svc.ClusterName + record.ReplySuffix},
	}
	slices.Sort(body.TopicList)
	answer.Body(r, body.Encode())
}
