package settings

import (
	"encoding/json"
	"math"

	"raftmq/fsm/command"
)

// Group has the settings of a consumer group. Its JSON is part of RaftMQ's own requests.
type Group struct {
	command.GroupConfig
	command.GroupExtensions
	// Modes has the modes that were set, by topic.
	Modes map[string]Mode `json:"modes,omitempty"`
}

// Mode says how the consumers of a consumer group consume a topic if they ask the broker for their queues.
type Mode struct {
	Pop   bool  `json:"pop"`
	Share int32 `json:"share,omitempty"`
}

// NewGroup returns a consumer group with the defaults.
func NewGroup(name string) Group { return Group{GroupConfig: command.DefaultGroup(name)} }

// These are the keys of the consumer group settings that other code names.
const (
	RetryPolicy    = "retry-policy"
	PriorityFactor = "priority-factor"
	Modes          = "modes"
)

// OfGroups has the settings of a consumer group, in the order of an export.
var OfGroups = Table[Group]{
	{
		Key:     "retry-max-times",
		JSON:    "retryMaxTimes",
		Label:   "Retries at most",
		Help:    "The number of retries before a message becomes a dead letter. With 16, consumers may ask for more.",
		Example: "5",
		Value:   Field(Whole[int32](-1, math.MaxInt32), func(g *Group) *int32 { return &g.RetryMaxTimes }),
		Risky:   map[string]string{"-1": "on a broker this is not the default: write 16, or 0 for no retries"},
	},
	{
		Key:     "retry-queue-nums",
		JSON:    "retryQueueNums",
		Label:   "Queues for retries",
		Help:    "The number of queues for retries. 0 switches retries off.",
		Example: "2",
		Value:   Field(queueCount, func(g *Group) *int32 { return &g.RetryQueueNums }),
	},
	{
		Key:      "retry-delays",
		JSON:     "retryDelays",
		Label:    "Retry delays",
		Help:     "The backoff of gRPC push consumers after each failure of a message. The last delay is repeated.",
		Example:  "10s,1m,5m",
		Value:    Field(retryDelays, func(g *Group) *json.RawMessage { return &g.GroupRetryPolicy }),
		Excludes: []string{RetryPolicy},
	},
	{
		Key:      RetryPolicy,
		JSON:     "retryPolicy",
		Label:    "Retry policy",
		Help:     "A backoff that is not a list of delays, such as an exponential backoff.",
		Example:  `{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":1000}}`,
		Value:    Field(retryPolicy, func(g *Group) *json.RawMessage { return &g.GroupRetryPolicy }),
		Advanced: true,
	},
	{
		Key:   "orderly",
		JSON:  "consumeMessageOrderly",
		Label: "In order for gRPC consumers",
		Help: "Whether gRPC consumers get all messages in order. With auto, only messages that have a message " +
			"group are in order.",
		Example: "true",
		Value:   Field(boolOrAuto, func(g *Group) **bool { return &g.ConsumeMessageOrderly }),
	},
	{
		Key:       PriorityFactor,
		JSON:      "priorityFactor",
		Label:     "Priority factor",
		Help:      "The percentage of receives that begin with the highest level of a priority topic.",
		Example:   "50",
		Value:     Field(optional("default", Whole(0, 100)), func(g *Group) **int { return &g.PriorityFactor }),
		Attribute: command.PriorityFactorAttribute,
		Level:     command.LevelPriority,
		Advanced:  true,
	},
	{
		Key:       "lite-parent",
		JSON:      "liteParent",
		Label:     "Parent of lite topics",
		Help:      "The topic of type LITE whose lite topics the consumers of this consumer group subscribe to.",
		Example:   "sessions",
		Value:     Field(liteParent, func(g *Group) *string { return &g.LiteParent }),
		Attribute: "lite.bind.topic",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-exclusive",
		JSON:      "liteExclusive",
		Label:     "One consumer for each lite topic",
		Help:      "A consumer that subscribes to a lite topic takes it from the other consumers.",
		Example:   "true",
		Value:     Field(liteExclusive, func(g *Group) *bool { return &g.LiteExclusive }),
		Attribute: "lite.sub.model",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-wildcard",
		JSON:      "liteWildcard",
		Label:     "All lite topics",
		Help:      "The consumers get all lite topics of the parent without subscribing.",
		Example:   "true",
		Value:     Field(liteWildcard, func(g *Group) *bool { return &g.LiteWildcard }),
		Attribute: "lite.sub.wildcard",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-reset-on-takeover",
		JSON:      "liteResetOnTakeover",
		Label:     "Replay after a takeover",
		Help:      "A lite topic that another consumer takes over is delivered again from its first message.",
		Example:   "true",
		Value:     Field(Bool, func(g *Group) *bool { return &g.LiteResetOnTakeover }),
		Attribute: "lite.sub.reset.offset.exclusive",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-reset-on-unsubscribe",
		JSON:      "liteResetOnUnsubscribe",
		Label:     "Replay after unsubscribing",
		Help:      "A lite topic that a consumer unsubscribes from is delivered again from its first message.",
		Example:   "true",
		Value:     Field(Bool, func(g *Group) *bool { return &g.LiteResetOnUnsubscribe }),
		Attribute: "lite.sub.reset.offset.unsubscribe",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-client-quota",
		JSON:      "liteClientQuota",
		Label:     "Lite topics for each consumer",
		Help:      "The most lite topics that one consumer subscribes to. The default is 2000, and -1 means no limit.",
		Example:   "5000",
		Value:     Field(optionalFrom(-1), func(g *Group) **int32 { return &g.LiteClientQuota }),
		Attribute: "lite.sub.client.quota",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       "lite-max-events",
		JSON:      "liteMaxEvents",
		Label:     "Ready lite topics for each consumer",
		Help:      onlyStored,
		Example:   "100",
		Value:     Field(optionalFrom(10), func(g *Group) **int32 { return &g.LiteMaxEvents }),
		Attribute: "lite.sub.client.max.event.cnt",
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:      Modes,
		JSON:     "modes",
		Label:    "Modes",
		Help:     "Whether Java consumers that ask the broker for their queues pop or pull a topic.",
		Example:  "orders=pop",
		Value:    ofModes(Field(popOrPull, func(m *Mode) *bool { return &m.Pop }), ""),
		Level:    command.LevelPop,
		Advanced: true,
	},
	{
		Key:      "pop-share-queue-nums",
		JSON:     "popShareQueueNums",
		Label:    "Shared queues",
		Help:     "The popShareQueueNum of RocketMQ: with how many other consumers a popping consumer shares queues.",
		Example:  "orders=2",
		Value:    ofModes(Field(anyInt32, func(m *Mode) *int32 { return &m.Share }), "0"),
		Level:    command.LevelPop,
		Advanced: true,
	},
	{
		Key:     "consume-enable",
		JSON:    "consumeEnable",
		Label:   "Deliver messages",
		Help:    "Whether the consumer group gets messages.",
		Example: "false",
		Value:   Field(Bool, func(g *Group) *bool { return &g.ConsumeEnable }),
	},
	{
		Key:     "consume-broadcast-enable",
		JSON:    "consumeBroadcastEnable",
		Label:   "Allow broadcasting",
		Help:    "Allows broadcasting consumers, which each get all messages.",
		Example: "false",
		Value:   Field(Bool, func(g *Group) *bool { return &g.ConsumeBroadcastEnable }),
	},
	{
		Key:      "consume-from-min-enable",
		JSON:     "consumeFromMinEnable",
		Label:    "May begin with the oldest messages",
		Help:     onlyStored,
		Example:  "false",
		Value:    Field(Bool, func(g *Group) *bool { return &g.ConsumeFromMinEnable }),
		Advanced: true,
	},
	{
		Key:      "consume-timeout-minute",
		JSON:     "consumeTimeoutMinute",
		Label:    "Consume timeout in minutes",
		Help:     onlyStored,
		Example:  "5",
		Value:    Field(optional("default", anyInt32), func(g *Group) **int32 { return &g.ConsumeTimeoutMinute }),
		Advanced: true,
	},
	{
		Key:      "notify-consumer-ids-changed-enable",
		JSON:     "notifyConsumerIdsChangedEnable",
		Label:    "Notify consumers",
		Help:     "Tells consumers at once when a member joins or leaves, so that they rebalance.",
		Example:  "false",
		Value:    Field(Bool, func(g *Group) *bool { return &g.NotifyConsumerIDsChangedEnable }),
		Advanced: true,
	},
	{
		Key:      "broker-id",
		JSON:     "brokerId",
		Label:    "Broker id",
		Help:     "The broker id of the node that is suggested to pulling consumers. 0 is the leader.",
		Example:  "1",
		Value:    Field(anyInt64, func(g *Group) *int64 { return &g.BrokerID }),
		Advanced: true,
	},
	{
		Key:      "which-broker-when-consume-slowly",
		JSON:     "whichBrokerWhenConsumeSlowly",
		Label:    "Broker id for slow consumers",
		Help:     "The broker id of the node that is suggested to consumers that are far behind.",
		Example:  "2",
		Value:    Field(anyInt64, func(g *Group) *int64 { return &g.WhichBrokerWhenConsumeSlowly }),
		Advanced: true,
	},
	{
		Key:      "sys-flag",
		JSON:     "sysFlag",
		Label:    "System flags",
		Help:     onlyStored,
		Example:  "1",
		Value:    Field(optional("default", anyInt32), func(g *Group) **int32 { return &g.GroupSysFlag }),
		Advanced: true,
	},
}
