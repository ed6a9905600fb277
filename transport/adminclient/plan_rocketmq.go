package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/phrase"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// This file carries out a Plan with RocketMQ's requests, for RocketMQ itself and for the leaders of older releases.

// mayBeUnread reports whether readShare may have missed the value of a setting: older leaders do not tell the choice of
// a standby name, and RocketMQ's attributes have further values.
func mayBeUnread(key string) bool {
	return key == settings.Standby || settings.OfTopics.ByKey(key).Attribute != ""
}

// sendTopicAsRocketMQ checks a share, and stores it with request 17 if store is set.
func (p *Plan) sendTopicAsRocketMQ(
	ctx context.Context, broker string, t api.CatalogTopic, store bool,
) ([]api.CatalogRefusal, error) {
	was := p.have.topics[t.TopicName][broker].Topic
	var err error
	if !p.hide {
		err = p.a.checkHidden(ctx, broker, was.TopicConfig, t.ReadQueueNums)
	}
	if err == nil && store {
		err = p.putTopic(ctx, broker, t)
	}
	if _, refused := errors.AsType[*settings.Error](err); refused {
		return []api.CatalogRefusal{api.RefusalOf(t.TopicName, "", err)}, nil
	}
	return nil, err
}

// checkHidden is settings.CheckHidden for a request that the leader does not check.
func (a *Client) checkHidden(ctx context.Context, broker string, was command.TopicConfig, readQueues int32) error {
	if readQueues >= was.ReadQueueNums {
		return nil
	}
	queues, err := a.ranges(ctx, broker, was.TopicName)
	if err != nil {
		return err
	}
	messages := map[int32]int64{}
	for _, q := range queues {
		messages[q.Queue] = q.Max - q.Min
	}
	return settings.CheckHidden(broker, was.ReadQueueNums, readQueues, func(id int32) int64 { return messages[id] })
}

func (p *Plan) putTopic(ctx context.Context, broker string, t api.CatalogTopic) error {
	cmd := newRequest(remoting.RequestUpdateAndCreateTopic, nil, "topic", t.TopicName,
		"defaultTopic", record.AutoCreateTopic, "readQueueNums", itoa(t.ReadQueueNums),
		"writeQueueNums", itoa(t.WriteQueueNums), "perm", itoa(t.Perm), "topicFilterType", t.TopicFilterType,
		"topicSysFlag", itoa(t.TopicSysFlag), "order", strconv.FormatBool(t.Order))
	var attributes []string
	for _, s := range settings.OfTopics {
		if s.Attribute != "" && (slices.Contains(p.only, s.Key) || !s.IsZero(&t.Topic)) {
			attributes = append(attributes, "+"+s.Attribute+"="+s.GetAttribute(&t.Topic))
		}
	}
	if len(attributes) > 0 {
		cmd.Set("attributes", strings.Join(attributes, ","))
	}
	standby := t.Standby
	if slices.Contains(p.only, settings.Standby) {
		standby = cmp.Or(standby, "auto")
	}
	if standby != "" {
		cmd.Set(remoting.StandbyField, standby)
	}
	if t.Reorder {
		cmd.Set(remoting.OrderedField, strconv.FormatBool(t.Order))
	}
	resp, err := p.a.askWith(ctx, broker, cmd)
	if err != nil {
		return refusedAttribute(err, t.Topic)
	}
	if resp.GetString(remoting.StandbyField) != standby {
		return fmt.Errorf("the other settings were stored, but the leader of %s has no choice of standby names by "+
			"topic: upgrade the cluster", broker)
	}
	if resp.GetString(remoting.OrderedField) != "" {
		delete(p.orders, t.TopicName)
	}
	return nil
}

// refusedAttribute turns the refusal of an attribute into that of its setting. Request 17 has only a remark for that.
func refusedAttribute(err error, t settings.Topic) error {
	response, ok := errors.AsType[*client.ResponseError](err)
	if !ok {
		return err
	}
	for _, s := range settings.OfTopics {
		if s.Attribute != "" && strings.Contains(response.Remark, s.Attribute) {
			naming := fmt.Sprintf(phrase.AttributeIs, s.Attribute, s.GetAttribute(&t))
			return settings.Refuse(s.Key, "%s", strings.TrimPrefix(response.Remark, naming))
		}
	}
	return err
}

// lacksCatalog reports whether an error comes from RocketMQ or from a release before 0.4.
func lacksCatalog(err error) bool {
	response, ok := errors.AsType[*client.ResponseError](err)
	return errors.Is(err, ErrOldNode) || ok && strings.HasSuffix(response.Remark, phrase.NoRule)
}

// sendGroupAsRocketMQ stores a consumer group with request 200, and its modes with request 401.
func (p *Plan) sendGroupAsRocketMQ(ctx context.Context, broker string, g settings.Group) error {
	config := remoting.GroupConfigOf(g)
	config.Attributes = map[string]string{}
	adds := false
	for _, key := range p.only {
		switch s := settings.OfGroups.ByKey(key); {
		case s.Attribute == "":
		case s.IsZero(&g):
			config.Attributes["-"+s.Attribute] = ""
		default:
			config.Attributes["+"+s.Attribute] = s.GetAttribute(&g)
			adds = true
		}
	}
	if _, err := p.a.ask(ctx, broker, remoting.RequestUpdateAndCreateSubscriptionGroup, config.Encode()); err != nil {
		return err
	}
	if adds { // Release 0.3 takes any attribute, and drops it.
		if is, _ := p.a.groupSettings(ctx, broker, g.GroupName); is != nil && len(is.Attributes) == 0 {
			return fmt.Errorf("%w: it has dropped the priority factor; upgrade the cluster", ErrOldNode)
		}
	}
	for topic, m := range g.Modes {
		mode := remoting.RequestMode{ConsumerGroup: g.GroupName, Topic: topic, Mode: remoting.ModePull, Share: m.Share}
		if m.Pop {
			mode.Mode = remoting.ModePop
		}
		if _, err := p.a.SetMode(ctx, mode); err != nil {
			return err
		}
	}
	return nil
}

// olderRefusals has the words by which the refusals of release 0.4, which name no key, are known to be about a setting.
var olderRefusals = []struct{ words, key string }{
	{phrase.HiddenQueues, settings.ReadQueues},
	{phrase.AboutMessageType, settings.MessageType},
	{phrase.AboutRetention, settings.Retention},
	{record.DedupAttribute, settings.DedupWindow},
	{phrase.AboutStandby, settings.Standby},
	{phrase.AboutRetryPolicy, settings.RetryPolicy},
	{command.PriorityFactorAttribute, settings.PriorityFactor},
	{phrase.AboutMode, settings.Modes},
}

func completeOlderRefusal(r *api.CatalogRefusal) {
	for _, older := range olderRefusals {
		if r.Key == "" && strings.Contains(r.Reason, older.words) {
			r.Key = older.key
		}
	}
}

// atNameServers sends a change to all name servers that can be reached: RocketMQ's do not tell each other.
func (a *Client) atNameServers(ctx context.Context, cmd *remoting.Command) error {
	for _, addr := range a.cluster.NameServers() {
		c, err := a.cluster.Client(ctx, addr)
		if err != nil {
			continue // it has forgotten the topic with its life, or hears of it from its brokers
		}
		resp, err := c.Invoke(ctx, cmd)
		if err == nil {
			err = refusalOf(cmd.Code, resp)
		}
		if err != nil {
			return fmt.Errorf("name server %s: %w", addr, err)
		}
	}
	return nil
}
