package mqadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/queues"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// consumeStats serves GET_CONSUME_STATS. For each read queue of the named topic, or of the topics in which the group
// has offsets, it says where the queue ends and where the group is.
func (p *Processor) consumeStats(cmd *remoting.Command) *remoting.Command {
	group := cmd.GetString("consumerGroup")
	offsets := p.tables.GroupOffsets(group)
	topics := p.consumedTopics(group, offsets)
	if only := cmd.GetString("topic"); only != "" {
		topics = []string{only}
	} else if list := cmd.GetString("topicList"); list != "" {
		listed := strings.Split(list, ";")
		topics = slices.DeleteFunc(topics, func(topic string) bool { return !slices.Contains(listed, topic) })
	}
	body := &remoting.ConsumeStats{
		PullOffsets: cmd.Version >= remoting.Version5_0_0,
		Lags:        messaging.IsTrue(cmd.Get(remoting.LagField)),
	}
	for _, topic := range topics {
		if t, ok := p.groups.ConsumedTopic(group, topic); ok {
			if err := p.addProgress(body, group, topic, t.ReadQueueNums, offsets[topic]); err != nil {
				return result(err)
			}
		}
	}
	return p.withState(cmd, encoded(body))
}

// addProgress adds a group's progress in the first queues of a topic.
func (p *Processor) addProgress(
	to *remoting.ConsumeStats, group, topic string, queues int32, consumed map[int32]int64,
) error {
	to.ConsumeTPS += p.svc.Counts.Items.MinuteRate(stats.GroupGetNums, topic+"@"+group)
	if p.tables.IsBoundTo(group, topic) {
		return p.addLiteProgress(to, group, topic, queues)
	}
	for q := range queues {
		span := p.svc.Span(topic, q)
		backlog := p.groups.Backlog(group, topic, q, consumed[q])
		to.OffsetTable = append(to.OffsetTable, remoting.QueueConsumeStats{
			Queue:          p.queue(topic, q),
			BrokerOffset:   span.End,
			ConsumerOffset: shownOffset(span, backlog, consumed[q], to.Lags),
			Lag:            backlog.Lag,
			InFlight:       backlog.InFlight,
			LastTimestamp:  max(p.svc.StoreTime(topic, q, consumed[q]-1), 0),
		})
	}
	return nil
}

// shownOffset is a consumer group's offset for a tool. RaftMQ's own tools get the lag beside it.
func shownOffset(span queues.Span, backlog queues.Backlog, committed int64, ownTool bool) int64 {
	switch {
	case ownTool && backlog.Unfinished:
		return backlog.Oldest
	case ownTool:
		return max(committed, span.Floor)
	case backlog.Unfinished:
		return span.End - backlog.Lag // RocketMQ's tools subtract the offsets to get the lag.
	}
	return span.Next(committed) // RocketMQ Connect seeks to this offset, and fails if it is outside the queue.
}

// brokerConsumeStats serves GET_BROKER_CONSUME_STATS with every group in every topic in which it has offsets.
func (p *Processor) brokerConsumeStats(cmd *remoting.Command) *remoting.Command {
	onlyOrdered := messaging.IsTrue(cmd.Get("isOrder"))
	body := &remoting.BrokerConsumeStats{BrokerAddr: p.svc.StoreHost.String()}
	groups, _ := p.tables.Groups()
	offsets := p.tables.AllOffsets()
	for _, g := range groups {
		one := remoting.GroupConsumeStats{Group: g.GroupName}
		for _, topic := range p.consumedTopics(g.GroupName, offsets[g.GroupName]) {
			t, ok := p.groups.ConsumedTopic(g.GroupName, topic)
			if _, ordered := p.tables.OrderedQueues(topic); !ok || onlyOrdered && !ordered && !t.Order {
				continue
			}
			var progress remoting.ConsumeStats
			err := p.addProgress(&progress, g.GroupName, topic, queuesOf(t), offsets[g.GroupName][topic])
			if err != nil {
				return result(err)
			}
			for _, q := range progress.OffsetTable {
				body.TotalDiff += q.BrokerOffset - q.ConsumerOffset
			}
			one.Topics = append(one.Topics, progress)
		}
		body.Groups = append(body.Groups, one)
	}
	return encoded(body)
}

// timeSpan serves QUERY_CONSUME_TIME_SPAN.
func (p *Processor) timeSpan(cmd *remoting.Command) *remoting.Command {
	return p.withTopic(cmd, func(t command.TopicConfig) *remoting.Command {
		if p.tables.IsBoundTo(cmd.GetString("group"), t.TopicName) {
			return p.liteTimeSpan(cmd.GetString("group"))
		}
		body := &remoting.TimeSpans{}
		for q := range queuesOf(t) {
			span := p.svc.Span(t.TopicName, q)
			at := func(offset int64) int64 { return p.svc.StoreTime(t.TopicName, q, offset) }
			s := remoting.QueueTimeSpan{MessageQueue: p.queue(t.TopicName, q)}
			s.MinTimeStamp, s.MaxTimeStamp, s.ConsumeTimeStamp = at(span.First), at(span.End-1), at(span.First)
			consumed, ok := p.tables.ConsumerOffset(cmd.GetString("group"), t.TopicName, q)
			if b := span.Backlog(p.tables.Pop, cmd.GetString("group"), t.TopicName, q, consumed); b.Unfinished {
				consumed = b.Oldest
			} else if !ok {
				consumed = -1
			}
			if consumed > 0 {
				s.ConsumeTimeStamp = at(consumed - 1)
			}
			stored, err := p.svc.Queues.StoreTime(t.TopicName, q, consumed)
			if consumed < span.End && !errors.Is(err, queues.ErrNotYet) {
				s.DelayTime = p.svc.Now().UnixMilli() - stored
			}
			if len(cmd.Get(remoting.LagField)) > 0 { // RocketMQ's time begins anew with each retry
				b := p.groups.Backlog(cmd.GetString("group"), t.TopicName, q, max(consumed, 0))
				if first := p.svc.FirstStoreTime(t.TopicName, q, b.Oldest); b.Lag > 0 && first > 0 {
					s.DelayTime = p.svc.Now().UnixMilli() - first
				}
			}
			s.MinTimeStampStr, s.MaxTimeStampStr = spanTime(s.MinTimeStamp), spanTime(s.MaxTimeStamp)
			s.ConsumeTimeStampStr = spanTime(s.ConsumeTimeStamp)
			body.Queues = append(body.Queues, s)
		}
		return encoded(body)
	})
}

// spanTime prints a local time as RocketMQ's UtilAll.formatDate does.
func spanTime(millis int64) string {
	return strings.Replace(time.UnixMilli(millis).Format("2006-01-02#15:04:05.000"), ".", ":", 1)
}

// correctionOffsets serves QUERY_CORRECTION_OFFSET with the least offset of all groups in each queue. Where the group
// to compare with is behind that, it answers the largest number instead.
func (p *Processor) correctionOffsets(cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	without := strings.Split(cmd.GetString("filterGroups"), ",")
	all := p.tables.TopicOffsets(topic)
	least := map[int32]int64{}
	for group, queues := range all {
		for q, offset := range queues {
			have, ok := least[q]
			if (!ok || offset < have) && !slices.Contains(without, group) && offset >= p.svc.Span(topic, q).First {
				least[q] = offset
			}
		}
	}
	for q, offset := range all[cmd.GetString("compareGroup")] {
		if have, ok := least[q]; ok && have > offset {
			least[q] = math.MaxInt64
		}
	}
	return asJSON(map[string]map[int32]int64{"correctionOffsets": least})
}

// cloneOffsets serves CLONE_GROUP_OFFSET, which copies the offsets of one group to another.
func (p *Processor) cloneOffsets(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	from, to, only := cmd.GetString("srcGroup"), cmd.GetString("destGroup"), cmd.GetString("topic")
	if err := p.svc.Offsets.CheckHasQueueOffsets(from, cmp.Or(only, p.tables.BoundParent(from))); err != nil {
		return result(err)
	}
	offsets := p.tables.GroupOffsets(from)
	maps.DeleteFunc(offsets, func(topic string, queues map[int32]int64) bool {
		_, wanted := p.groups.ConsumedTopic(from, topic)
		if messaging.IsTrue(cmd.Get("offline")) {
			_, wanted = p.tables.Topic(topic)
		}
		return !wanted || len(queues) == 0 || only != "" && topic != only
	})
	if err := p.catalog.CheckGroupName(to); err != nil || len(offsets) == 0 {
		return result(err)
	}
	g := p.cfg.Calls.Group(to)
	move := messaging.Move{Group: to, Offsets: offsets, Online: len(g.Members) > 0}
	for topic := range offsets {
		move.HasPullConsumers = move.HasPullConsumers || p.groups.HasPullConsumers(g, topic)
	}
	return result(p.svc.Offsets.Reset(ctx, move))
}

// maxQueueUnits bounds one answer to QUERY_CONSUME_QUEUE.
const maxQueueUnits = 4096

// consumeQueue serves QUERY_CONSUME_QUEUE with the queue's units, one per message.
func (p *Processor) consumeQueue(cmd *remoting.Command) *remoting.Command {
	var h remoting.ConsumeQueueHeader
	if err := h.Decode(cmd); err != nil {
		return withExt(result(err))
	}
	span := p.svc.Span(h.Topic, h.QueueID)
	if h.Index < span.First || h.Index >= span.End {
		return refusal(remoting.ResponseSuccess, "Index %d of %d@%s is not exist!", h.Index, h.QueueID, h.Topic)
	}
	body := remoting.ConsumeQueueRange{MinQueueIndex: span.First, MaxQueueIndex: span.End}
	if h.ConsumerGroup != "" {
		body.FilterData = h.ConsumerGroup + "@" + h.Topic + " is not online!"
		if data, ok := p.cfg.Calls.Group(h.ConsumerGroup).SubscriptionTable[h.Topic]; ok {
			body.Subscription, body.FilterData = &data, "null"
		}
	}
	units, err := p.queueUnits(h.Topic, h.QueueID, h.Index, int(min(h.Count, maxQueueUnits)))
	if len(units) == 0 && errors.Is(err, queues.ErrFetching) {
		return refusal(remoting.ResponseSystemBusy, "%v", err)
	}
	body.QueueData = units
	return &remoting.Command{Remark: answer.RemarkNoCode, Body: body.Encode()}
}

// queueUnits reads up to n units of a queue from an offset on. It leaves out messages that have expired meanwhile.
func (p *Processor) queueUnits(topic string, id int32, from int64, n int) (units []remoting.ConsumeQueueUnit, _ error) {
	var res store.GetResult
	for next := from; len(units) < n; from = next {
		codes := map[int64]int64{}
		req := store.GetRequest{Topic: []byte(topic), QueueID: id, Offset: from, MaxMsgs: n - len(units)}
		req.Match = func(code int64) bool {
			codes[from+int64(len(codes))] = code
			return true
		}
		err := p.svc.Queues.GetWithExpired(&req, &res)
		for v := range res.Records {
			units = append(units, remoting.ConsumeQueueUnit{
				PhysicalOffset: v.PhyOffset(),
				PhysicalSize:   int32(v.Size()),
				TagsCode:       codes[v.QueueOffset()],
			})
		}
		next = res.NextBeginOffset
		res.Release()
		if errors.Is(err, queues.ErrNotYet) || next <= from {
			return units, err
		}
	}
	return units, nil
}
