package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

var groupRoutes = []route{
	get("/v1/groups", "listGroups", overview, (*Console).groups, "List consumer groups with their lag"),
	get("/v1/groups/{group}", "getGroup", overview, (*Console).group,
		"Show the settings, members and offsets of a consumer group"),
	post("/v1/groups/{group}", "changeGroup", operate, (*Console).changeGroup,
		"Create a consumer group, or change its settings"),
	post("/v1/groups/{group}/delete", "deleteGroup", operate, (*Console).deleteGroup,
		"Delete a consumer group with its offsets, retries and dead letters"),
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

type groupChangeBody struct {
	RetryMaxTimes          json.Number `json:"retryMaxTimes,omitempty"`
	RetryQueueNums         json.Number `json:"retryQueueNums,omitempty"`
	ConsumeEnable          *bool       `json:"consumeEnable,omitempty"`
	ConsumeBroadcastEnable *bool       `json:"consumeBroadcastEnable,omitempty"`
	ConsumeFromMinEnable   *bool       `json:"consumeFromMinEnable,omitempty"`
	ConsumeMessageOrderly  *bool       `json:"consumeMessageOrderly,omitempty"`
}

// changeGroup creates a group that does not exist.
func (c *Console) changeGroup(
	ctx context.Context, r *request, body groupChangeBody,
) (*remoting.SubscriptionGroupConfig, error) {
	group := r.group()
	retries, hasRetries := r.optional("retryMaxTimes", body.RetryMaxTimes, 0, math.MaxInt32)
	queues, hasQueues := r.optional("retryQueueNums", body.RetryQueueNums, 0, adminclient.MaxTopicQueues)
	if err := r.check(); err != nil {
		return nil, err
	}
	settings, _, err := c.admin.SetGroup(ctx, group, func(s *remoting.SubscriptionGroupConfig) {
		if hasRetries {
			s.RetryMaxTimes = int32(retries)
		}
		if hasQueues {
			s.RetryQueueNums = int32(queues)
		}
		s.ConsumeEnable = *cmp.Or(body.ConsumeEnable, &s.ConsumeEnable)
		s.ConsumeBroadcastEnable = *cmp.Or(body.ConsumeBroadcastEnable, &s.ConsumeBroadcastEnable)
		s.ConsumeFromMinEnable = *cmp.Or(body.ConsumeFromMinEnable, &s.ConsumeFromMinEnable)
		s.ConsumeMessageOrderly = cmp.Or(body.ConsumeMessageOrderly, s.ConsumeMessageOrderly)
	})
	c.audit(r, err, remoting.RequestUpdateAndCreateSubscriptionGroup, "group=%s %s", group, asked(body))
	return settings, err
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
