package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// catalogs has what each broker group has of topics and consumer groups, by name and broker group.
type catalogs struct {
	*api.Placement
	brokers []string
	topics  map[string]map[string]api.CatalogTopic
	groups  map[string]map[string]api.CatalogGroup
}

// catalogs reads those of all broker groups. It returns nil for a cluster of one.
func (a *Client) catalogs(ctx context.Context) (*catalogs, error) {
	p, err := a.placement(ctx, api.PlacementRequest{Count: true})
	if err != nil || len(p.BrokerGroups) == 1 {
		return nil, err
	}
	c := &catalogs{Placement: p}
	c.topics, c.groups = map[string]map[string]api.CatalogTopic{}, map[string]map[string]api.CatalogGroup{}
	found := make([]api.Catalog, len(p.BrokerGroups))
	err = each(p.BrokerGroups, func(i int, g api.BrokerGroupUse) error {
		return Operate(ctx, a, g.Name, api.GetCatalog, api.Empty{}, &found[i])
	})
	for i, g := range p.BrokerGroups {
		c.brokers = append(c.brokers, g.Name)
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
		if share.State = command.ShareOpen; first == "" {
			t, first = share, broker
		} else if share.Order, share.Used = t.Order, t.Used; share != t && !(share.AsMade && t.AsMade) {
			other, t.AsMade = broker, false
		}
	}
	if t.Differs = other != ""; !record.OfGroup(name) {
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
	settings := func(g api.CatalogGroup) string {
		g.Modes = nil
		text, _ := json.Marshal(g) // it has come as JSON
		return string(text)
	}
	g, topics := have[first], map[string]api.CatalogMode{}
	for _, broker := range c.brokers {
		other, exists := have[broker]
		if !exists && c.AutoCreateGroup {
			other.GroupConfig = command.DefaultGroup(name)
		}
		if maps.Copy(topics, other.Modes); settings(other) != settings(g) && differences == nil {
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

func (c *catalogs) merged() (all api.Catalog) {
	for _, name := range slices.Sorted(maps.Keys(c.topics)) {
		t, _, _ := c.topic(name)
		all.Topics = append(all.Topics, t)
	}
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g, _ := c.group(name)
		all.Groups = append(all.Groups, g)
	}
	return all
}

// Differences says in sentences what should be alike in all broker groups and is not, as after a command that has
// ended halfway. It covers the topics and consumer groups that the user may see. A cluster of one group has none.
func (a *Client) Differences(ctx context.Context) (found []string, err error) {
	c, err := a.catalogs(ctx)
	if c == nil || err != nil {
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

// divided is a change of the catalog in a cluster of several broker groups.
type divided struct {
	// freeing has the deletions and the shares that lose queues. They come first in all groups, since a quota counts
	// the queues of all. byBroker has the rest.
	freeing, byBroker map[string]*api.CatalogChange
	// orders has the lists of ordered topics that change, and moves the topics whose open shares change.
	orders   map[string]map[string]int
	moves    map[string][]string
	refusals []api.CatalogRefusal
}

// divide gives each broker group all consumer groups, and the topics of which it has a share or gets the first.
func (c *catalogs) divide(change api.CatalogChange) *divided {
	d := &divided{orders: map[string]map[string]int{}, moves: map[string][]string{}}
	d.freeing, d.byBroker = map[string]*api.CatalogChange{}, map[string]*api.CatalogChange{}
	for _, broker := range c.brokers {
		here := slices.DeleteFunc(slices.Clone(change.DeleteTopics),
			func(name string) bool { return c.topics[name][broker].TopicName == "" })
		d.freeing[broker] = &api.CatalogChange{DeleteGroups: change.DeleteGroups, DeleteTopics: here, Hide: change.Hide}
		d.byBroker[broker] = &api.CatalogChange{Catalog: api.Catalog{Groups: change.Groups}, Hide: change.Hide}
	}
	for _, name := range change.DeleteTopics {
		if t, _, _ := c.topic(name); t.Order {
			d.orders[name] = nil
		}
	}
	for _, t := range change.Topics {
		if err := c.place(d, t); err != nil {
			d.refusals = append(d.refusals, api.CatalogRefusal{Topic: t.TopicName, Reason: err.Error()})
		}
	}
	return d
}

func (c *catalogs) place(d *divided, t api.CatalogTopic) error {
	name, split := t.TopicName, func(r rune) bool { return r == ',' }
	holders, open := slices.Sorted(maps.Keys(c.topics[name])), c.inState(name, command.ShareOpen)
	wanted, err := Resolve(c.Placement, name, strings.FieldsFunc(t.On, split))
	if len(wanted) == 0 && len(holders) == 0 {
		wanted = emptiest(c.Placement, name, int64(max(t.ReadQueueNums, t.WriteQueueNums)))
	} else if len(wanted) == 0 {
		wanted = open
	}
	if err := cmp.Or(err, checkOpening(c.Placement, name, wanted, open, t.DedupWindow > 0)); err != nil {
		return err
	}
	if len(holders) == 0 {
		holders, open = wanted, wanted
	} else if !slices.Equal(wanted, open) {
		was, _, _ := c.topic(name)
		if why := cmp.Or(needsPause(t), needsPause(was)); why != "" && was.Used {
			return fmt.Errorf("it %s, so %w: run raftmq topic set %s --on %s --pause", why, ErrNeedsPause, name,
				strings.Join(wanted, ","))
		}
		d.moves[name] = wanted
	}
	if t.Reorder {
		d.orders[name] = map[string]int{}
		for i := 0; i < len(open) && t.Order; i++ {
			d.orders[name][open[i]] = int(t.WriteQueueNums)
		}
	}
	t.Reorder = false
	for _, broker := range holders {
		part, was := d.byBroker[broker], c.topics[name][broker]
		if max(t.ReadQueueNums, t.WriteQueueNums) < max(was.ReadQueueNums, was.WriteQueueNums) {
			part = d.freeing[broker]
		}
		part.Topics = append(part.Topics, t)
	}
	return nil
}

// finish does what follows when each broker group has stored its part.
func (d *divided) finish(ctx context.Context, a *Client, home string) (unplaced error) {
	for _, topic := range slices.Sorted(maps.Keys(d.orders)) {
		if err := a.putOrder(ctx, home, topic, d.orders[topic]); err != nil {
			return fmt.Errorf("order of topic %s: %w", topic, err)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(d.moves)) {
		if err := a.moveNow(ctx, topic, d.moves[topic]); err != nil {
			unplaced = errors.Join(unplaced, fmt.Errorf("place topic %s: %w", topic, err))
		}
	}
	return unplaced
}

// moveNow makes a Move that needs no waiting, and begins any other.
func (a *Client) moveNow(ctx context.Context, topic string, on []string) error {
	m, err := a.PlanMove(ctx, topic, on, MoveOptions{New: true})
	if err == nil {
		err = m.Begin(ctx)
	}
	if err != nil {
		return err
	}
	if what, err := m.Waiting(ctx); err != nil {
		return err
	} else if what != "" {
		return fmt.Errorf("it waits for %s: repeat the command then", what)
	}
	return m.Finish(ctx)
}
