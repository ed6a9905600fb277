package adminclient

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// catalogs has what each broker group has of topics and consumer groups, by name and broker group.
type catalogs struct {
	*api.Placement
	brokers []string
	topics  map[string]map[string]api.CatalogTopic
	groups  map[string]map[string]api.CatalogGroup
	// levels has the feature levels of the broker groups that have told them.
	levels map[string]command.Level
}

func newCatalogs(p *api.Placement) *catalogs {
	return &catalogs{
		Placement: p,
		brokers:   namesOf(p),
		topics:    map[string]map[string]api.CatalogTopic{},
		groups:    map[string]map[string]api.CatalogGroup{},
		levels:    map[string]command.Level{},
	}
}

// catalogs reads those of all broker groups.
func (a *Client) catalogs(ctx context.Context) (*catalogs, error) {
	p, err := a.placement(ctx, api.PlacementRequest{Count: true})
	if err != nil {
		return nil, err
	}
	c := newCatalogs(p)
	found := make([]api.Catalog, len(p.BrokerGroups))
	err = each(p.BrokerGroups, func(i int, g api.BrokerGroupUse) error {
		return Operate(ctx, a, g.Name, api.GetCatalog, api.Empty{}, &found[i])
	})
	for i, g := range p.BrokerGroups {
		for _, t := range found[i].Topics {
			put(c.topics, t.TopicName, g.Name, t)
		}
		for _, consumers := range found[i].Groups {
			put(c.groups, consumers.GroupName, g.Name, consumers)
		}
	}
	return c, err
}

func put[T any](m map[string]map[string]T, name, broker string, value T) {
	if m[name] == nil {
		m[name] = map[string]T{}
	}
	m[name][broker] = value
}

// markUsed notes that a topic has messages.
func (c *catalogs) markUsed(topic string) {
	for broker, share := range c.topics[topic] {
		share.Used = true
		c.topics[topic][broker] = share
	}
}

// inState names the broker groups whose share of a topic is in a state.
func (c *catalogs) inState(topic string, state command.ShareState) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.topics[topic])),
		func(broker string) bool { return c.topics[topic][broker].State != state })
}

// topic returns a topic as its first open share has it, and names another broker group in which it differs.
func (c *catalogs) topic(name string) (t api.CatalogTopic, first, other string) {
	open := c.inState(name, command.ShareOpen)
	for _, broker := range slices.Concat(open, slices.Sorted(maps.Keys(c.topics[name]))) {
		share := c.topics[name][broker]
		t.Used = t.Used || share.Used
		share.State = command.ShareOpen
		if first == "" {
			t, first = share, broker
			continue
		}
		share.Order, share.Used = t.Order, t.Used
		if len(settings.OfTopics.Changes(&t.Topic, &share.Topic)) == 0 {
			share.MessageType = t.MessageType // UNSPECIFIED may be stored or left out.
		}
		if share != t && !(share.AsMade && t.AsMade) {
			other, t.AsMade = broker, false
		}
	}
	t.Differs = other != ""
	if len(c.brokers) > 1 && !record.OfGroup(name) {
		t.On, t.Holders = strings.Join(open, ","), strings.Join(slices.Sorted(maps.Keys(c.topics[name])), ",")
	}
	return t, first, other
}

// group returns a consumer group as the home group has it, or else another. It says what differs among broker groups.
// One that would create it at its first use has the defaults, and a mode counts where its topic is.
func (c *catalogs) group(name string) (g api.CatalogGroup, differences []string) {
	have, first := c.groups[name], c.Home
	if _, exists := have[first]; !exists {
		first = slices.Min(slices.Collect(maps.Keys(have)))
	}
	encoded := func(g api.CatalogGroup) string {
		g.Modes = nil
		text, _ := json.Marshal(g) // it has come as JSON
		return string(text)
	}
	g, topics := have[first], map[string]settings.Mode{}
	for _, broker := range c.brokers {
		other, exists := have[broker]
		if !exists && c.AutoCreateGroup {
			other.GroupConfig = command.DefaultGroup(name)
		}
		maps.Copy(topics, other.Modes)
		if encoded(other) != encoded(g) && differences == nil {
			differences = append(differences, fmt.Sprintf("consumer group %s has other settings in broker group %s "+
				"than in %s: repeat raftmq group set or raftmq apply", name, broker, first))
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		holders := slices.Sorted(maps.Keys(c.topics[topic]))
		if len(holders) > 0 {
			topics[topic] = have[holders[0]].Modes[topic]
		}
		i := slices.IndexFunc(holders, func(b string) bool { return have[b].Modes[topic] != topics[topic] })
		if i >= 0 {
			differences = append(differences, fmt.Sprintf("consumer group %s has another mode for topic %s in broker "+
				"group %s than in %s: repeat raftmq group mode", name, topic, holders[i], holders[0]))
		}
	}
	g.Modes, g.Differs = topics, differences != nil
	return g, differences
}

// Catalog returns the topics and consumer groups that people have made or changed, by name.
func (a *Client) Catalog(ctx context.Context) (all api.Catalog, _ error) {
	c, err := a.catalogs(ctx)
	if err != nil {
		return all, brokerResponseOf(err)
	}
	for _, name := range slices.Sorted(maps.Keys(c.topics)) {
		t, _, _ := c.topic(name)
		all.Topics = append(all.Topics, t)
	}
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g, _ := c.group(name)
		all.Groups = append(all.Groups, g)
	}
	return all, nil
}

// Differences says in sentences what should be alike in all broker groups and is not, as after a command that has
// ended halfway. It covers the topics and consumer groups that the user may see. A cluster of one group has none.
func (a *Client) Differences(ctx context.Context) (found []string, err error) {
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil || len(brokers) == 1 {
		return nil, err
	}
	c, err := a.catalogs(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(c.topics)) {
		note := func(format string, args ...any) { found = append(found, "topic "+name+fmt.Sprintf(format, args...)) }
		open := c.inState(name, command.ShareOpen)
		sending := slices.DeleteFunc(slices.Clone(open),
			func(broker string) bool { return c.topics[name][broker].Perm&remoting.PermWrite == 0 })
		switch _, first, other := c.topic(name); {
		case len(c.inState(name, command.SharePaused)) > 0:
			note(" is paused and takes no sends: if no raftmq topic set --on ... --pause runs, repeat it")
		case len(open) == 0 && !record.OfGroup(name):
			note(" has only closed shares and takes no sends: open one with raftmq topic set --on")
		case len(sending) > 1 && slices.ContainsFunc(sending,
			func(broker string) bool { return c.topics[name][broker].DedupWindow > 0 }):
			note(" has a dedup window, but takes sends in the broker groups %s, so a retry can be stored twice: "+
				"use raftmq topic set with --on and one of them, or with --dedup-window 0", strings.Join(sending, ", "))
		case other != "":
			note(" has other settings in broker group %s than in %s: repeat raftmq topic set or raftmq apply", other,
				first)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		_, differences := c.group(name)
		found = append(found, differences...)
	}
	return found, nil
}
