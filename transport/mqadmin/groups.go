package mqadmin

import (
	"context"
	"encoding/json"
	"fmt"

	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
	"raftmq/transport/remoting"
)

// putGroup serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP. Fields that the body leaves out get RocketMQ's defaults.
func (p *Processor) putGroup(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var in remoting.SubscriptionGroupConfig
	if err := in.Decode(cmd.Body); err != nil {
		return withExt(result(err))
	}
	return result(p.changeGroups(ctx, groupChange(in)))
}

// putGroups serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST.
func (p *Processor) putGroups(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		return withExt(result(fmt.Errorf("%w: group list: %w", remoting.ErrBody, err)))
	}
	changes := make([]catalog.GroupChange, len(in.Groups))
	for i, g := range in.Groups {
		changes[i] = groupChange(g)
	}
	return result(p.changeGroups(ctx, changes...))
}

// changeGroups makes the changes, and logs the warnings that RocketMQ's tools could not show.
func (p *Processor) changeGroups(ctx context.Context, changes ...catalog.GroupChange) error {
	if err := p.catalog.PutGroups(ctx, changes...); err != nil {
		return err
	}
	for _, change := range changes {
		g := settings.Group{GroupConfig: change.GroupConfig}
		g.GroupExtensions = p.tables.GroupExtensions(g.GroupName)
		shares := p.tables.Shares(g.LiteParent)
		for _, note := range g.LiteNotes(len(shares) > 0 && shares[0].MessageType == settings.Lite) {
			p.svc.Logger.Warn("a setting has no effect", "reason", note)
		}
	}
	return nil
}

func groupChange(in remoting.SubscriptionGroupConfig) catalog.GroupChange {
	g := metadata.Group{GroupConfig: in.GroupConfig, GroupExtensions: in.GroupExtensions}
	return catalog.GroupChange{Group: g, Attributes: in.Attributes}
}

// deleteGroup serves DELETE_SUBSCRIPTIONGROUP.
func (p *Processor) deleteGroup(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	return result(p.catalog.DeleteGroup(ctx, cmd.GetString("groupName"), catalog.GroupDeletion{
		Offsets: messaging.IsTrue(cmd.Get("removeOffset")) || messaging.IsTrue(cmd.Get("cleanOffset")),
		Topics:  messaging.IsTrue(cmd.Get(remoting.GroupTopicsField)),
	}))
}

// describeGroup returns a group as RocketMQ's tools read it.
func (p *Processor) describeGroup(g command.GroupConfig) remoting.SubscriptionGroupConfig {
	all := settings.Group{GroupConfig: g, GroupExtensions: p.tables.GroupExtensions(g.GroupName)}
	return remoting.GroupConfigOf(all)
}

// allGroups serves GET_ALL_SUBSCRIPTIONGROUP_CONFIG.
func (p *Processor) allGroups(cmd *remoting.Command) *remoting.Command {
	groups, version := p.tables.Groups()
	body := &remoting.SubscriptionGroupTable{
		DataVersion:            remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		SubscriptionGroupTable: make(map[string]remoting.SubscriptionGroupConfig, len(groups)),
	}
	for _, g := range groups {
		if p.cfg.Access.ListsGroup(cmd, g.GroupName) {
			body.SubscriptionGroupTable[g.GroupName] = p.describeGroup(g)
		}
	}
	return encoded(body)
}

// oneGroup serves GET_SUBSCRIPTIONGROUP_CONFIG.
func (p *Processor) oneGroup(cmd *remoting.Command) *remoting.Command {
	if g, ok := p.tables.GroupBytes(cmd.Get("group")); ok {
		return asJSON(p.describeGroup(g))
	}
	return refusal(remoting.ResponseSubscriptionGroupNotExist, "the consumer group[%s] not exist", cmd.Get("group"))
}

// topicsOfGroup serves QUERY_TOPICS_BY_CONSUMER with the topics in which the group has offsets.
func (p *Processor) topicsOfGroup(cmd *remoting.Command) *remoting.Command {
	offsets := p.tables.GroupOffsets(cmd.GetString("group"))
	return encoded(&remoting.TopicList{TopicList: p.consumedTopics(cmd.GetString("group"), offsets)})
}
