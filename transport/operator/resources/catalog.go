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
	modes := map[string]map[string]api.CatalogMode{}
	for _, m := range a.tables.Pop.Modes() {
		if modes[m.Group] == nil {
			modes[m.Group] = map[string]api.CatalogMode{}
		}
		if a.cfg.Access.Sees(cmd, m.Topic) {
			modes[m.Group][m.Topic] = api.CatalogMode{Pop: m.Pop, Share: m.Share}
		}
	}
	groups, _ := a.tables.Groups()
	for _, g := range groups {
		if name := g.GroupName; !record.IsSystemGroup(name) && a.cfg.Access.SeesGroup(cmd, name) {
			all.Groups = append(all.Groups,
				api.CatalogGroup{GroupConfig: g, GroupExtensions: a.tables.GroupExtensions(name), Modes: modes[name]})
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
	return api.CatalogTopic{
		Used:        used,
		TopicConfig: t.TopicConfig,
		MessageType: a.tables.MessageType(name),
		DedupWindow: a.tables.DedupWindow(name),
		Retention:   a.tables.Retention(name),
		Standby:     t.Standby,
		State:       t.Closing.State,
	}
}

// wasChanged reports whether a group's own topic has a setting that the broker does not give it.
func wasChanged(t api.CatalogTopic) bool {
	made := t.TopicConfig
	made.Perm, made.Order = messaging.NewTopic(t.TopicName, 1).Perm, false
	return t != api.CatalogTopic{TopicConfig: made, State: t.State, Used: t.Used}
}

// ChangeCatalog serves api.ChangeCatalog.
func (a *Actions) ChangeCatalog(ctx context.Context, req api.CatalogChange) ([]api.CatalogRefusal, error) {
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
			refusals = append(refusals, api.CatalogRefusal{Topic: topic, Group: group, Reason: err.Error()})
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
		note(t.TopicName, "", cmp.Or(b.PutTopic(a.topicChange(t)), a.checkHidden(t.TopicConfig, req.Hide)))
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

// topicChange names only the settings that differ, because the others may need a higher feature level.
func (a *Actions) topicChange(t api.CatalogTopic) catalog.TopicChange {
	was := a.catalogTopic(t.TopicName)
	c := catalog.TopicChange{TopicConfig: t.TopicConfig, Attributes: map[string]string{}}
	if t.MessageType == "" && was.MessageType != "" {
		c.Attributes["-message.type"] = ""
	} else if t.MessageType != was.MessageType {
		c.Attributes["+message.type"] = t.MessageType
	}
	if t.DedupWindow != was.DedupWindow {
		c.Attributes["+"+record.DedupAttribute] = t.DedupWindow.String()
	}
	if t.Retention != was.Retention {
		c.Attributes["+"+record.RetentionAttribute] = t.Retention.String()
	}
	if t.Standby != was.Standby {
		c.Standby = cmp.Or(t.Standby, "auto")
	}
	if t.Reorder {
		c.Ordered = &t.Order
	} else if was.TopicName == "" && !a.tables.Directory().Several() {
		c.Ordered = new(false) // a deleted topic leaves its list
	}
	return c
}

func wholeGroup(g api.CatalogGroup) catalog.GroupChange {
	attributes := map[string]string{"-" + command.PriorityFactorAttribute: ""}
	if g.PriorityFactor != nil {
		attributes = map[string]string{"+" + command.PriorityFactorAttribute: fmt.Sprint(*g.PriorityFactor)}
	}
	return catalog.GroupChange{
		Group:      metadata.Group{GroupConfig: g.GroupConfig, GroupExtensions: g.GroupExtensions},
		Attributes: attributes,
	}
}

// checkHidden refuses a change after which queues with messages can no longer be read, unless that is allowed.
func (a *Actions) checkHidden(t command.TopicConfig, allowed bool) error {
	was, _ := a.tables.Topic(t.TopicName)
	var messages int64
	for q := max(t.ReadQueueNums, 0); q < was.ReadQueueNums && !allowed; q++ {
		messages += a.svc.Span(t.TopicName, q).Lag(0)
	}
	if messages == 0 {
		return nil
	}
	return fmt.Errorf("its queues %d to %d hold %d messages, which could no longer be read; only --prune removes them",
		t.ReadQueueNums, was.ReadQueueNums-1, messages)
}
