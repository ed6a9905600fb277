package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Dedup is a topic's window for retried sends, and what the leader has counted since it started.
type Dedup struct {
	WindowMillis int64 `json:"dedupWindowMillis"`
	Dropped      int64 `json:"duplicatesDropped"`
	InDoubt      int64 `json:"storedInDoubt"`
}

// Attributes is what a topic's attributes say.
type Attributes struct {
	Dedup
	// RetentionMillis is 0 if the topic has no retention of its own.
	RetentionMillis int64 `json:"retentionMillis"`
	// AppliedRetentionMillis is for how long the messages are kept, or 0 if no leader tells that. Only TopicAttributes
	// sets it, to the shortest time of all shares.
	AppliedRetentionMillis int64 `json:"appliedRetentionMillis,omitempty"`
	// InheritsRetention says that a retry or dead letter topic has the longer retention of its consumer group's topics.
	InheritsRetention bool `json:"inheritsRetention,omitempty"`
	KeepUnread        bool `json:"keepUnread,omitempty"`
	// LiteExpirationMillis is the setting lite-expiration.
	LiteExpirationMillis int64 `json:"liteExpirationMillis,omitempty"`
	// MessageType is as in api.TopicSummary.
	MessageType string `json:"messageType,omitempty"`
	// KeepsQueues is command.KeepQueuesAttribute.
	KeepsQueues bool `json:"keepsQueues,omitempty"`
	// Broadcasters are the consumer groups of remoting.BroadcastersField.
	Broadcasters []string `json:"broadcasters,omitempty"`
}

// Attributes asks the leader of a broker group about a topic. A broker that does not know the request has none.
func (a *Client) Attributes(ctx context.Context, broker, topic string) (d Attributes, err error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetTopicConfig, nil, "topic", topic)
	if answered(err, remoting.ResponseRequestCodeNotSupported) {
		return d, nil
	} else if err != nil {
		return d, err
	}
	var body struct {
		Attributes map[string]string `json:"attributes"`
	}
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		return d, err
	}
	var t settings.Topic
	settings.OfTopics.ReadAttributes(&t, body.Attributes)
	d.WindowMillis, d.RetentionMillis = t.DedupWindow.Milliseconds(), t.Retention.Milliseconds()
	d.MessageType = cmp.Or(body.Attributes[settings.MessageTypeAttribute], api.AnyMessageType) // also RocketMQ's own
	d.LiteExpirationMillis = t.LiteExpiration.Milliseconds()
	d.KeepUnread = t.KeepUnread
	d.KeepsQueues = body.Attributes[command.KeepQueuesAttribute] == "true"
	if names := resp.GetString(remoting.BroadcastersField); names != "" {
		d.Broadcasters = strings.Split(names, ",")
	}
	d.Dropped, _ = strconv.ParseInt(resp.GetString(remoting.DuplicatesField), 10, 64)
	d.InDoubt, _ = strconv.ParseInt(resp.GetString(remoting.InDoubtField), 10, 64)
	return d, nil
}

// TopicAttributes is Attributes with the counts of all broker groups that have some of a topic's queues.
func (a *Client) TopicAttributes(ctx context.Context, topic string, queues []QueueRange) (sum Attributes, _ error) {
	for i, q := range queues {
		if i > 0 && q.Broker == queues[i-1].Broker {
			continue
		}
		part, err := a.Attributes(ctx, q.Broker, topic)
		if err != nil {
			return sum, err
		}
		applied, err := a.appliedRetentionMillis(ctx, q.Broker, topic)
		if err != nil {
			return sum, err
		}
		part.AppliedRetentionMillis = sum.AppliedRetentionMillis
		if applied > 0 {
			part.AppliedRetentionMillis = min(applied, cmp.Or(sum.AppliedRetentionMillis, applied))
		}
		if part.RetentionMillis == 0 && record.OfGroup(topic) {
			ofCluster, err := a.appliedRetentionMillis(ctx, q.Broker, "")
			part.InheritsRetention = err == nil && ofCluster > 0 && part.AppliedRetentionMillis > ofCluster
		}
		part.Dropped += sum.Dropped
		part.InDoubt += sum.InDoubt
		part.Broadcasters = append(part.Broadcasters, sum.Broadcasters...)
		slices.Sort(part.Broadcasters)
		part.Broadcasters = slices.Compact(part.Broadcasters)
		sum = part
	}
	return sum, nil
}

// appliedRetentionMillis asks a broker group for how long it keeps the messages of a topic.
// The result is 0 for RocketMQ and for releases up to 0.5.
func (a *Client) appliedRetentionMillis(ctx context.Context, broker, topic string) (int64, error) {
	var p api.Placement
	err := Operate(ctx, a, broker, api.GetPlacement, api.PlacementRequest{Topic: topic}, &p)
	if errors.Is(err, ErrOldNode) || answered(err, remoting.ResponseNoPermission) { // Guards refuse unknown requests.
		return 0, nil
	}
	return p.RetentionMillis, err
}
