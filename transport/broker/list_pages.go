package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// page returns the entries of a list, which is sorted by name, that a request asks for.
func page[T any](
	sorted []T, name func(T) string, req remoting.ListRequest, wanted func(T) bool,
) (found []T, more bool) {
	limit := remoting.MaxListPage
	if req.Limit > 0 {
		limit = min(limit, req.Limit)
	}
	from, exact := slices.BinarySearchFunc(sorted, req.After, func(e T, after string) int {
		return cmp.Compare(name(e), after)
	})
	if exact {
		from++
	}
	match := strings.ToLower(req.Match)
	for _, e := range sorted[from:] {
		if !strings.Contains(strings.ToLower(name(e)), match) || !wanted(e) {
			continue
		}
		if len(found) == limit {
			return found, true
		}
		found = append(found, e)
	}
	return found, false
}

// topicList is the sorted list of topics of the last request: sorting a large table costs more than a page.
type topicList struct {
	mu      sync.Mutex
	version metadata.DataVersion
	topics  []command.TopicConfig
}

func (l *topicList) get(t *metadata.Tables) []command.TopicConfig {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.topics == nil || l.version != t.TopicVersion() {
		l.topics, l.version = t.Topics()
	}
	return l.topics
}

// ownTopic reports whether the broker made a topic by itself: its own, and the retry and dead letter topics of groups.
func (b *Broker) ownTopic(name string) bool {
	return strings.HasPrefix(name, record.RetryPrefix) || strings.HasPrefix(name, record.DLQPrefix) ||
		b.svc.Tables.IsSystemTopic(name)
}

// ListTopics answers remoting.RequestListTopics.
func (b *Broker) ListTopics(ctx context.Context, req remoting.ListRequest) (any, error) {
	topics, more := page(b.sorted.get(b.svc.Tables), func(t command.TopicConfig) string { return t.TopicName }, req,
		func(t command.TopicConfig) bool {
			return (req.All || !b.ownTopic(t.TopicName)) && b.cfg.Access.Sees(auth.RequestIn(ctx), t.TopicName)
		})
	out := remoting.TopicPage{Topics: make([]remoting.TopicSummary, len(topics)), More: more}
	ordered := b.svc.Tables.KVNamespace(metadata.OrderNamespace)
	for i, t := range topics {
		_, order := ordered[t.TopicName]
		s := remoting.TopicSummary{
			Topic:       t.TopicName,
			ReadQueues:  t.ReadQueueNums,
			WriteQueues: t.WriteQueueNums,
			Perm:        t.Perm,
			Order:       order,
			System:      b.ownTopic(t.TopicName),
			PutTPS:      b.rate(stats.TopicPutNums, t.TopicName),
		}
		for q := range queuesOf(t) {
			first, next := b.bounds(t.TopicName, q)
			s.Messages += next - first
		}
		out.Topics[i] = s
	}
	return out, nil
}

// rate is an item's value a second, over the last minute.
func (b *Broker) rate(name, key string) float64 {
	item := b.svc.Counts.Items.Find(name, key)
	if item == nil {
		return 0
	}
	minute, _, _ := item.Windows()
	return minute.TPS
}

// ListGroups answers remoting.RequestListGroups.
func (b *Broker) ListGroups(ctx context.Context, req remoting.ListRequest) (any, error) {
	all, _ := b.svc.Tables.Groups()
	groups, more := page(all, func(g command.GroupConfig) string { return g.GroupName }, req,
		func(g command.GroupConfig) bool {
			return (req.All || !record.IsSystemGroup(g.GroupName)) &&
				b.cfg.Access.ListsGroup(auth.RequestIn(ctx), g.GroupName)
		})
	out := remoting.GroupPage{Groups: make([]remoting.GroupSummary, len(groups)), More: more}
	offsets := b.svc.Tables.AllOffsets()
	resent := offsets[record.ResendGroup]
	for i, g := range groups {
		out.Groups[i] = b.summary(g.GroupName, offsets[g.GroupName], resent[record.DLQPrefix+g.GroupName][0])
	}
	return out, nil
}

func (b *Broker) summary(name string, offsets map[string]map[int32]int64, resent int64) remoting.GroupSummary {
	s := remoting.GroupSummary{Group: name}
	info, online := b.cfg.Groups.Consumer(name)
	if online {
		s.Members, s.ConsumeType, s.MessageModel = len(info.Members), info.Type, info.Model
	}
	retry := record.RetryPrefix + name
	topics := slices.Collect(maps.Keys(offsets))
	if offsets[retry] == nil {
		topics = append(topics, retry)
	}
	for _, topic := range topics {
		t, ok := b.svc.Tables.Topic(topic)
		if _, subscribed := b.cfg.Groups.Subscription(name, topic); !ok || online && !subscribed {
			continue
		}
		lag := int64(0)
		for q := range int32(t.ReadQueueNums) {
			lag += b.svc.Span(topic, q).Lag(offsets[topic][q])
		}
		s.Lag += lag
		s.ConsumeTPS += b.consumeTPS(name, topic)
		if topic == retry {
			s.Retries = lag
		} else {
			s.Topics++
		}
	}
	s.DeadLetters = b.svc.Span(record.DLQPrefix+name, 0).Lag(resent)
	return s
}
