package settings

import (
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Topic has the settings of a topic. Its JSON is part of RaftMQ's own requests.
type Topic struct {
	command.TopicConfig
	MessageType string        `json:"messageType,omitempty"`
	DedupWindow time.Duration `json:"dedupWindow,omitempty"`
	Retention   time.Duration `json:"retention,omitempty"`
	KeepUnread  bool          `json:"keepUnread,omitempty"`
	// LiteExpiration is the idle time after which a lite topic of this topic ends, or 0.
	LiteExpiration time.Duration `json:"liteExpiration,omitempty"`
	// Standby is "true", "false", or "" for the cluster's choice.
	Standby string `json:"standby,omitempty"`
	// On names the broker groups in which the topic takes sends, with commas. No broker group stores it: tools derive
	// it from the shares, and carry it out by opening and closing shares.
	On string `json:"-"`
}

const (
	// DefaultQueues is how many queues a new topic has.
	DefaultQueues = 8
	// MaxQueues is the most queues of a topic.
	MaxQueues = 65_535
)

// NewTopic returns a topic with the defaults.
func NewTopic(name string) Topic {
	return Topic{TopicConfig: command.TopicConfig{
		TopicName:       name,
		ReadQueueNums:   DefaultQueues,
		WriteQueueNums:  DefaultQueues,
		Perm:            permBits["rw"],
		TopicFilterType: "SINGLE_TAG",
	}}
}

// These are the keys of the topic settings that other code names.
const (
	Queues      = "queues"
	ReadQueues  = "read-queue-nums"
	WriteQueues = "write-queue-nums"
	On          = "on"
	Perm        = "perm"
	Order       = "order"
	MessageType = "message-type"
	Retention   = "retention"
	KeepUnread  = "keep-unread"
	DedupWindow = "dedup-window"
	Standby     = "standby"
)

// FreesNoDisk is true of everything that removes the messages of a single topic.
const FreesNoDisk = "This frees no disk: all topics share one log, which keeps the bytes for file-reserved-time. " +
	"With tiered storage, the bucket is freed later."

const stopsClients = "this value stops the clients of the topic; confirm it with --yes, or with \"anyway\" over HTTP"

// OfTopics has the settings of a topic, in the order of an export.
var OfTopics = Table[Topic]{
	{
		Key:   Queues,
		JSON:  "queues",
		Risky: map[string]string{"0": stopsClients},
		Label: "Queues",
		Help: "The number of queues. At most this many pulling consumers share the work. With PRIORITY, each " +
			"is one level.",
		Example:        "16",
		Value:          Value[Topic]{Form: queueCount.Form, Get: getQueues, Set: setQueues},
		Excludes:       []string{ReadQueues, WriteQueues},
		AlwaysExported: true,
	},
	{
		Key:            ReadQueues,
		JSON:           "readQueues",
		Risky:          map[string]string{"0": stopsClients},
		Label:          "Queues for reading",
		Help:           "The number of queues that consumers read.",
		Example:        "12",
		Value:          Field(queueCount, func(t *Topic) *int32 { return &t.ReadQueueNums }),
		Redundant:      hasEqualQueues,
		AlwaysExported: true,
		Advanced:       true,
	},
	{
		Key:            WriteQueues,
		JSON:           "writeQueues",
		Risky:          map[string]string{"0": stopsClients},
		Label:          "Queues for writing",
		Help:           "The number of queues that producers write.",
		Example:        "4",
		Value:          Field(queueCount, func(t *Topic) *int32 { return &t.WriteQueueNums }),
		Redundant:      hasEqualQueues,
		AlwaysExported: true,
		Advanced:       true,
	},
	{
		Key:     On,
		JSON:    "on",
		Label:   "Broker groups",
		Help:    "The broker groups in which the topic takes sends. A new topic goes where the fewest queues are.",
		Example: "all",
		Value:   Field(brokerGroups, func(t *Topic) *string { return &t.On }),
	},
	{
		Key:     Perm,
		JSON:    "perm",
		Risky:   map[string]string{"none": stopsClients},
		Label:   "Permission",
		Help:    "Whether clients may read and write the topic.",
		Example: "r",
		Value:   Field(perm, func(t *Topic) *int32 { return &t.Perm }),
	},
	{
		Key:     Order,
		JSON:    "order",
		Label:   "Fixed queues",
		Help:    "Marks the topic as ordered: clients keep the same queues while a broker group is down.",
		Example: "true",
		Value:   Field(Bool, func(t *Topic) *bool { return &t.Order }),
	},
	{
		Key:       MessageType,
		JSON:      "messageType",
		Label:     "Message type",
		Help:      "The only type of message that gRPC clients may send. The default allows all but PRIORITY and LITE.",
		Example:   FIFO,
		Value:     Field(messageType, func(t *Topic) *string { return &t.MessageType }),
		Attribute: MessageTypeAttribute,
		LevelOf:   map[string]command.Level{Priority: command.LevelPriority, Lite: command.LevelLite},
	},
	{
		Key:   "lite-expiration",
		JSON:  "liteExpiration",
		Label: "Expiration of lite topics",
		Help: "The time without a send after which a lite topic ends, also with unread messages. It lives for at " +
			"least 15 minutes.",
		Example:   "2h",
		Value:     Field(liteExpiration, func(t *Topic) *time.Duration { return &t.LiteExpiration }),
		Attribute: liteExpirationAttribute,
		Level:     command.LevelLite,
		Advanced:  true,
	},
	{
		Key:       Retention,
		JSON:      "retention",
		Label:     "Retention",
		Help:      "The time after which messages expire. Only keep-unread spares unread messages. This frees no disk.",
		Example:   "2d",
		Value:     Field(retention, func(t *Topic) *time.Duration { return &t.Retention }),
		Attribute: record.RetentionAttribute,
		Level:     command.LevelTopicRetention,
		Note:      "A retention hides expired messages. " + FreesNoDisk,
	},
	{
		Key:       KeepUnread,
		JSON:      "keepUnread",
		Label:     "Keep unread",
		Help:      "A message expires only after every consumer group has consumed it. This needs tiered storage.",
		Example:   "true",
		Value:     Field(Bool, func(t *Topic) *bool { return &t.KeepUnread }),
		Attribute: record.KeepUnreadAttribute,
		Level:     command.LevelTier,
	},
	{
		Key:       DedupWindow,
		JSON:      "dedupWindow",
		Label:     "Dedup window",
		Help:      "The time within which a repeated send is stored only once.",
		Example:   "2m",
		Value:     Field(dedupWindow, func(t *Topic) *time.Duration { return &t.DedupWindow }),
		Attribute: record.DedupAttribute,
		Level:     command.LevelDedup,
		Note: "Within the dedup window, an unchanged message object that a remoting producer sends twice on purpose " +
			"is stored once, and so are equal messages to which it gives the same key (docs/applications/dedup.md).",
	},
	{
		Key:      Standby,
		JSON:     "standby",
		Label:    "Standby name",
		Help:     "Gives the topic a standby name for quick failover. With auto, the setting standby-names decides.",
		Example:  "false",
		Value:    Field(standby, func(t *Topic) *string { return &t.Standby }),
		Level:    command.LevelStandbyChoice,
		Advanced: true,
	},
	{
		Key:      "filter-type",
		JSON:     "filterType",
		Label:    "Filter type",
		Help:     onlyStored,
		Example:  "MULTI_TAG",
		Value:    Field(oneOf("SINGLE_TAG", "MULTI_TAG"), func(t *Topic) *string { return &t.TopicFilterType }),
		Advanced: true,
	},
	{
		Key:      "sys-flag",
		JSON:     "sysFlag",
		Label:    "System flags",
		Help:     "The bits of topicSysFlag in RocketMQ, which routes pass on to clients.",
		Example:  "1",
		Value:    Field(anyInt32, func(t *Topic) *int32 { return &t.TopicSysFlag }),
		Advanced: true,
	},
}

const onlyStored = "This setting of RocketMQ is only stored and shown."

// Alternative continues the refusal of one of RocketMQ's attributes with what can take its place. It may be empty.
func Alternative(attribute, value string) string {
	if attribute == "cleanup.policy" && value == "COMPACTION" {
		return "; with tiered storage, a long retention (--retention 3650d) keeps the newest value of each key too"
	}
	return ""
}
