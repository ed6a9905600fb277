package usage

import (
	"maps"
	"slices"

	"raftmq/transport/api"
)

// boundGroups has the figures of the consumer groups that read lite topics, by consumer group.
type boundGroups map[string]api.LiteLag

func boundOf(groups []api.GroupSummary) boundGroups {
	bound := boundGroups{}
	for i := range groups {
		if groups[i].Lite.Parent != "" {
			bound[groups[i].Group] = groups[i].Lite
		}
	}
	return bound
}

// known yields the consumer groups whose figures are known, by name. The others have no series in their parents.
func (b boundGroups) known(yield func(string, api.LiteLag) bool) {
	for _, group := range slices.Sorted(maps.Keys(b)) {
		if !b[group].Unknown && !yield(group, b[group]) {
			return
		}
	}
}

func (b boundGroups) parentsWithUnknownLag() map[string]bool {
	parents := map[string]bool{}
	for _, l := range b {
		parents[l.Parent] = parents[l.Parent] || l.Unknown
	}
	return parents
}

// lite writes the series that only bound consumer groups have.
func (r *Reporter) lite(p *page, bound boundGroups) {
	const others, expired = "raftmq_consumer_lite_unsubscribed_messages", "raftmq_consumer_lite_expired_messages_total"
	p.family(others, "gauge", "part of a consumer group's lag that is in lite topics without a subscriber")
	for group, l := range bound.known {
		p.ranked(ordinary, others, r.lagLabels(l.Parent, group), l.Others)
	}
	p.family(expired, "counter", "messages that a consumer group had not consumed when their lite topics expired")
	for group, l := range bound.known {
		p.ranked(ordinary, expired, r.lagLabels(l.Parent, group), l.Expired)
	}
}

// setLite replaces the sums of the queues. The age of the oldest ready message is not known apart from the lag's age.
func (l *lag) setLite(figures api.LiteLag) {
	l.messages, l.inFlight, l.millis = figures.Messages(), figures.InFlight, figures.LagMillis
	l.ready, l.readyMillis = max(l.messages-figures.InFlight-figures.Retrying, 0), 0
	if l.ready > 0 {
		l.readyMillis = l.millis
	}
}
