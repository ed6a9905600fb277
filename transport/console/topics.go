package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

var topicRoutes = []route{
	get("/v1/broker-groups", "listBrokerGroups", overview, (*Console).brokerGroups, "List the broker groups"),
	view("/v1/topics", "listTopics", overview, (*Console).topics, "List topics"),
	post("/v1/topics", "createTopic", operate, (*Console).createTopic, "Create a topic"),
	view("/v1/topics/{topic}", "getTopic", overview, (*Console).topic,
		"Show the settings, queues and consumer groups of a topic"),
	post("/v1/topics/{topic}", "changeTopic", operate, (*Console).changeTopic, "Change the settings of a topic"),
	post("/v1/topics/{topic}/delete", "deleteTopic", operate, (*Console).deleteTopic,
		"Delete a topic with its messages"),
	get("/v1/topics/{topic}/purge", "planPurge", operate, (*Console).planPurge, "Count what a purge would remove"),
	post("/v1/topics/{topic}/purge", "purgeTopic", operate, (*Console).purgeTopic,
		"Remove all messages of a topic, and keep the topic"),
	get("/v1/topic-settings", "describeTopicSettings", overview, (*Console).topicSettings,
		"Describe the settings of a topic, with their values"),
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

// topicCreation is the body that creates a topic.
type topicCreation struct {
	Topic  string `json:"topic"`
	DryRun bool   `json:"dryRun,omitempty" doc:"Only check the request, and return its warnings."`

	given givenSettings[settings.Topic]
}

func (*topicCreation) properties() []property {
	return settingProperties(settings.OfTopics, settings.NewTopic(""))
}

func (b *topicCreation) UnmarshalJSON(body []byte) error {
	type ownFields topicCreation
	return b.given.decode(settings.OfTopics, body, (*ownFields)(b))
}

// topicChange is the body that changes a topic.
type topicChange struct {
	Anyway bool `json:"anyway,omitempty" doc:"Remove queues even if their messages can no longer be read then."`
	DryRun bool `json:"dryRun,omitempty" doc:"Only check the request, and return its warnings."`

	given givenSettings[settings.Topic]
}

func (*topicChange) properties() []property {
	return settingProperties(settings.OfTopics, settings.NewTopic(""))
}

func (b *topicChange) UnmarshalJSON(body []byte) error {
	type ownFields topicChange
	return b.given.decode(settings.OfTopics, body, (*ownFields)(b))
}

// changedTopic is the response to both.
type changedTopic struct {
	adminclient.TopicSettings
	adminclient.Warnings
}

func (c *Console) createTopic(ctx context.Context, r *request, body topicCreation) (changedTopic, error) {
	change := adminclient.TopicChange{
		Topic:  r.name("topic", body.Topic, remoting.MaxTopicLen),
		Values: body.given.values(r),
		New:    true,
	}
	if err := r.check(); err != nil {
		return changedTopic{}, err
	}
	made, err := c.storeTopic(ctx, change, body.DryRun)
	if !body.DryRun {
		c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "%s", creationText(change))
	}
	return made, err
}

// creationText describes a new topic to the audit log.
func creationText(change adminclient.TopicChange) string {
	t := settings.NewTopic(change.Topic)
	_ = settings.OfTopics.Set(&t, change.Values) // The request has checked them.
	text := fmt.Sprintf("topic=%s queues=%d order=%t type=%s", t.TopicName, t.WriteQueueNums, t.Order,
		cmp.Or(t.MessageType, settings.AnyMessageType))
	listed := []string{settings.Queues, settings.Order, settings.MessageType}
	for _, s := range settings.OfTopics {
		if change.Values.Has(s.Key) && !slices.Contains(listed, s.Key) {
			text += fmt.Sprintf(" %s=%.80s", s.Key, s.Get(&t))
		}
	}
	return text
}

func (c *Console) changeTopic(ctx context.Context, r *request, body topicChange) (changedTopic, error) {
	change := adminclient.TopicChange{
		Topic:   r.PathValue("topic"),
		Values:  body.given.values(r),
		Exists:  true,
		Placing: adminclient.MoveNow,
		Anyway:  body.Anyway,
	}
	if err := r.check(); err != nil {
		return changedTopic{}, err
	}
	is, err := c.storeTopic(ctx, change, body.DryRun)
	if !body.DryRun {
		c.audit(r, err, remoting.RequestUpdateAndCreateTopic, "topic=%s %s", change.Topic, asked(body.given.fields))
	}
	return is, err
}

func (c *Console) storeTopic(ctx context.Context, change adminclient.TopicChange, dryRun bool) (changedTopic, error) {
	plan, err := c.admin.PlanTopic(ctx, change)
	if err != nil {
		return changedTopic{}, blame(settings.OfTopics, change.Values, err)
	}
	is := changedTopic{plan.Result(), plan.Warnings(ctx)}
	if dryRun {
		err = plan.Check(ctx)
	} else {
		err = plan.Apply(ctx)
	}
	return is, blame(settings.OfTopics, change.Values, err)
}

func (c *Console) deleteTopic(ctx context.Context, r *request, _ none) (deletion, error) {
	topic := r.PathValue("topic")
	err := c.admin.DeleteTopic(ctx, topic)
	c.audit(r, err, remoting.RequestDeleteTopicInBroker, "topic=%s", topic)
	return deletion{topic}, err
}

func (c *Console) planPurge(ctx context.Context, r *request, _ none) (api.Purge, error) {
	topic := r.PathValue("topic")
	plan, err := c.admin.Purge(ctx, topic, true)
	return plan, c.orNoTopic(ctx, topic, err)
}

func (c *Console) purgeTopic(ctx context.Context, r *request, _ none) (api.Purge, error) {
	topic := r.PathValue("topic")
	purged, err := c.admin.Purge(ctx, topic, false)
	c.audit(r, err, api.PurgeTopic.Code, "topic=%s", topic)
	return purged, c.orNoTopic(ctx, topic, err)
}

// orNoTopic replaces a refusal if its topic does not exist. The leader says so only in a remark.
func (c *Console) orNoTopic(ctx context.Context, topic string, err error) error {
	if _, refused := errors.AsType[*client.Refusal](err); !refused {
		return err
	}
	if _, lookup := c.admin.Ranges(ctx, topic); errors.Is(lookup, adminclient.ErrNoTopic) {
		return lookup
	}
	return err
}
