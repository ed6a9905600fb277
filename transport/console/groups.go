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

type listedGroup struct {
	api.GroupSummary
	Troubles []string `json:"troubles,omitempty"`
}

func (c *Console) groups(ctx context.Context, r *request) (any, error) {
	list, skip := sorted(r, api.GroupOrders)
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := c.admin.Groups(ctx, list)
	if err != nil {
		return nil, err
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

func (c *Console) group(ctx context.Context, r *request) (any, error) {
	group := r.group()
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.Group(ctx, group)
}

// changeGroup creates a group that does not exist.
func (c *Console) changeGroup(ctx context.Context, r *request) (any, error) {
	var body struct {
		RetryMaxTimes          json.Number `json:"retryMaxTimes,omitempty"`
		RetryQueueNums         json.Number `json:"retryQueueNums,omitempty"`
		ConsumeEnable          *bool       `json:"consumeEnable,omitempty"`
		ConsumeBroadcastEnable *bool       `json:"consumeBroadcastEnable,omitempty"`
		ConsumeFromMinEnable   *bool       `json:"consumeFromMinEnable,omitempty"`
		ConsumeMessageOrderly  *bool       `json:"consumeMessageOrderly,omitempty"`
	}
	r.decode(&body)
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

func (c *Console) deleteGroup(ctx context.Context, r *request) (any, error) {
	r.decode(&struct{}{})
	group := r.group()
	if err := r.check(); err != nil {
		return nil, err
	}
	if _, err := c.admin.Group(ctx, group); errors.Is(err, adminclient.ErrNoGroup) { // DeleteGroup accepts any name
		return nil, err
	}
	err := c.admin.DeleteGroup(ctx, group)
	c.audit(r, err, remoting.RequestDeleteSubscriptionGroup, "group=%s", group)
	return map[string]string{"deleted": group}, err
}
