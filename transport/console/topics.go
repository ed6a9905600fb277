package console

import (
	"cmp"
	"context"
	"encoding/json"

	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

func (c *Console) topics(ctx context.Context, r *request) (any, error) {
	list, skip := sorted(r, api.TopicOrders)
	if err := r.check(); err != nil {
		return nil, err
	}
	topics, more, err := c.admin.Topics(ctx, list)
	if list.Sort != "" {
		return pageFrom(topics, skip, more && len(topics) < api.MaxListPage), err
	}
	return pageOf(topics, more, func(t adminclient.TopicOn) string { return t.Topic }), err
}

type topicAnswer struct {
	Topic    string                    `json:"topic"`
	Settings adminclient.TopicSettings `json:"settings"`
	adminclient.Traffic
	adminclient.Attributes
	Queues []adminclient.QueueRange `json:"queues"`
	Groups []adminclient.TopicGroup `json:"groups"`
	// Shares has the state of the topic in each of its broker groups, if the cluster has several.
	Shares map[string]string `json:"shares,omitempty"`
}

// brokerGroups lists the groups among which a new topic can choose.
func (c *Console) brokerGroups(ctx context.Context, r *request) (any, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	p, err := c.admin.Placement(ctx, "")
	if err != nil {
		return nil, err
	}
	return page[api.BrokerGroupUse]{Items: p.BrokerGroups}, nil
}

func (c *Console) topic(ctx context.Context, r *request) (any, error) {
	t := topicAnswer{Topic: r.topic(r.PathValue("topic")), Queues: []adminclient.QueueRange{}}
	if err := r.check(); err != nil {
		return nil, err
	}
	queues, err := c.admin.Ranges(ctx, t.Topic)
	if err != nil {
		return nil, err
	}
	if len(queues) > 0 {
		t.Queues = queues
		if t.Settings, _, err = c.admin.TopicSettings(ctx, queues[0].Broker, t.Topic); err != nil {
			return nil, err
		}
		if t.Attributes, err = c.admin.TopicAttributes(ctx, t.Topic, queues); err != nil {
			return nil, err
		}
	}
	if t.Traffic, err = c.admin.Traffic(ctx, t.Topic, queues); err != nil {
		return nil, err
	}
	if t.Groups, err = c.admin.TopicGroups(ctx, t.Topic); err != nil {
		return nil, err
	}
	p, err := c.admin.Placement(ctx, t.Topic)
	if err != nil {
		return nil, err
	}
	t.Shares = map[string]string{}
	for name, share := range p.Shares {
		t.Shares[name] = cmp.Or(string(share.State), "open")
	}
	return t, nil
}

func (c *Console) createTopic(ctx context.Context, r *request) (any, error) {
	var body struct {
		Topic  string      `json:"topic"`
		Queues json.Number `json:"queues"`
		Order  bool        `json:"order"`
		Type   string      `json:"messageType"`
		On     []string    `json:"on"`
	}
	r.decode(&body)
	if body.Type != "" {
		r.name("messageType", body.Type, remoting.MaxTopicLen) // the leader knows the types
	}
	r.name("topic", body.Topic, remoting.MaxTopicLen)
	for _, name := range body.On {
		r.name("on", name, remoting.MaxTopicLen)
	}
	queues := adminclient.DefaultTopicQueues
	if body.Queues != "" {
		queues = int(r.within("queues", body.Queues.String(), 1, adminclient.MaxTopicQueues))
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	made, err := c.admin.ChangeTopic(ctx, adminclient.TopicChange{
		Topic:       body.Topic,
		ReadQueues:  queues,
		WriteQueues: queues,
		Order:       &body.Order,
		MessageType: body.Type,
		On:          body.On,
		New:         true,
	})
	c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "topic=%s queues=%d order=%t type=%s", body.Topic, queues,
		body.Order, cmp.Or(body.Type, api.AnyMessageType))
	return made, err
}

func (c *Console) changeTopic(ctx context.Context, r *request) (any, error) {
	var body struct {
		ReadQueues  json.Number `json:"readQueues,omitempty"`
		WriteQueues json.Number `json:"writeQueues,omitempty"`
		Perm        json.Number `json:"perm,omitempty"`
		Order       *bool       `json:"order,omitempty"`
		DedupWindow string      `json:"dedupWindow,omitempty"`
		Retention   string      `json:"retention,omitempty"`
		Anyway      bool        `json:"anyway,omitempty"`
	}
	r.decode(&body)
	read, _ := r.optional("readQueues", body.ReadQueues, 1, adminclient.MaxTopicQueues)
	write, _ := r.optional("writeQueues", body.WriteQueues, 1, adminclient.MaxTopicQueues)
	perm, _ := r.optional("perm", body.Perm, 2, 6)
	if perm%2 != 0 {
		r.wrong("perm %d: allowed: 2 (write), 4 (read), 6 (both)", perm)
	}
	if _, err := record.ParseDedupWindow(body.DedupWindow); err != nil && body.DedupWindow != "" {
		r.wrong("dedupWindow %.40q: %v", body.DedupWindow, err)
	}
	if _, err := record.ParseRetention(body.Retention); err != nil && body.Retention != "" {
		r.wrong("retention %.40q: %v", body.Retention, err)
	}
	change := adminclient.TopicChange{
		Topic:       r.topic(r.PathValue("topic")),
		ReadQueues:  int(read),
		WriteQueues: int(write),
		Perm:        int(perm),
		Order:       body.Order,
		DedupWindow: body.DedupWindow,
		Retention:   body.Retention,
		Exists:      true,
		Anyway:      body.Anyway,
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	is, err := c.admin.ChangeTopic(ctx, change)
	c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "topic=%s %s", change.Topic, asked(body))
	return is, err
}

func (c *Console) deleteTopic(ctx context.Context, r *request) (any, error) {
	r.decode(&struct{}{})
	topic := r.topic(r.PathValue("topic"))
	if err := r.check(); err != nil {
		return nil, err
	}
	err := c.admin.DeleteTopic(ctx, topic)
	c.audit(r, err, remoting.RequestDeleteTopicInBroker, "topic=%s", topic)
	return map[string]string{"deleted": topic}, err
}
