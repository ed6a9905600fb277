package broker

import (
	"encoding/json"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// Only clients that this broker does not serve (gRPC, POP) use the settings of a consumer group
// that 5.x has added. This broker stores them in the KV table for tools, which read a group, change
// one value and write back all of them.

// changeExtensions returns the change of these settings that a group's new configuration makes.
func (b *Broker) changeExtensions(in *remoting.SubscriptionGroupConfig) (kvChange, *answer.Refusal) {
	c := kvChange{namespace: metadata.GroupSettingsNamespace, key: in.GroupName}
	c.was, _ = b.svc.Tables.KV(c.namespace, c.key)
	text, err := json.Marshal(in.GroupExtensions)
	if err != nil {
		return c, answer.Refuse(remoting.ResponseSystemError, "group configuration: %v", err)
	}
	if string(text) != "{}" {
		c.becomes = string(text)
	}
	return c, nil
}

// withExtensions adds to a group what the KV table has of it.
func withExtensions(g command.GroupConfig, text string) remoting.SubscriptionGroupConfig {
	out := remoting.SubscriptionGroupConfig{GroupConfig: g}
	var extensions remoting.GroupExtensions
	if text != "" && json.Unmarshal([]byte(text), &extensions) == nil {
		out.GroupExtensions = extensions
	}
	return out
}
