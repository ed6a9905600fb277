package remoting

import (
	"encoding/json"

	"raftmq/fsm/command"
	"raftmq/fsm/settings"
)

// TopicConfig is one topic's configuration (RocketMQ TopicConfig): the one that is stored, and what 5.x has added.
type TopicConfig struct {
	command.TopicConfig
	Attributes map[string]string `json:"attributes,omitzero"`
}

// MarshalJSON writes the keys in the order in which fastjson does. That of stored settings is another one.
func (b TopicConfig) MarshalJSON() ([]byte, error) {
	type plain TopicConfig
	return sortKeys(plain(b))
}

// UnmarshalJSON fills in Java's defaults for what is absent.
func (b *TopicConfig) UnmarshalJSON(text []byte) error {
	type plain TopicConfig
	p := plain{TopicConfig: command.TopicConfig{
		Perm:            PermRead | PermWrite,
		ReadQueueNums:   16,
		WriteQueueNums:  16,
		TopicFilterType: FilterSingleTag,
	}}
	if err := json.Unmarshal(text, &p); err != nil {
		return err
	}
	*b = TopicConfig(p)
	return nil
}

// Decode reads b from body.
func (b *TopicConfig) Decode(body []byte) error {
	*b = TopicConfig{}
	return decodeBody(body, b, "topic configuration")
}

// Encode returns the body.
func (b *TopicConfig) Encode() []byte { return encodeBody(b) }

// TopicConfigSerializeWrapper is the answer's body of GET_ALL_TOPIC_CONFIG (21).
type TopicConfigSerializeWrapper struct {
	DataVersion        DataVersion            `json:"dataVersion"`
	MappingDataVersion *DataVersion           `json:"mappingDataVersion,omitempty"` // 5.x
	TopicConfigTable   map[string]TopicConfig `json:"topicConfigTable"`
	// StaticTopics has the mappings of logical queues. Only RocketMQ 5 sends them.
	StaticTopics map[string]json.RawMessage `json:"topicQueueMappingDetailMap,omitempty"`
}

// Decode reads b from body.
func (b *TopicConfigSerializeWrapper) Decode(body []byte) error {
	*b = TopicConfigSerializeWrapper{}
	return decodeBody(body, b, "topic table")
}

// Encode returns the body.
func (b *TopicConfigSerializeWrapper) Encode() []byte {
	c := *b
	if c.TopicConfigTable == nil {
		c.TopicConfigTable = map[string]TopicConfig{}
	}
	return encodeBody(&c)
}

// SubscriptionGroupConfig is one consumer group's configuration and the body of
// UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (200) (RocketMQ SubscriptionGroupConfig): the one that is
// stored, and what 5.x has added.
type SubscriptionGroupConfig struct {
	command.GroupConfig
	command.GroupExtensions
	Attributes map[string]string `json:"attributes,omitzero"`
}

// GroupConfigOf returns a consumer group in RocketMQ's form, which has some settings as attributes and has no modes.
func GroupConfigOf(g settings.Group) SubscriptionGroupConfig {
	attributes := settings.OfGroups.Attributes(&g, nil)
	for name := range attributes {
		settings.OfGroups.ByAttribute(name).Clear(&g)
	}
	return SubscriptionGroupConfig{g.GroupConfig, g.GroupExtensions, attributes}
}

// Settings is the reverse of GroupConfigOf.
func (b *SubscriptionGroupConfig) Settings() settings.Group {
	g := settings.Group{GroupConfig: b.GroupConfig, GroupExtensions: b.GroupExtensions}
	settings.OfGroups.ReadAttributes(&g, b.Attributes)
	return g
}

// MarshalJSON writes the keys in the order in which fastjson does.
func (b SubscriptionGroupConfig) MarshalJSON() ([]byte, error) {
	type plain SubscriptionGroupConfig
	return sortKeys(plain(b))
}

// UnmarshalJSON fills in Java's defaults for what is absent.
func (b *SubscriptionGroupConfig) UnmarshalJSON(text []byte) error {
	type plain SubscriptionGroupConfig
	p := plain{GroupConfig: command.DefaultGroup("")}
	if err := json.Unmarshal(text, &p); err != nil {
		return err
	}
	*b = SubscriptionGroupConfig(p)
	return nil
}

// Decode reads b from body.
func (b *SubscriptionGroupConfig) Decode(body []byte) error {
	*b = SubscriptionGroupConfig{}
	return decodeBody(body, b, "group configuration")
}

// Encode returns the body.
func (b *SubscriptionGroupConfig) Encode() []byte { return encodeBody(b) }

// SubscriptionGroupTable is the answer's body of GET_ALL_SUBSCRIPTIONGROUP_CONFIG
// (201) (RocketMQ SubscriptionGroupWrapper).
type SubscriptionGroupTable struct {
	DataVersion            DataVersion                        `json:"dataVersion"`
	SubscriptionGroupTable map[string]SubscriptionGroupConfig `json:"subscriptionGroupTable"`
	// ForbiddenTable has the bits of what each consumer group may not do with a topic. Only RocketMQ 5 sends it.
	ForbiddenTable map[string]map[string]int `json:"forbiddenTable,omitempty"`
}

// Decode reads b from body.
func (b *SubscriptionGroupTable) Decode(body []byte) error {
	*b = SubscriptionGroupTable{}
	return decodeBody(body, b, "group table")
}

// Encode returns the body.
func (b *SubscriptionGroupTable) Encode() []byte {
	c := *b
	if c.SubscriptionGroupTable == nil {
		c.SubscriptionGroupTable = map[string]SubscriptionGroupConfig{}
	}
	return encodeBody(&c)
}
