package mqadmin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// putGroup serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP. Fields that the body leaves out get RocketMQ's defaults.
func (a *Admin) putGroup(cmd *remoting.Command) *remoting.Command {
	var in remoting.SubscriptionGroupConfig
	if err := in.Decode(cmd.Body); err != nil {
		return withExt(result(err))
	}
	extensions, put, err := a.groupChanges(&in)
	if err == nil {
		err = a.putEntries(extensions)
	}
	if err == nil {
		err = final(a.change(command.KindGroupPut, put))
	}
	return result(err)
}

// putGroups serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST. It checks all groups before it changes the first.
func (a *Admin) putGroups(cmd *remoting.Command) *remoting.Command {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	err := json.Unmarshal(cmd.Body, &in)
	if err != nil {
		return withExt(result(fmt.Errorf("%w: group list: %w", remoting.ErrBody, err)))
	}
	puts, extensions := make([]any, len(in.Groups)), make([]entry, len(in.Groups))
	for i := range in.Groups {
		if extensions[i], puts[i], err = a.groupChanges(&in.Groups[i]); err != nil {
			return result(err)
		}
	}
	return a.putList(extensions, command.KindGroupPut, puts)
}

// groupChanges checks a group's settings and returns what stores them. Those that RocketMQ 5 has added go into the KV
// table.
func (a *Admin) groupChanges(in *remoting.SubscriptionGroupConfig) (extensions entry, put command.GroupPut, err error) {
	if err := a.checkGroupName(in.GroupName); err != nil {
		return extensions, put, err
	}
	if in.RetryQueueNums > maxTopicQueues {
		return extensions, put, fmt.Errorf("retryQueueNums %d is more than %d", in.RetryQueueNums, maxTopicQueues)
	}
	if err := cmp.Or(a.checkRetryPolicy(in), checkGroupAttributes(in.Attributes)); err != nil {
		return extensions, put, err
	}
	extensions = entry{namespace: metadata.GroupSettingsNamespace, key: in.GroupName}
	text, err := json.Marshal(in.GroupExtensions)
	if string(text) != "{}" {
		extensions.value = string(text)
	}
	return extensions, command.GroupPut{Group: in.GroupConfig, Millis: a.svc.Now().UnixMilli()}, err
}

// checkRetryPolicy refuses a policy that cannot be used, unless the group has it already.
func (a *Admin) checkRetryPolicy(in *remoting.SubscriptionGroupConfig) error {
	if bytes.Equal(in.GroupRetryPolicy, a.describeGroup(in.GroupConfig).GroupRetryPolicy) {
		return nil
	}
	_, err := command.ParseRetryPolicy(in.GroupRetryPolicy)
	return err
}

// checkGroupAttributes refuses all attributes but priority.factor, which means nothing without topics of that type.
func checkGroupAttributes(changes map[string]string) error {
	for _, signed := range slices.Sorted(maps.Keys(changes)) {
		switch factor, err := strconv.Atoi(changes[signed]); {
		case signed == "-priority.factor", signed == "+priority.factor" && err == nil && factor >= 0 && factor <= 100:
		case signed == "+priority.factor":
			return fmt.Errorf("attribute priority.factor is %.40q, allowed are 0 to 100", changes[signed])
		case strings.HasPrefix(signed, "+lite."):
			return fmt.Errorf("unsupported key: %.80s: lite topics are not supported", signed[1:])
		default:
			return fmt.Errorf("unsupported key: %.80s", signed)
		}
	}
	return nil
}

// checkGroupName refuses a name that no new group may get.
func (a *Admin) checkGroupName(name string) error {
	if _, exists := a.svc.Tables.Group(name); exists {
		return nil
	}
	return messaging.CheckGroupName(name)
}

// deleteGroup serves DELETE_SUBSCRIPTIONGROUP. Deleting an unknown group succeeds.
func (a *Admin) deleteGroup(cmd *remoting.Command) *remoting.Command {
	name := cmd.GetString("groupName")
	err := a.putEntries(entry{metadata.GroupSettingsNamespace, name, ""}, entry{metadata.SkipsNamespace, name, ""})
	if err == nil {
		err = final(a.change(command.KindGroupDelete, command.GroupDelete{
			Group:         name,
			Millis:        a.svc.Now().UnixMilli(),
			RemoveOffsets: messaging.IsTrue(cmd.Get("removeOffset")) || messaging.IsTrue(cmd.Get("cleanOffset")),
		}))
	}
	if errors.Is(err, metadata.ErrNoGroup) {
		err = nil
	}
	return result(err)
}

// describeGroup adds to a group what the KV table has about it.
func (a *Admin) describeGroup(g command.GroupConfig) remoting.SubscriptionGroupConfig {
	out := remoting.SubscriptionGroupConfig{GroupConfig: g}
	var extensions remoting.GroupExtensions
	text, ok := a.svc.Tables.KV(metadata.GroupSettingsNamespace, g.GroupName)
	if ok && json.Unmarshal([]byte(text), &extensions) == nil {
		out.GroupExtensions = extensions
	}
	return out
}

// allGroups serves GET_ALL_SUBSCRIPTIONGROUP_CONFIG.
func (a *Admin) allGroups(cmd *remoting.Command) *remoting.Command {
	groups, version := a.svc.Tables.Groups()
	body := &remoting.SubscriptionGroupTable{
		DataVersion:            remoting.DataVersion{Counter: version.Counter, Timestamp: version.Timestamp},
		SubscriptionGroupTable: make(map[string]remoting.SubscriptionGroupConfig, len(groups)),
	}
	for _, g := range groups {
		if a.cfg.Access.ListsGroup(cmd, g.GroupName) {
			body.SubscriptionGroupTable[g.GroupName] = a.describeGroup(g)
		}
	}
	return encoded(body)
}

// oneGroup serves GET_SUBSCRIPTIONGROUP_CONFIG.
func (a *Admin) oneGroup(cmd *remoting.Command) *remoting.Command {
	if g, ok := a.svc.Tables.GroupBytes(cmd.Get("group")); ok {
		return asJSON(a.describeGroup(g))
	}
	return refusal(remoting.ResponseSubscriptionGroupNotExist, "the consumer group[%s] not exist", cmd.Get("group"))
}

// topicsOfGroup serves QUERY_TOPICS_BY_CONSUMER with the topics in which the group has offsets.
func (a *Admin) topicsOfGroup(cmd *remoting.Command) *remoting.Command {
	offsets := a.svc.Tables.GroupOffsets(cmd.GetString("group"))
	return encoded(&remoting.TopicList{TopicList: slices.Sorted(maps.Keys(offsets))})
}
