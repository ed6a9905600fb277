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

var topicRoutes = []route{
	get("/v1/broker-groups", "listBrokerGroups", overview, (*Console).brokerGroups, "List the broker groups"),
	get("/v1/topics", "listTopics", overview, (*Console).topics, "List topics"),
	post("/v1/topics", "createTopic", operate, (*Console).createTopic, "Create a topic"),
	get("/v1/topics/{topic}", "getTopic", overview, (*Console).topic,
		"Show the settings, queues and consumer groups of a topic"),
	post("/v1/topics/{topic}", "changeTopic", operate, (*Console).changeTopic, "Change the settings of a topic"),
	post("/v1/topics/{topic}/delete", "deleteTopic", operate, (*Console).deleteTopic,
		"Delete a topic with its messages"),
}

func (c *Console) topics(ctx context.Context, r *request, q sortedQuery) (page[adminclient.TopicOn], error) {
	list, skip := sorted(r, q, api.TopicOrders)
	if err := r.check(); err != nil {
		return page[adminclient.TopicOn]{}, err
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
func (c *Console) brokerGroups(ctx context.Context, _ *request, _ none) (page[api.BrokerGroupUse], error) {
	p, err := c.admin.Placement(ctx, "")
	if err != nil {
		return page[api.BrokerGroupUse]{}, err
	}
	return page[api.BrokerGroupUse]{Items: p.BrokerGroups}, nil
}

func (c *Console) topic(ctx context.Context, r *request, _ none) (topicAnswer, error) {
	t := topicAnswer{Topic: r.PathValue("topic"), Queues: []adminclient.QueueRange{}}
	queues, err := c.admin.Ranges(ctx, t.Topic)
	if err != nil {
		return topicAnswer{}, err
	}
	if len(queues) > 0 {
		t.Queues = queues
		if t.Settings, _, err = c.admin.TopicSettings(ctx, queues[0].Broker, t.Topic); err != nil {
			return topicAnswer{}, err
		}
		if t.Attributes, err = c.admin.TopicAttributes(ctx, t.Topic, queues); err != nil {
			return topicAnswer{}, err
		}
	}
	if t.Traffic, err = c.admin.Traffic(ctx, t.Topic, queues); err != nil {
		return topicAnswer{}, err
	}
	if t.Groups, err = c.admin.TopicGroups(ctx, t.Topic); err != nil {
		return topicAnswer{}, err
	}
	p, err := c.admin.Placement(ctx, t.Topic)
	if err != nil {
		return topicAnswer{}, err
	}
	t.Shares = map[string]string{}
	for name, share := range p.Shares {
		t.Shares[name] = cmp.Or(string(share.State), "open")
	}
	return t, nil
}

type newTopicBody struct {
	Topic  string      `json:"topic"`
	Queues json.Number `json:"queues,omitempty"`
	Order  bool        `json:"order,omitempty"`
	Type   string      `json:"messageType,omitempty"`
	On     []string    `json:"on,omitempty"`
}

func (c *Console) createTopic(ctx context.Context, r *request, body newTopicBody) (adminclient.TopicSettings, error) {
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
		return adminclient.TopicSettings{}, err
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

type topicChangeBody struct {
	ReadQueues  json.Number `json:"readQueues,omitempty"`
	WriteQueues json.Number `json:"writeQueues,omitempty"`
	Perm        json.Number `json:"perm,omitempty"`
	Order       *bool       `json:"order,omitempty"`
	DedupWindow string      `json:"dedupWindow,omitempty"`
	Retention   string      `json:"retention,omitempty"`
	Anyway      bool        `json:"anyway,omitempty"`
}

func (c *Console) changeTopic(
	ctx context.Context, r *request, body topicChangeBody,
) (adminclient.TopicSettings, error) {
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
		Topic:       r.PathValue("topic"),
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
		return adminclient.TopicSettings{}, err
	}
	is, err := c.admin.ChangeTopic(ctx, change)
	c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "topic=%s %s", change.Topic, asked(body))
	return is, err
}

func (c *Console) deleteTopic(ctx context.Context, r *request, _ none) (deletion, error) {
	topic := r.PathValue("topic")
	err := c.admin.DeleteTopic(ctx, topic)
	c.audit(r, err, remoting.RequestDeleteTopicInBroker, "topic=%s", topic)
	return deletion{topic}, err
}
