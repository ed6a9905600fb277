package console

import (
	"context"
	"encoding/json"

	"raftmq/transport/admin"
	"raftmq/transport/remoting"
)

func (c *Console) topics(ctx context.Context, r *request) (any, error) {
	list := r.list()
	if err := r.check(); err != nil {
		return nil, err
	}
	topics, more, err := c.admin.Topics(ctx, list)
	return pageOf(topics, more, func(t admin.TopicOn) string { return t.Topic }), err
}

type topicAnswer struct {
	Topic    string              `json:"topic"`
	Settings admin.TopicSettings `json:"settings"`
	admin.Traffic
	Queues []admin.QueueRange `json:"queues"`
	Groups []admin.TopicGroup `json:"groups"`
}

func (c *Console) topic(ctx context.Context, r *request) (any, error) {
	t := topicAnswer{Topic: r.topic(r.PathValue("topic")), Queues: []admin.QueueRange{}}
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
	}
	if t.Traffic, err = c.admin.Traffic(ctx, t.Topic, queues); err != nil {
		return nil, err
	}
	t.Groups, err = c.admin.TopicGroups(ctx, t.Topic)
	return t, err
}

func (c *Console) createTopic(ctx context.Context, r *request) (any, error) {
	var body struct {
		Topic  string      `json:"topic"`
		Queues json.Number `json:"queues"`
		Order  bool        `json:"order"`
	}
	r.decode(&body)
	r.name("topic", body.Topic, remoting.MaxTopicLen)
	queues := admin.DefaultTopicQueues
	if body.Queues != "" {
		queues = int(r.within("queues", body.Queues.String(), 1, admin.MaxTopicQueues))
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	made, err := c.admin.ChangeTopic(ctx, admin.TopicChange{
		Topic:       body.Topic,
		ReadQueues:  queues,
		WriteQueues: queues,
		Order:       &body.Order,
		New:         true,
	})
	c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "topic=%s queues=%d order=%t", body.Topic, queues, body.Order)
	return made, err
}
