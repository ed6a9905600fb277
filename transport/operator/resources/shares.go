package resources

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

func (a *Actions) shareHandlers() []api.Handler {
	return []api.Handler{
		api.GetPlacement.Handler(a.Placement),
		api.GetShare.Handler(a.Share),
		api.GetHoldings.Handler(a.Holdings),
		api.ChangeShare.Handler(a.ChangeShare),
		api.Retire.Handler(a.Retire),
	}
}

// countingTime bounds how long Holdings reads messages that wait. Tools repeat a request after two seconds.
const countingTime = time.Second

// Placement serves api.GetPlacement.
func (a *Actions) Placement(_ context.Context, req api.PlacementRequest) (api.Placement, error) {
	d, own := a.tables.Directory(), a.svc.BrokerName
	settings, _ := a.tables.Settings()
	p := api.Placement{From: own, Home: cmp.Or(d.Home, own), AutoCreateGroup: settings.AutoCreateGroup}
	queues := map[string]int64{}
	if req.Count {
		for s := range a.tables.EachShare {
			if s.State != command.ShareClosed {
				queues[s.BrokerGroup] += int64(max(s.Read, s.Write))
			}
		}
	}
	for _, name := range d.NamesWith(own) {
		g, _ := d.Entry(name)
		p.BrokerGroups = append(p.BrokerGroups, api.BrokerGroupUse{
			Name:     name,
			Retiring: g.State != command.BrokerGroupOpen,
			Down:     a.cfg.Down != nil && a.cfg.Down(name),
			Queues:   queues[name],
		})
	}
	p.Shares = map[string]command.Share{}
	for _, s := range a.tables.Shares(req.Topic) {
		p.Shares[s.BrokerGroup] = s
	}
	p.RetentionMillis = a.catalog.AppliedRetention(req.Topic).Milliseconds()
	p.TieredStorage = a.tables.TieredStorage()
	p.OrderedQueues, _ = a.tables.OrderedQueues(req.Topic)
	return p, nil
}

// Share serves api.GetShare.
func (a *Actions) Share(ctx context.Context, req api.ShareRequest) (api.ShareDetails, error) {
	t, exists := a.tables.DescribeTopic(req.Topic)
	if !exists {
		return api.ShareDetails{}, nil
	}
	s := api.ShareDetails{Topic: a.catalogTopic(req.Topic), Unread: map[string]int64{}}
	if t.Closing.State != command.ShareOpen {
		s.RefusingMillis = a.svc.Now().UnixMilli() - t.Closing.Millis
	}
	if a.cfg.Guest != nil {
		a.addUse(&s)
	}
	s.Broadcasts = slices.ContainsFunc(a.cfg.Clients.GroupsOfTopic(req.Topic), a.broadcasts)
	for _, name := range a.consumersOf(req.Topic) {
		config, exists := a.tables.Group(name)
		if !exists {
			continue // it was deleted without its offsets
		}
		m, _ := a.tables.Pop.Mode(inflight.Subscription{Topic: req.Topic, Group: name})
		s.Consumers = append(s.Consumers, api.CatalogGroup{Group: settings.Group{
			GroupConfig:     config,
			GroupExtensions: a.tables.GroupExtensions(name),
			Modes:           map[string]settings.Mode{req.Topic: {Pop: m.Pop, Share: m.Share}},
		}})
		if s.Hidden() && !a.tables.HasOffsets(name, req.Topic) {
			continue // It has begun after the topic had moved back.
		}
		if err := a.addUnread(ctx, s.Unread, name, req.Topic, record.PopRetryTopic(name, req.Topic)); err != nil {
			return api.ShareDetails{}, err
		}
	}
	a.classifyUnread(&s)
	a.addBroadcasting(ctx, s.Unread, req.Topic)
	return s, nil
}

// addUse says how a share is used, for a move between RocketMQ and this cluster.
func (a *Actions) addUse(s *api.ShareDetails) {
	topic := s.Topic.TopicName
	s.Moved = a.tables.IsMoved(topic)
	for q := range queuesOf(s.Topic.TopicConfig) {
		span := a.svc.Span(topic, q)
		s.Stored += span.End - span.Floor
	}
	s.Members = map[string][]string{}
	for _, group := range a.cfg.Clients.GroupsOfTopic(topic) {
		s.Members[group] = a.cfg.Clients.Consumers(group)
		if config, exists := a.tables.Group(group); exists && a.broadcasts(group) {
			g := settings.Group{GroupConfig: config, GroupExtensions: a.tables.GroupExtensions(group)}
			s.Broadcasters = append(s.Broadcasters, api.CatalogGroup{Group: g})
		}
	}
}

// consumersOf names the groups that have offsets or a mode in a topic, are bound to it, or read it now.
func (a *Actions) consumersOf(topic string) []string {
	names := slices.Collect(maps.Keys(a.tables.TopicOffsets(topic)))
	names = append(names, slices.DeleteFunc(a.cfg.Clients.GroupsOfTopic(topic), a.broadcasts)...)
	names = append(names, a.tables.LiteGroups()[topic]...)
	for _, m := range a.tables.Pop.Modes() {
		if m.Topic == topic {
			names = append(names, m.Group)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), record.IsSystemGroup)
}

func (a *Actions) broadcasts(group string) bool {
	_, _, broadcasting := a.cfg.Clients.Lookup([]byte(group), nil)
	return broadcasting
}

// ChangeShare serves api.ChangeShare.
func (a *Actions) ChangeShare(ctx context.Context, req api.ShareChange) (api.Empty, error) {
	topic := req.Topic.TopicName
	if brokers := a.cfg.Guest.AlsoOn(topic); len(brokers) > 0 && !req.Moved {
		return api.Empty{}, fmt.Errorf("topic %s also has queues on RocketMQ (%s): change its shares with raftmq "+
			"topic move", topic, strings.Join(brokers, ", "))
	}
	change := catalog.ShareChange{State: req.Topic.State, Gently: req.Gently}
	change.Topic = a.topicChange(settings.Topic{}, req.Topic) // It counts only for a new share.
	change.Topic.Ordered = nil
	change.Closes = req.Closes
	change.Moved = req.Moved
	change.Hidden = req.Hidden
	if req.Moved {
		change.Topic.Ordered = &req.Topic.Order
	}
	for _, g := range req.Consumers {
		of, m := inflight.Subscription{Topic: topic, Group: g.GroupName}, g.Modes[topic]
		change.Consumers = append(change.Consumers, catalog.ShareConsumer{
			GroupChange: wholeGroup(g),
			Mode:        inflight.Mode{Subscription: of, Pop: m.Pop, Share: m.Share},
		})
	}
	for _, g := range req.Broadcasters {
		consumer := catalog.ShareConsumer{GroupChange: wholeGroup(g), Broadcasts: true}
		change.Consumers = append(change.Consumers, consumer)
	}
	first := func(q int32) int64 { return a.svc.Span(topic, q).First }
	if a.tables.IsHidden(topic) { // A consumer group without offsets has begun after these messages.
		first = func(q int32) int64 { return a.svc.Span(topic, q).End }
	}
	return api.Empty{}, a.catalog.ChangeShare(ctx, change, first)
}

// Holdings serves api.GetHoldings. It counts in the order in which a message moves, so it misses none.
func (a *Actions) Holdings(ctx context.Context, req api.ShareRequest) (api.Holdings, error) {
	own, _ := a.tables.Directory().Entry(a.svc.BrokerName)
	h := api.Holdings{Retiring: own.State != command.BrokerGroupOpen}
	h.Unread, h.DeadLetters = map[string]int64{}, map[string]int64{}
	t, exists := a.tables.Topic(req.Topic)
	if req.Topic != "" && !exists {
		return api.Holdings{}, fmt.Errorf("broker group %s has no share of topic %.127q", a.svc.BrokerName, req.Topic)
	}
	h.TakesSends = exists && !a.tables.RefusesSends(req.Topic, a.svc.Now)
	if err := a.countWaiting(ctx, &h, req.Topic); err != nil {
		return api.Holdings{}, err
	}
	h.Tiered = a.tables.CountTiered(req.Topic)
	groups := a.consumersOf(req.Topic)
	for q := int32(0); len(groups) == 0 && q < queuesOf(t); q++ {
		h.Unclaimed += a.svc.Span(req.Topic, q).Lag(0)
	}
	for _, config := range a.sortedTopics.get(a.tables) {
		switch name := config.TopicName; {
		case req.Topic != "" || a.tables.IsSystemTopic(name):
		case record.OfGroup(name):
			_, group, _ := strings.Cut(name[1:], "%")
			h.GroupTopics = append(h.GroupTopics, name)
			groups = append(groups, group)
		default:
			h.Topics = append(h.Topics, name)
		}
	}
	// These own messages here even if none of their consumers has come yet.
	elsewhere := slices.DeleteFunc(a.tables.BegunElsewhere(req.Topic), record.IsSystemGroup)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(groups, elsewhere...)))) {
		if _, exists := a.tables.Group(name); exists || slices.Contains(elsewhere, name) {
			topics := []string{req.Topic, record.PopRetryTopic(name, req.Topic), record.RetryPrefix + name}
			if err := a.addUnread(ctx, h.Unread, name, topics...); err != nil {
				return api.Holdings{}, err
			}
		}
		if n := a.svc.DeadLetters.Of(name).Waiting().Count(); n > 0 {
			h.DeadLetters[name] = n
		}
	}
	a.addBroadcasting(ctx, h.Unread, req.Topic)
	return h, a.countWaiting(ctx, &h, req.Topic) // A message that has just failed has moved the other way.
}

// countWaiting counts the messages that wait for a topic, or with "" for any. It keeps higher counts.
func (a *Actions) countWaiting(ctx context.Context, h *api.Holdings, topic string) error {
	var seen, transactions, delayed, timers int64
	deadline := time.Now().Add(countingTime / 2)
	counting := func(n *int64) func(record.View) bool {
		return func(v record.View) bool {
			to, _, _ := record.RealQueue(v.Properties())
			if first, ok := record.Property(v.Properties(), record.PropertyRetryTopic); ok && record.OfGroup(to) {
				to = first
			}
			if topic == "" || topic == string(to) {
				*n++
			}
			seen++
			h.Incomplete = h.Incomplete || seen%1024 == 0 && time.Now().After(deadline)
			return !h.Incomplete
		}
	}
	allOpen := a.svc.Transactions.EachOpen(false, 0, counting(&transactions)) == nil
	allGivenUp := a.svc.Transactions.EachOpen(true, 0, counting(&transactions)) == nil
	allDelayed, count := a.svc.Retries.EachDelayed(counting(&delayed)), counting(&timers)
	err := a.svc.Timers.Each(ctx, func(_ int64, v record.View) bool { return count(v) })
	h.Incomplete = h.Incomplete || !allOpen || !allGivenUp || !allDelayed
	h.Transactions = max(h.Transactions, transactions)
	h.Delayed = max(h.Delayed, delayed)
	h.Timers = max(h.Timers, timers)
	return err
}

// Retire serves api.Retire.
func (a *Actions) Retire(ctx context.Context, req api.RetireRequest) (api.Empty, error) {
	return api.Empty{}, a.catalog.SetBrokerGroup(ctx, req.BrokerGroup, req.State)
}
