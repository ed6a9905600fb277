package usage

import (
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// autoscaling writes the series of the query in docs/applications/autoscaling.md. That query concludes from a missing
// series of shares that a topic has one share, and from a missing backlog that a consumer group has no offsets. The
// limit cuts a rank from its end, so with this order of the families it can empty the result but not falsify it.
func (r *Reporter) autoscaling(p *page, filled queues.Filled, bound boundGroups) {
	settings, _ := r.cfg.Tables.Settings()
	isInternal := func(topic string) bool { return record.OfGroup(topic) || settings.IsSystemTopic(topic) }
	topics, _ := r.cfg.Tables.Topics()
	topics = slices.DeleteFunc(topics, func(t command.TopicConfig) bool { return isInternal(t.TopicName) })
	r.shares(p, topics)
	r.backlogs(p, filled, bound, isInternal)
	unknown := bound.parentsWithUnknownLag() // The query would take all their messages for the lag.
	topics = slices.DeleteFunc(topics, func(t command.TopicConfig) bool { return unknown[t.TopicName] })
	r.storedMessages(p, filled, topics)
}

func (r *Reporter) shares(p *page, topics []command.TopicConfig) {
	const name = "raftmq_topic_shares"
	p.family(name, "gauge", "broker groups that have a share of a topic, if there are several")
	if !r.cfg.Tables.Directory().Several() {
		return
	}
	var shares []command.Share
	for _, t := range topics {
		shares = r.cfg.Tables.AppendShares(shares[:0], t.TopicName)
		if len(shares) > 1 {
			p.ranked(scaling, name, r.topicLabels(t.TopicName), int64(len(shares)))
		}
	}
}

func (r *Reporter) backlogs(p *page, filled queues.Filled, bound boundGroups, isInternal func(topic string) bool) {
	const name = "raftmq_consumer_backlog_messages"
	p.family(name, "gauge", "lag of a consumer group in a topic with its due retries, whichever consumers are online")
	for group, l := range bound.known {
		p.ranked(scaling, name, r.groupLabels(l.Parent+"@"+group), l.Messages())
	}
	topics := r.cfg.Tables.OffsetTopics()
	for _, group := range slices.Sorted(maps.Keys(topics)) {
		slices.Sort(topics[group])
		for _, topic := range topics[group] {
			_, exists := r.cfg.Tables.Topic(topic)
			if !exists || isInternal(topic) || record.IsSystemGroup(group) || topic == bound[group].Parent {
				continue
			}
			p.computed(scaling, name, func() (string, int64) {
				return r.groupLabels(topic + "@" + group), r.cfg.Figures.TopicLag(filled, group, topic)
			})
		}
	}
}

func (r *Reporter) storedMessages(p *page, filled queues.Filled, topics []command.TopicConfig) {
	const name = "raftmq_topic_messages"
	p.family(name, "gauge", "messages of a topic that consumers can read")
	for _, t := range topics {
		p.computed(scaling, name, func() (labels string, messages int64) {
			for _, id := range filled(t.TopicName, t.ReadQueueNums) {
				messages += queues.SpanOf(r.cfg.Store, r.cfg.Tables, t.TopicName, id).Lag(0)
			}
			return r.topicLabels(t.TopicName), messages
		})
	}
}
