package retention

import (
	"sort"
	"time"

	"raftmq/fsm/metadata"
)

// rule says how the messages of one topic expire.
type rule struct {
	retention time.Duration
	// inLog says that messages expire before their segment leaves the log.
	inLog bool
	// unread is nil unless the topic keeps its unread messages.
	unread *metadata.Keepers
}

// hidesRetries reports whether the retries of expired messages expire too.
func (r rule) hidesRetries() bool { return r.inLog && r.unread == nil }

// rules returns the rule of each topic that has its own retention, keeps unread messages, or has tiered messages.
func (t *Topics) rules() map[string]rule {
	tables, rules := t.Counter.Tables, map[string]rule{}
	for topic, retention := range tables.Retentions() {
		rules[topic] = rule{retention: retention, inLog: true}
	}
	if !tables.NeedsOffload() && !tables.KeepsUnread() {
		return rules
	}
	keepers, reserved, tier := tables.Keepers(), t.Reserved(), tables.Tier()
	topics, _ := tables.Topics()
	for _, topic := range topics {
		name := topic.TopicName
		keeping := keepers.Keeping(name)
		_, tiered := tier.Topics[name]
		if keeping.Unread {
			rules[name] = rule{retention: keeping.Effective(reserved), inLog: true, unread: keepers}
		} else if tiered && !rules[name].inLog && !metadata.WaitsInBroker(name) {
			rules[name] = rule{retention: keeping.Effective(reserved)}
		}
	}
	return rules
}

// tierHorizon is the end of the newest tiered segment that has reached an age, with the segment's newest store time.
// It is zero if no segment has that age.
type tierHorizon struct{ end, millis int64 }

// tierHorizon judges whole segments by the three cases of Ages, and reads no message.
func (a *Ages) tierHorizon(tier *metadata.Tier, segmentSize int64, age time.Duration) tierHorizon {
	oldBelow, youngFrom, unstepped := a.bounds(age)
	cautious := a.cautious(unstepped, age)
	old := sort.Search(len(tier.Segments), func(i int) bool {
		end := tier.Segments[i].From + segmentSize
		return end > oldBelow && (end > youngFrom || tier.Segments[i].NewestMillis > cautious)
	})
	if old == 0 {
		return tierHorizon{}
	}
	last := tier.Segments[old-1]
	return tierHorizon{last.From + segmentSize, min(last.NewestMillis, cautious)}
}
