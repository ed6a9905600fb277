package resources

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/consumergroups"
)

func (a *Actions) listHandlers() []api.Handler {
	return []api.Handler{
		api.ListGroups.Handler(a.ListGroups),
		api.ListTopics.Handler(a.ListTopics),
	}
}

// page returns the entries of a list, which is sorted by name, that a request asks for. For a request with an order it
// returns all that match; ranked cuts them once their figures are known.
func page[T any](
	sorted []T, name func(T) string, req api.ListRequest, wanted func(T) bool,
) (found []T, more bool) {
	limit := req.PageSize()
	if req.Sort != "" {
		limit = len(sorted)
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

// ranked puts a page into the order of a request, if that has one.
func ranked[T any](
	entries *[]T, more *bool, req api.ListRequest, orders map[string]func(*T) float64,
) error {
	if req.Sort == "" {
		return nil
	}
	figure := orders[req.Sort]
	if figure == nil {
		return fmt.Errorf("the leader cannot sort this list by %.40q", req.Sort)
	}
	*entries, *more = api.Largest(*entries, figure, req.PageSize())
	return nil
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
func (a *Actions) ownTopic(name string) bool {
	return record.OfGroup(name) || a.tables.IsSystemTopic(name)
}

// ListTopics serves api.ListTopics.
func (a *Actions) ListTopics(ctx context.Context, req api.ListRequest) (api.TopicPage, error) {
	all := a.sortedTopics.get(a.tables)
	topics, more := page(all, func(t command.TopicConfig) string { return t.TopicName }, req,
		func(t command.TopicConfig) bool {
			return (req.Topic == "" || req.Topic == t.TopicName) && (req.All || !a.ownTopic(t.TopicName)) &&
				a.cfg.Access.Sees(auth.RequestIn(ctx), t.TopicName)
		})
	out := api.TopicPage{Topics: make([]api.TopicSummary, len(topics)), More: more, Sort: req.Sort}
	use := a.svc.Quotas.Measure(ctx)
	for i, t := range topics {
		_, order := a.tables.OrderedQueues(t.TopicName)
		s := api.TopicSummary{
			Topic:       t.TopicName,
			ReadQueues:  t.ReadQueueNums,
			WriteQueues: t.WriteQueueNums,
			Perm:        t.Perm,
			Order:       order,
			MessageType: cmp.Or(a.tables.MessageType(t.TopicName), api.AnyMessageType),
			System:      a.ownTopic(t.TopicName),
			Bytes:       use.Bytes(t.TopicName),
			PutTPS:      a.svc.Counts.Items.MinuteRate(stats.TopicPutNums, t.TopicName),
		}
		share, _ := a.tables.OwnShare(t.TopicName)
		s.State = share.State
		for q := range queuesOf(t) {
			s.Messages += a.svc.Span(t.TopicName, q).Lag(0)
		}
		if req.Topic != "" && a.cfg.Tiered != nil {
			s.Tiered = a.tiered(ctx, req.Topic)
		}
		out.Topics[i] = s
	}
	err := ranked(&out.Topics, &out.More, req, api.TopicOrders)
	return out, err
}

// tiered leaves out the consumer groups that the user may not see.
func (a *Actions) tiered(ctx context.Context, topic string) *api.TopicTier {
	use := a.cfg.Tiered(ctx, topic)
	if use != nil {
		use.Holders = slices.DeleteFunc(use.Holders, func(h api.Holder) bool {
			return h.Group != "" && !a.cfg.Access.SeesGroup(auth.RequestIn(ctx), h.Group)
		})
	}
	return use
}

// ListGroups serves api.ListGroups.
func (a *Actions) ListGroups(ctx context.Context, req api.ListRequest) (api.GroupPage, error) {
	all, _ := a.tables.Groups()
	groups, more := page(all, func(g command.GroupConfig) string { return g.GroupName }, req,
		func(g command.GroupConfig) bool {
			return (req.All || !record.IsSystemGroup(g.GroupName)) && (req.Group == "" || req.Group == g.GroupName) &&
				(!req.Online || len(a.cfg.Clients.Consumers(g.GroupName)) > 0) &&
				a.cfg.Access.ListsGroup(auth.RequestIn(ctx), g.GroupName)
		})
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.GroupName
	}
	out := api.GroupPage{Groups: a.groups.SummariesOf(names), More: more, Sort: req.Sort}
	for i := 0; i < len(out.Groups) && req.Sort == api.OrderTrouble; i++ {
		out.InTrouble += min(len(out.Groups[i].Troubles()), 1)
	}
	if req.Group != "" && len(groups) > 0 {
		out.Losses = consumergroups.Losses(a.tables.Losses().Of(req.Group))
	}
	err := ranked(&out.Groups, &out.More, req, api.GroupOrders)
	if a.tables.Directory().Several() {
		out.Sets = a.groups.Sets(out.Groups)
	}
	return out, err
}
