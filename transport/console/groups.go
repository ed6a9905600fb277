package console

import (
	"context"
	"errors"

	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

var groupRoutes = []route{
	view("/v1/groups", "listGroups", overview, (*Console).groups, "List consumer groups with their lag"),
	view("/v1/groups/{group}", "getGroup", overview, (*Console).group,
		"Show the settings, members and offsets of a consumer group"),
	post("/v1/groups/{group}", "changeGroup", operate, (*Console).changeGroup,
		"Create a consumer group, or change its settings"),
	post("/v1/groups/{group}/delete", "deleteGroup", operate, (*Console).deleteGroup,
		"Delete a consumer group with its offsets, retries and dead letters"),
	view("/v1/group-settings", "describeGroupSettings", overview, (*Console).groupSettings,
		"Describe the settings of a consumer group, with their values"),
}

type listedGroup struct {
	api.GroupSummary
	Troubles []string `json:"troubles,omitempty"`
}

func (c *Console) groups(ctx context.Context, r *request, q sortedQuery) (page[listedGroup], error) {
	list, skip := sorted(r, q, api.GroupOrders)
	if err := r.check(); err != nil {
		return page[listedGroup]{}, err
	}
	found, err := c.admin.Groups(ctx, list)
	if err != nil {
		return page[listedGroup]{}, err
	}
	groups := make([]listedGroup, len(found.Groups))
	for i, g := range found.Groups {
		groups[i] = listedGroup{g, g.Troubles()}
	}
	if list.Sort != "" {
		return pageFrom(groups, skip, found.More && len(groups) < api.MaxListPage), nil
	}
	return pageOf(groups, found.More, func(g listedGroup) string { return g.Group }), nil
}

func (c *Console) group(ctx context.Context, r *request, _ none) (*adminclient.Group, error) {
	return c.admin.Group(ctx, r.group())
}

// groupChange is the body that creates or changes a consumer group.
type groupChange struct {
	given givenSettings[settings.Group]
}

func (*groupChange) properties() []property {
	return settingProperties(settings.OfGroups, settings.NewGroup(""))
}

func (b *groupChange) UnmarshalJSON(body []byte) error {
	return b.given.decode(settings.OfGroups, body, &struct{}{})
}

// groupFields is a consumer group's settings without the method that encodes them.
type groupFields remoting.SubscriptionGroupConfig

type changedGroup struct {
	groupFields
	Notes []string `json:"notes,omitempty" doc:"What may surprise about the new settings."`
}

// changeGroup creates a consumer group that does not exist.
func (c *Console) changeGroup(ctx context.Context, r *request, body groupChange) (*changedGroup, error) {
	group, values := r.group(), body.given.values(r)
	if err := r.check(); err != nil {
		return nil, err
	}
	g, _, err := c.admin.SetGroup(ctx, group, values)
	c.audit(r, err, remoting.RequestUpdateAndCreateSubscriptionGroup, "group=%s %s", group, asked(body.given.fields))
	if err != nil {
		return nil, blame(settings.OfGroups, values, err)
	}
	return &changedGroup{groupFields(remoting.GroupConfigOf(g)), c.admin.Lite().GroupNotes(ctx, g)}, nil
}

func (c *Console) deleteGroup(ctx context.Context, r *request, _ none) (deletion, error) {
	group := r.group()
	if _, err := c.admin.Group(ctx, group); errors.Is(err, adminclient.ErrNoGroup) { // DeleteGroup accepts any name
		return deletion{}, err
	}
	err := c.admin.DeleteGroup(ctx, group)
	c.audit(r, err, remoting.RequestDeleteSubscriptionGroup, "group=%s", group)
	return deletion{group}, err
}
