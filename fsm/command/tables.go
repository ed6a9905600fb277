package command

import (
	"encoding/json"
	"time"

	"raftmq/commitlog/record"
)

// Settings are fixed once at bootstrap and equal on all nodes (Same-Bytes needs SegmentSize).
type Settings struct {
	// BrokerGroupID is checked by Raft's greeting, data folders and backups. Its name in JSON is that of the releases.
	BrokerGroupID   string `json:"clusterId"`
	ClusterName     string `json:"clusterName"`
	BrokerName      string `json:"brokerName"`
	SegmentSize     int64  `json:"segmentSize"`
	AutoCreateTopic bool   `json:"autoCreateTopic"`
	AutoCreateGroup bool   `json:"autoCreateGroup"`
	// DefaultTopicQueues is TBW102's queue count (8).
	DefaultTopicQueues int `json:"defaultTopicQueues"`
	// MessageDelayLevel is RocketMQ's setting of that name (see record.ParseDelayLevels); empty means its default. It
	// decides bytes of the schedule topic's queues.
	MessageDelayLevel string `json:"messageDelayLevel,omitempty"`
}

// DelayLevels are the delays of levels 1, 2, … of this cluster.
func (s Settings) DelayLevels() []time.Duration {
	text := s.MessageDelayLevel
	if text == "" {
		text = record.DefaultDelayLevels
	}
	levels, err := record.ParseDelayLevels(text)
	if err != nil {
		panic(err) // checked before it was proposed
	}
	return levels
}

// IsSystemTopic reports whether only the broker of this cluster creates a topic.
func (s Settings) IsSystemTopic(name string) bool {
	return record.IsSystemTopic(name) || name == s.ClusterName || name == s.BrokerName ||
		name == s.ClusterName+record.ReplySuffix
}

// SubstituteName returns the name under which a cluster registers with RocketMQ while a broker there has taken its
// broker name or its cluster name. Both broker names stand for the same queues.
func SubstituteName(name string) string { return name + "-substitute" }

// NamesBroker reports whether a client means the broker own with the broker name of a queue.
func NamesBroker(name, own string) bool { return name == own || name == SubstituteName(own) }

// NodePut stores or changes a node's addresses. Apply gives a new node the next free
// number ≥ 1, its stable broker id as a replica.
type NodePut struct {
	ID         string `json:"id"`
	ClientAddr string `json:"clientAddr"`
	RaftAddr   string `json:"raftAddr"`
	HTTPAddr   string `json:"httpAddr,omitempty"`
	Version    string `json:"version,omitempty"`
	// NeverVotes marks a member that only keeps a copy: it has no vote and serves no client (LevelNeverVote).
	NeverVotes bool `json:"neverVotes,omitempty"`
}

// NodeDelete deletes a removed node from the tables.
type NodeDelete struct {
	ID string `json:"id"`
}

// TopicConfig is RocketMQ's.
type TopicConfig struct {
	TopicName       string `json:"topicName"`
	ReadQueueNums   int32  `json:"readQueueNums"`
	WriteQueueNums  int32  `json:"writeQueueNums"`
	Perm            int32  `json:"perm"`
	TopicFilterType string `json:"topicFilterType"`
	TopicSysFlag    int32  `json:"topicSysFlag"`
	Order           bool   `json:"order"`
}

// TopicPut creates or changes a topic. With OnlyIfAbsent an existing one stays as it is.
type TopicPut struct {
	Topic        TopicConfig `json:"topic"`
	OnlyIfAbsent bool        `json:"onlyIfAbsent,omitempty"`
	Millis       int64       `json:"millis"` // leader's clock, for the data version
}

// TopicDelete removes a topic, its consumer offsets, and hides its messages. Queue offsets continue
// where they were, so that an offset never means two messages.
type TopicDelete struct {
	Topic  string `json:"topic"`
	Millis int64  `json:"millis"`
	// Whole deletes a retry topic even if several groups have retries in it. Below LevelAccounted that always happens.
	Whole bool `json:"whole,omitempty"`
}

// GroupConfig is RocketMQ's SubscriptionGroupConfig.
type GroupConfig struct {
	GroupName                      string `json:"groupName"`
	ConsumeEnable                  bool   `json:"consumeEnable"`
	ConsumeFromMinEnable           bool   `json:"consumeFromMinEnable"`
	ConsumeBroadcastEnable         bool   `json:"consumeBroadcastEnable"`
	RetryQueueNums                 int32  `json:"retryQueueNums"`
	RetryMaxTimes                  int32  `json:"retryMaxTimes"`
	BrokerID                       int64  `json:"brokerId"`
	WhichBrokerWhenConsumeSlowly   int64  `json:"whichBrokerWhenConsumeSlowly"`
	NotifyConsumerIDsChangedEnable bool   `json:"notifyConsumerIdsChangedEnable"`
}

// GroupExtensions are the settings of a consumer group that 5.x has added.
type GroupExtensions struct {
	ConsumeMessageOrderly *bool           `json:"consumeMessageOrderly,omitempty"`
	ConsumeTimeoutMinute  *int32          `json:"consumeTimeoutMinute,omitempty"`
	GroupRetryPolicy      json.RawMessage `json:"groupRetryPolicy,omitempty"` // as it came
	GroupSysFlag          *int32          `json:"groupSysFlag,omitempty"`
	// PriorityFactor is the percentage of receives that begin with the highest level; nil means all. Requests and
	// RocketMQ's files have it as the attribute PriorityFactorAttribute.
	PriorityFactor *int `json:"priorityFactor,omitempty"`
	LiteGroup
}

// PriorityFactorAttribute is the attribute that holds a group's PriorityFactor.
const PriorityFactorAttribute = "priority.factor"

// DefaultRetries is the number of retries of a new group, and of a stock consumer.
const DefaultRetries = 16

// LimitsRetries reports whether an operator has set RetryMaxTimes, so that no consumer gets more.
func (g GroupConfig) LimitsRetries() bool { return g.RetryMaxTimes != DefaultRetries }

// DefaultGroup is what an automatically created group gets.
func DefaultGroup(name string) GroupConfig {
	return GroupConfig{
		GroupName:                      name,
		ConsumeEnable:                  true,
		ConsumeFromMinEnable:           true,
		ConsumeBroadcastEnable:         true,
		RetryQueueNums:                 1,
		RetryMaxTimes:                  DefaultRetries,
		WhichBrokerWhenConsumeSlowly:   1,
		NotifyConsumerIDsChangedEnable: true,
	}
}

// GroupPut creates or changes a subscription group.
type GroupPut struct {
	Group        GroupConfig `json:"group"`
	OnlyIfAbsent bool        `json:"onlyIfAbsent,omitempty"`
	Millis       int64       `json:"millis"`
}

// GroupDelete removes a group, and its consumer offsets when RemoveOffsets is set.
type GroupDelete struct {
	Group         string `json:"group"`
	RemoveOffsets bool   `json:"removeOffsets,omitempty"`
	Millis        int64  `json:"millis"`
}

// OffsetsCommit sets consumer offsets, in order; later ones win.
type OffsetsCommit struct {
	Offsets []ConsumerOffset `json:"offsets"`
	// Millis is the leader's time. Only a cluster with several broker groups has it; see Start.
	Millis int64 `json:"millis,omitempty"`
}

// OffsetsSkip finishes what a group has popped below some offsets, and never moves it back.
type OffsetsSkip OffsetsCommit

// ConsumerOffset is the next offset that a group consumes from a queue.
type ConsumerOffset struct {
	Topic   string `json:"t"`
	Group   string `json:"g"`
	QueueID int32  `json:"q"`
	Offset  int64  `json:"o"`
}

// KVPut and KVDelete change the name server's KV table.
type KVPut struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	Value     string `json:"value"`
}

// TransactionCheck records that check requests for half messages, given by queue offset, were
// really sent to producers (F21).
type TransactionCheck struct {
	Checked []int64 `json:"checked,omitempty"`
	// LostBelow: half messages below it are no longer in the log, and count as ended.
	LostBelow int64 `json:"lostBelow,omitempty"`
}

// KVDelete removes a key.
type KVDelete struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
}
