package mqadmin

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// consumedTopic returns a topic if it exists and counts for a group's progress. It does not count while the group's
// members are online and subscribe to other topics only. Its own retry topic always counts.
func (a *Admin) consumedTopic(group, topic string) (command.TopicConfig, bool) {
	t, ok := a.tables.Topic(topic)
	subscription, online, _ := a.cfg.Clients.Lookup([]byte(group), []byte(topic))
	if origin, retry := record.PopOrigin(group, topic); retry && subscription == nil {
		subscription, _, _ = a.cfg.Clients.Lookup([]byte(group), []byte(origin))
	}
	return t, ok && (!online || subscription != nil || topic == record.RetryPrefix+group)
}

// consumeStats serves GET_CONSUME_STATS. For each read queue of the named topic, or of the topics in which the group
// has offsets, it says where the queue ends and where the group is.
func (a *Admin) consumeStats(cmd *remoting.Command) *remoting.Command {
	group := cmd.GetString("consumerGroup")
	offsets := a.tables.GroupOffsets(group)
	topics := slices.Sorted(maps.Keys(offsets))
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
		if t, ok := a.consumedTopic(group, topic); ok {
			a.addProgress(body, group, topic, t.ReadQueueNums, offsets[topic])
		}
	}
	resp := encoded(body)
	a.answerState(cmd, resp)
	return resp
}

// addProgress adds a group's progress in the first queues of a topic.
func (a *Admin) addProgress(to *remoting.ConsumeStats, group, topic string, queues int32, consumed map[int32]int64) {
	to.ConsumeTPS += a.rate(stats.GroupGetNums, topic+"@"+group)
	for q := range queues {
		span := a.svc.Span(topic, q)
		backlog, offset := a.Backlog(group, topic, q, consumed[q]), max(consumed[q], span.Floor)
		if backlog.Unfinished && to.Lags {
			offset = backlog.Oldest
		} else if backlog.Unfinished {
			offset = span.End - backlog.Lag // RocketMQ's tools subtract the offsets to get the lag
		}
		to.OffsetTable = append(to.OffsetTable, remoting.QueueConsumeStats{
			Queue:          a.queue(topic, q),
			BrokerOffset:   span.End,
			ConsumerOffset: offset,
			Lag:            backlog.Lag,
			InFlight:       backlog.InFlight,
			LastTimestamp:  max(a.svc.StoreTime(topic, q, consumed[q]-1), 0),
		})
	}
}

// brokerConsumeStats serves GET_BROKER_CONSUME_STATS with every group in every topic in which it has offsets.
func (a *Admin) brokerConsumeStats(cmd *remoting.Command) *remoting.Command {
	onlyOrdered := messaging.IsTrue(cmd.Get("isOrder"))
	body := &remoting.BrokerConsumeStats{BrokerAddr: a.svc.StoreHost.String()}
	groups, _ := a.tables.Groups()
	offsets := a.tables.AllOffsets()
	for _, g := range groups {
		one := remoting.GroupConsumeStats{Group: g.GroupName}
		for _, topic := range slices.Sorted(maps.Keys(offsets[g.GroupName])) {
			t, ok := a.consumedTopic(g.GroupName, topic)
			if _, ordered := a.tables.OrderedQueues(topic); !ok || onlyOrdered && !ordered && !t.Order {
				continue
			}
			var progress remoting.ConsumeStats
			a.addProgress(&progress, g.GroupName, topic, queuesOf(t), offsets[g.GroupName][topic])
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
func (a *Admin) timeSpan(cmd *remoting.Command) *remoting.Command {
	return a.withTopic(cmd, func(t command.TopicConfig) *remoting.Command {
		body := &remoting.TimeSpans{}
		for q := range queuesOf(t) {
			span := a.svc.Span(t.TopicName, q)
			at := func(offset int64) int64 { return a.svc.StoreTime(t.TopicName, q, offset) }
			s := remoting.QueueTimeSpan{MessageQueue: a.queue(t.TopicName, q)}
			s.MinTimeStamp, s.MaxTimeStamp, s.ConsumeTimeStamp = at(span.First), at(span.End-1), at(span.First)
			consumed, ok := a.tables.ConsumerOffset(cmd.GetString("group"), t.TopicName, q)
			if b := span.Backlog(a.tables.Pop, cmd.GetString("group"), t.TopicName, q, consumed); b.Unfinished {
				consumed = b.Oldest
			} else if !ok {
				consumed = -1
			}
			if consumed > 0 {
				s.ConsumeTimeStamp = at(consumed - 1)
			}
			if consumed < span.End {
				s.DelayTime = a.svc.Now().UnixMilli() - at(consumed)
			}
			if len(cmd.Get(remoting.LagField)) > 0 { // RocketMQ's time begins anew with each retry
				b := a.Backlog(cmd.GetString("group"), t.TopicName, q, max(consumed, 0))
				if first := a.svc.FirstStoreTime(t.TopicName, q, b.Oldest); b.Lag > 0 && first > 0 {
					s.DelayTime = a.svc.Now().UnixMilli() - first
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
func (a *Admin) correctionOffsets(cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	without := strings.Split(cmd.GetString("filterGroups"), ",")
	all := a.tables.TopicOffsets(topic)
	least := map[int32]int64{}
	for group, queues := range all {
		for q, offset := range queues {
			have, ok := least[q]
			if (!ok || offset < have) && !slices.Contains(without, group) && offset >= a.svc.Span(topic, q).First {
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
func (a *Admin) cloneOffsets(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	from, to, only := cmd.GetString("srcGroup"), cmd.GetString("destGroup"), cmd.GetString("topic")
	offsets := a.tables.GroupOffsets(from)
	maps.DeleteFunc(offsets, func(topic string, queues map[int32]int64) bool {
		_, wanted := a.consumedTopic(from, topic)
		if messaging.IsTrue(cmd.Get("offline")) {
			_, wanted = a.tables.Topic(topic)
		}
		return !wanted || len(queues) == 0 || only != "" && topic != only
	})
	if err := a.catalog.CheckGroupName(to); err != nil || len(offsets) == 0 {
		return result(err)
	}
	return result(a.svc.Offsets.MoveGroup(ctx, to, offsets, nil))
}

// maxQueueUnits bounds one answer to QUERY_CONSUME_QUEUE.
const maxQueueUnits = 4096

// consumeQueue serves QUERY_CONSUME_QUEUE with the queue's units, one per message.
func (a *Admin) consumeQueue(cmd *remoting.Command) *remoting.Command {
	var h remoting.ConsumeQueueHeader
	if err := h.Decode(cmd); err != nil {
		return withExt(result(err))
	}
	span := a.svc.Span(h.Topic, h.QueueID)
	if h.Index < span.First || h.Index >= span.End {
		return refusal(remoting.ResponseSuccess, "Index %d of %d@%s is not exist!", h.Index, h.QueueID, h.Topic)
	}
	body := remoting.ConsumeQueueRange{MinQueueIndex: span.First, MaxQueueIndex: span.End}
	if h.ConsumerGroup != "" {
		body.FilterData = h.ConsumerGroup + "@" + h.Topic + " is not online!"
		if data, ok := a.cfg.Calls.Group(h.ConsumerGroup).SubscriptionTable[h.Topic]; ok {
			body.Subscription, body.FilterData = &data, "null"
		}
	}
	body.QueueData = a.queueUnits(h.Topic, h.QueueID, h.Index, int(min(h.Count, maxQueueUnits)))
	return &remoting.Command{Remark: answer.RemarkNoCode, Body: body.Encode()}
}

// queueUnits reads up to n units of a queue from an offset on. It leaves out messages that have expired meanwhile.
func (a *Admin) queueUnits(topic string, id int32, from int64, n int) (units []remoting.ConsumeQueueUnit) {
	var res store.GetResult
	for ; len(units) < n; from = res.NextBeginOffset {
		codes := map[int64]int64{}
		req := store.GetRequest{Topic: []byte(topic), QueueID: id, Offset: from, MaxMsgs: n - len(units)}
		req.Match = func(code int64) bool {
			codes[from+int64(len(codes))] = code
			return true
		}
		a.svc.Get(&req, &res)
		for v := range res.Records {
			units = append(units, remoting.ConsumeQueueUnit{
				PhysicalOffset: v.PhyOffset(),
				PhysicalSize:   int32(v.Size()),
				TagsCode:       codes[v.QueueOffset()],
			})
		}
		if res.Release(); res.NextBeginOffset <= from {
			break
		}
	}
	return units
}
