package adminclient

import (
	"context"
	"maps"
	"slices"

	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// SetGroup creates a consumer group, or changes the given settings and keeps the others. The result has only the modes
// that were given.
func (a *Client) SetGroup(
	ctx context.Context, name string, values settings.Values,
) (g settings.Group, created bool, _ error) {
	given := settings.NewGroup(name)
	if err := settings.OfGroups.Set(&given, values); err != nil {
		return g, false, err
	}
	if err := settings.OfGroups.CheckRisks(&given, values); err != nil {
		return g, false, err
	}
	placement, err := a.Placement(ctx, "")
	if err != nil {
		return g, false, err
	}
	if err := a.reach(ctx, namesOf(placement)); err != nil {
		return g, false, err
	}
	config, err := a.anySettings(ctx, namesOf(placement), name)
	if err != nil {
		return g, false, err
	}
	g = settings.NewGroup(name)
	if config != nil {
		g = config.Settings()
	}
	if g.Modes, err = a.modesIn(ctx, name, slices.Sorted(maps.Keys(given.Modes))); err != nil {
		return g, false, err
	}
	if err := settings.OfGroups.Set(&g, values); err != nil {
		return g, false, err
	}
	plan := a.newPlan(newCatalogs(placement), false, storedKeys(values))
	plan.addGroups(api.CatalogGroup{Group: g})
	return g, config == nil, firstRefusal(plan.Apply(ctx))
}

// modesIn returns the modes of a consumer group in some topics, which must exist.
func (a *Client) modesIn(ctx context.Context, group string, topics []string) (map[string]settings.Mode, error) {
	modes := map[string]settings.Mode{}
	for _, topic := range topics {
		if _, err := a.ReadTopic(ctx, topic); err != nil {
			return nil, err
		}
		m, err := a.Mode(ctx, group, topic)
		if err != nil {
			return nil, err
		}
		modes[topic] = settings.Mode{Pop: m.Mode == remoting.ModePop, Share: m.Share}
	}
	return modes, nil
}

// ReadGroup returns all settings of a consumer group, with its modes.
func (a *Client) ReadGroup(ctx context.Context, name string) (g settings.Group, _ error) {
	brokers, err := a.allCovered(ctx)
	if err != nil {
		return g, err
	}
	config, err := a.anySettings(ctx, brokers, name)
	if err != nil {
		return g, err
	}
	if config == nil {
		return g, NoGroup(name)
	}
	g = config.Settings()
	g.Modes = map[string]settings.Mode{}
	for _, broker := range brokers {
		all, err := a.allModes(ctx, broker)
		if err != nil {
			return g, err
		}
		for topic, byGroup := range all.ByTopicAndGroup {
			if m, ok := byGroup[name]; ok {
				g.Modes[topic] = settings.Mode{Pop: m.Mode == remoting.ModePop, Share: m.Share}
			}
		}
	}
	return g, nil
}
