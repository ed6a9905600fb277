package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// TopicSettings is RocketMQ's TopicConfig as the commands and the HTTP API print it.
type TopicSettings struct {
	ReadQueues  int    `json:"readQueueNums"`
	WriteQueues int    `json:"writeQueueNums"`
	Perm        int    `json:"perm"`
	Order       bool   `json:"order"`
	FilterType  string `json:"topicFilterType"`
	SysFlag     int    `json:"topicSysFlag"`
	// On names the broker groups in which the topic takes sends. Only ChangeTopic sets it, if the cluster has several.
	On string `json:"on,omitempty"`
}

func settingsOf(t command.TopicConfig) TopicSettings {
	return TopicSettings{
		ReadQueues:  int(t.ReadQueueNums),
		WriteQueues: int(t.WriteQueueNums),
		Perm:        int(t.Perm),
		Order:       t.Order,
		FilterType:  t.TopicFilterType,
		SysFlag:     int(t.TopicSysFlag),
	}
}

// TopicSettings asks the leader of a broker group for a topic.
func (a *Client) TopicSettings(ctx context.Context, broker, topic string) (_ TopicSettings, exists bool, _ error) {
	t, _, err := a.readShare(ctx, broker, topic)
	return settingsOf(t.TopicConfig), t.TopicName != "", err
}

// readShare returns the settings of a topic in a broker group, without a name if it has no share. The level is 0 if the
// leader does not tell it.
func (a *Client) readShare(ctx context.Context, broker, topic string) (settings.Topic, command.Level, error) {
	var config remoting.TopicConfig
	resp, err := a.ask(ctx, broker, remoting.RequestGetTopicConfig, nil, "topic", topic, remoting.LevelField, "true")
	switch {
	case answered(err, remoting.ResponseTopicNotExist):
		err = nil
	case answered(err, remoting.ResponseRequestCodeNotSupported): // RocketMQ 4.x
		var all remoting.TopicConfigSerializeWrapper
		err = a.askInto(ctx, broker, remoting.RequestGetAllTopicConfig, &all)
		config = all.TopicConfigTable[topic]
	case err == nil:
		err = config.Decode(resp.Body)
	}
	if err != nil {
		return settings.Topic{}, 0, err
	}
	t := settings.Topic{TopicConfig: config.TopicConfig, Standby: resp.GetString(remoting.StandbyField)}
	t.TopicFilterType = cmp.Or(t.TopicFilterType, remoting.FilterSingleTag)
	settings.OfTopics.ReadAttributes(&t, config.Attributes)
	level, _ := strconv.Atoi(resp.GetString(remoting.LevelField))
	return t, command.Level(level), nil
}

// readShares returns what some broker groups have of one topic. p is the placement of that topic.
func (a *Client) readShares(ctx context.Context, p *api.Placement, topic string, brokers []string) (*catalogs, error) {
	c := newCatalogs(p)
	for _, broker := range brokers {
		t, level, err := a.readShare(ctx, broker, topic)
		if err != nil {
			return nil, brokerResponseOf(err)
		}
		c.levels[broker] = level
		if !hasOnlyNames(p) {
			t.Order = p.OrderedQueues != "" // The copy in a further broker group may be late.
		}
		if t.TopicName != "" {
			put(c.topics, topic, broker, api.CatalogTopic{Topic: t, State: p.Shares[broker].State})
		}
	}
	return c, nil
}

// ReadTopic returns all settings of a topic, as its first open share has them.
func (a *Client) ReadTopic(ctx context.Context, name string) (settings.Topic, error) {
	p, err := a.Placement(ctx, name)
	if err != nil {
		return settings.Topic{}, err
	}
	brokers := slices.Sorted(maps.Keys(p.Shares))
	if hasOnlyNames(p) {
		brokers = namesOf(p)
	}
	c, err := a.readShares(ctx, p, name, brokers)
	if err != nil {
		return settings.Topic{}, err
	}
	if len(c.topics) == 0 {
		return settings.Topic{}, NoTopic(name)
	}
	t, _, _ := c.topic(name)
	return t.Topic, nil
}

// AllTopics asks the leader of a broker group for all its topics at once, as RocketMQ's tools do. Topics is for large
// clusters, and needs a leader that is not older than this version.
func (a *Client) AllTopics(ctx context.Context, broker string) (map[string]TopicSettings, error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetAllTopicConfig, nil)
	if err != nil {
		return nil, err
	}
	var body struct { // RocketMQ's TopicConfigSerializeWrapper
		Topics map[string]TopicSettings `json:"topicConfigTable"`
	}
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		return nil, fmt.Errorf("topics of %s: %w", broker, err)
	}
	return body.Topics, nil
}
