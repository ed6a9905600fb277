package mqadmin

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
func (a *Admin) ownTopic(name string) bool {
	return strings.HasPrefix(name, record.RetryPrefix) || strings.HasPrefix(name, record.DLQPrefix) ||
		a.svc.Tables.IsSystemTopic(name)
}

// ListTopics answers remoting.RequestListTopics.
func (a *Admin) ListTopics(ctx context.Context, req remoting.ListRequest) (any, error) {
	all := a.sortedTopics.get(a.svc.Tables)
	topics, more := page(all, func(t command.TopicConfig) string { return t.TopicName }, req,
		func(t command.TopicConfig) bool {
			return (req.All || !a.ownTopic(t.TopicName)) && a.cfg.Access.Sees(auth.RequestIn(ctx), t.TopicName)
		})
	out := remoting.TopicPage{Topics: make([]remoting.TopicSummary, len(topics)), More: more}
	ordered := a.svc.Tables.KVNamespace(metadata.OrderNamespace)
	for i, t := range topics {
		_, order := ordered[t.TopicName]
		s := remoting.TopicSummary{
			Topic:       t.TopicName,
			ReadQueues:  t.ReadQueueNums,
			WriteQueues: t.WriteQueueNums,
			Perm:        t.Perm,
			Order:       order,
			System:      a.ownTopic(t.TopicName),
			PutTPS:      a.rate(stats.TopicPutNums, t.TopicName),
		}
		for q := range queuesOf(t) {
			s.Messages += a.svc.Span(t.TopicName, q).Lag(0)
		}
		out.Topics[i] = s
	}
	return out, nil
}

// rate returns by how much an item of the statistics has grown per second in the last minute.
func (a *Admin) rate(name, key string) float64 {
	item := a.svc.Counts.Items.Find(name, key)
	if item == nil {
		return 0
	}
	minute, _, _ := item.Windows()
	return minute.TPS
}

// ListGroups answers remoting.RequestListGroups.
func (a *Admin) ListGroups(ctx context.Context, req remoting.ListRequest) (any, error) {
	all, _ := a.svc.Tables.Groups()
	groups, more := page(all, func(g command.GroupConfig) string { return g.GroupName }, req,
		func(g command.GroupConfig) bool {
			return (req.All || !record.IsSystemGroup(g.GroupName)) &&
				a.cfg.Access.ListsGroup(auth.RequestIn(ctx), g.GroupName)
		})
	out := remoting.GroupPage{Groups: make([]remoting.GroupSummary, len(groups)), More: more}
	offsets := a.svc.Tables.AllOffsets()
	resent := offsets[record.ResendGroup]
	for i, g := range groups {
		out.Groups[i] = a.summary(g.GroupName, offsets[g.GroupName], resent[record.DLQPrefix+g.GroupName][0])
	}
	return out, nil
}

func (a *Admin) summary(name string, offsets map[string]map[int32]int64, resent int64) remoting.GroupSummary {
	s := remoting.GroupSummary{Group: name}
	info, _ := a.cfg.Groups.Consumer(name)
	s.Members, s.ConsumeType, s.MessageModel = len(info.Members), info.Type, info.Model
	retry := record.RetryPrefix + name
	topics := slices.Collect(maps.Keys(offsets))
	if offsets[retry] == nil {
		topics = append(topics, retry)
	}
	for _, topic := range topics {
		t, ok := a.consumedTopic(name, topic)
		if !ok {
			continue
		}
		lag := int64(0)
		for q := range int32(t.ReadQueueNums) {
			b := a.svc.Span(topic, q).Backlog(a.svc.Tables.Pop, name, topic, q, offsets[topic][q])
			lag, s.InFlight = lag+b.Lag, s.InFlight+b.InFlight
		}
		s.Lag += lag
		s.ConsumeTPS += a.rate(stats.GroupGetNums, topic+"@"+name)
		if _, ofPop := record.PopOrigin(name, topic); ofPop || topic == retry {
			s.Retries += lag
		} else {
			s.Topics++
		}
	}
	s.DeadLetters = a.svc.Span(record.DLQPrefix+name, 0).Lag(resent)
	return s
}
