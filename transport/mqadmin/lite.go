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
