package resources

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) catalogHandlers() []api.Handler {
	return []api.Handler{
		api.GetCatalog.Handler(a.Catalog),
		api.ChangeCatalog.Handler(a.ChangeCatalog),
		api.CheckCatalog.Handler(a.CheckCatalog),
	}
}

// Catalog serves api.GetCatalog.
func (a *Actions) Catalog(ctx context.Context, _ api.Empty) (api.Catalog, error) {
	var all api.Catalog
	cmd := auth.RequestIn(ctx)
	for _, config := range a.sortedTopics.get(a.tables) {
		name := config.TopicName
		t := a.catalogTopic(name)
		t.AsMade = a.ownTopic(name) && !wasChanged(t)
		if !a.tables.IsSystemTopic(name) && a.cfg.Access.Sees(cmd, name) && (!t.AsMade || record.OfGroup(name)) {
			all.Topics = append(all.Topics, t)
		}
	}
	modes := map[string]map[string]settings.Mode{}
	for _, m := range a.tables.Pop.Modes() {
		if modes[m.Group] == nil {
			modes[m.Group] = map[string]settings.Mode{}
		}
		if a.cfg.Access.Sees(cmd, m.Topic) {
			modes[m.Group][m.Topic] = settings.Mode{Pop: m.Pop, Share: m.Share}
		}
	}
	groups, _ := a.tables.Groups()
	for _, g := range groups {
		if name := g.GroupName; !record.IsSystemGroup(name) && a.cfg.Access.SeesGroup(cmd, name) {
			group := settings.Group{GroupConfig: g, GroupExtensions: a.tables.GroupExtensions(name), Modes: modes[name]}
			all.Groups = append(all.Groups, api.CatalogGroup{Group: group})
		}
	}
	return all, nil
}

func (a *Actions) catalogTopic(name string) api.CatalogTopic {
	t, _ := a.tables.DescribeTopic(name)
	used := false
	for q := int32(0); q < queuesOf(t.TopicConfig) && !used && a.tables.Directory().Several(); q++ {
		span := a.svc.Span(name, q)
		used = span.End > span.Floor
	}
	return api.CatalogTopic{Topic: t.Topic, State: t.Closing.State, Used: used}
}

// wasChanged reports whether a group's own topic has a setting that the broker does not give it.
func wasChanged(t api.CatalogTopic) bool {
	made := t.TopicConfig
	made.Perm, made.Order = messaging.NewTopic(t.TopicName, 1).Perm, false
	return t.Topic != settings.Topic{TopicConfig: made}
}

// ChangeCatalog serves api.ChangeCatalog.
func (a *Actions) ChangeCatalog(ctx context.Context, req api.CatalogChange) ([]api.CatalogRefusal, error) {
	exists := func(t api.CatalogTopic) bool {
		_, ok := a.tables.Topic(t.TopicName)
		return ok
	}
	if req.Only != nil && slices.ContainsFunc(req.Topics, exists) {
		a.merging.Lock()
		defer a.merging.Unlock()
	}
	batch, refusals := a.prepare(req)
	if len(refusals) > 0 {
		return refusals, nil
	}
	return refusals, batch.Commit(ctx)
}

// CheckCatalog serves api.CheckCatalog.
func (a *Actions) CheckCatalog(_ context.Context, req api.CatalogChange) ([]api.CatalogRefusal, error) {
	_, refusals := a.prepare(req)
	return refusals, nil
}

func (a *Actions) prepare(req api.CatalogChange) (b *catalog.Batch, refusals []api.CatalogRefusal) {
	b = a.catalog.NewBatch()
	note := func(topic, group string, err error) {
		if err != nil {
			refusals = append(refusals, api.RefusalOf(topic, group, err))
		}
	}
	for _, name := range req.DeleteGroups {
		g := a.cfg.Calls.Group(name)
		g.AddOtherNodes()
		if len(g.Members) > 0 {
			note("", name, fmt.Errorf("it has consumers online (%d), which would create it again", len(g.Members)))
		}
		b.DeleteGroup(name, catalog.GroupDeletion{Offsets: true, Topics: true})
	}
	for _, name := range req.DeleteTopics {
		note(name, "", b.DeleteTopic(name, true))
	}
	for _, t := range req.Topics {
		note(t.TopicName, "", a.putTopic(b, t, req))
	}
	for _, g := range req.Groups {
		err := b.PutGroup(wholeGroup(g))
		for _, topic := range slices.Sorted(maps.Keys(g.Modes)) {
			of := inflight.Subscription{Topic: topic, Group: g.GroupName}
			m := g.Modes[topic]
			err = cmp.Or(err, b.SetMode(inflight.Mode{Subscription: of, Pop: m.Pop, Share: m.Share}))
		}
		note("", g.GroupName, err)
	}
	return b, refusals
}

// putTopic adds a topic of a request to a batch.
func (a *Actions) putTopic(b *catalog.Batch, t api.CatalogTopic, req api.CatalogChange) error {
	was, exists := a.tables.DescribeTopic(t.TopicName)
	if exists && req.Only != nil {
		values := settings.OfTopics.Get(&t.Topic, req.Only)
		t.Topic = was.Topic
		if err := settings.OfTopics.Set(&t.Topic, values); err != nil {
			return err
		}
	}
	if err := b.PutTopic(a.topicChange(was.Topic, t)); err != nil {
		return err
	}
	if req.Only != nil {
		if err := a.checkQueueQuota(t.TopicConfig, req.FurtherQueues); err != nil {
			return err
		}
	}
	if req.Hide {
		return nil
	}
	return settings.CheckHidden(a.svc.BrokerName, was.ReadQueueNums, t.ReadQueueNums,
		func(queueID int32) int64 { return a.svc.Span(t.TopicName, queueID).Lag(0) })
}

// checkQueueQuota applies api.CatalogChange.FurtherQueues.
func (a *Actions) checkQueueQuota(t command.TopicConfig, further int32) error {
	t.ReadQueueNums = queuesOf(t) + max(further, 0)
	release, err := a.svc.Quotas.ReserveQueues(t)
	if err != nil {
		return &settings.Error{Key: settings.Queues, Err: err}
	}
	release()
	return nil
}

// topicChange names only the settings that differ, so that a new share inherits the others.
func (a *Actions) topicChange(was settings.Topic, t api.CatalogTopic) catalog.TopicChange {
	c := catalog.TopicChange{TopicConfig: t.TopicConfig, Values: settings.OfTopics.Changes(&was, &t.Topic)}
	if t.ReleaseQueues {
		c.Attributes = map[string]string{"+" + command.KeepQueuesAttribute: "false"}
	}
	if t.Reorder {
		c.Ordered = &t.Order
	} else if was.TopicName == "" && !a.tables.Directory().Several() {
		c.Ordered = new(false) // a deleted topic leaves its list
	}
	return c
}

func wholeGroup(g api.CatalogGroup) catalog.GroupChange {
	return catalog.GroupChange{
		Group: metadata.Group{GroupConfig: g.GroupConfig, GroupExtensions: g.GroupExtensions},
		Whole: true,
	}
}
