package mqadmin

import (
	"maps"
	"slices"

	"raftmq/fsm/lite"
	"raftmq/transport/remoting"
)

// consumedTopics returns the sorted topics in which a consumer group has offsets, with the parent that it is bound to.
func (p *Processor) consumedTopics(group string, offsets map[string]map[int32]int64) []string {
	topics := slices.Collect(maps.Keys(offsets))
	if parent := p.tables.BoundParent(group); parent != "" {
		topics = append(topics, parent)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// addLiteProgress adds one row for all lite topics, as queue 0: a bound consumer group has no offsets in the parent's
// queues. RocketMQ's tools subtract the row's offsets to get the lag.
func (p *Processor) addLiteProgress(to *remoting.ConsumeStats, group, parent string, queues int32) error {
	b, err := p.svc.LiteBacklog(group, parent)
	if err != nil {
		return err
	}
	var stored int64
	for q := range queues {
		stored += p.svc.Span(parent, q).End
	}
	stored = max(stored, b.Messages()) // The parent may have had more queues.
	to.OffsetTable = append(to.OffsetTable, remoting.QueueConsumeStats{
		Queue:          p.queue(parent, 0),
		BrokerOffset:   stored,
		ConsumerOffset: stored - b.Messages(),
		Lag:            b.Messages(),
		InFlight:       b.InFlight,
	})
	return nil
}

// liteTimeSpan returns the time span for the row of addLiteProgress.
func (p *Processor) liteTimeSpan(group string) *remoting.Command {
	lag := p.groups.LiteLag(group)
	if lag.Unknown {
		return result(p.svc.LiteError(lite.ErrNotReady))
	}
	s := remoting.QueueTimeSpan{MessageQueue: p.queue(lag.Parent, 0), DelayTime: lag.LagMillis}
	s.MaxTimeStamp = p.svc.Now().UnixMilli()
	s.MinTimeStamp = s.MaxTimeStamp - lag.LagMillis
	s.ConsumeTimeStamp = s.MinTimeStamp
	s.MinTimeStampStr, s.MaxTimeStampStr = spanTime(s.MinTimeStamp), spanTime(s.MaxTimeStamp)
	s.ConsumeTimeStampStr = s.MinTimeStampStr
	return encoded(&remoting.TimeSpans{Queues: []remoting.QueueTimeSpan{s}})
}

// liteAlternatives says what replaces each of mqadmin's requests about lite topics. Their responses describe RocketMQ's
// light message queues and its queues of events, which RaftMQ does not have.
var liteAlternatives = map[int32]string{
	remoting.RequestGetBrokerLiteInfo:   "use raftmq topic list and raftmq topic lite TOPIC",
	remoting.RequestGetParentTopicInfo:  "use raftmq topic describe TOPIC and raftmq topic lite TOPIC",
	remoting.RequestGetLiteTopicInfo:    "use raftmq topic lite TOPIC --lite-topic NAME",
	remoting.RequestGetLiteClientInfo:   "use raftmq topic lite TOPIC --group GROUP",
	remoting.RequestGetLiteGroupInfo:    "use raftmq group describe GROUP and raftmq topic lite TOPIC --group GROUP",
	remoting.RequestTriggerLiteDispatch: "consumers are woken without it; see raftmq group in-flight GROUP",
}

// refuseLiteRequest has a remark that begins as for every unsupported request.
func refuseLiteRequest(cmd *remoting.Command) *remoting.Command {
	return refusal(remoting.ResponseRequestCodeNotSupported, " request type %d not supported: %s", cmd.Code,
		liteAlternatives[cmd.Code])
}
