package api

import (
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
)

// ListGroups returns a page of the consumer groups that the user may see.
var ListGroups = declare(Operation[ListRequest, GroupPage]{
	Code:     9050,
	Name:     "LIST_GROUPS",
	ServedBy: Leader,
	For:      Users,
})

// ListTopics returns a page of the topics that the user may see.
var ListTopics = declare(Operation[ListRequest, TopicPage]{
	Code:     9051,
	Name:     "LIST_TOPICS",
	ServedBy: Leader,
	For:      Users,
})

// MaxListPage is the most entries of one page.
const MaxListPage = 5000

// ListRequest asks for the entries whose names sort behind After.
type ListRequest struct {
	After string `json:"after,omitempty"`
	Limit int    `json:"limit,omitempty"` // 0: MaxListPage
	// Match leaves out names that do not contain it; upper and lower case are alike.
	Match string `json:"match,omitempty"`
	// Group leaves out all consumer groups but this one. An earlier release ignores it.
	Group string `json:"group,omitempty"`
	// Topic asks for one topic only. An earlier release ignores it.
	Topic string `json:"topic,omitempty"`
	// All includes what was not made by people: the broker's own, retry and dead letter topics.
	All bool `json:"all,omitempty"`
	// Online leaves out consumer groups without members. An earlier release ignores it.
	Online bool `json:"online,omitempty"`
	// Sort, a key of TopicOrders or GroupOrders, asks for the entries with the largest figure instead.
	Sort string `json:"sort,omitempty"`
}

// PageSize is the most entries that the answer has.
func (r *ListRequest) PageSize() int {
	if r.Limit > 0 {
		return min(r.Limit, MaxListPage)
	}
	return MaxListPage
}

// GroupPage is a page of a broker group's consumer groups, by name.
type GroupPage struct {
	Groups []GroupSummary `json:"groups"`
	// Losses has the losses in each topic, if the request names one group.
	Losses []Loss `json:"losses,omitempty"`
	More   bool   `json:"more,omitempty"`
	Sort   string `json:"sort,omitempty"` // of the request; empty from a release that cannot sort
	// InTrouble counts the groups that have a trouble, on all pages. It is set for OrderTrouble only.
	InTrouble int `json:"inTrouble,omitempty"`
	// Sets has an element for each of Groups, if the cluster has several broker groups.
	Sets []GroupSets `json:"sets,omitempty"`
}

// GroupSets has checksums of a group's client ids and topics, by which a tool counts each once over all broker groups.
// A user who may list a group need not be allowed to see their names.
type GroupSets struct {
	Members []uint32 `json:"members,omitempty"`
	Topics  []uint32 `json:"topics,omitempty"`
}

// GroupSummary is a consumer group in short.
type GroupSummary struct {
	Group string `json:"group"`
	// Members are the consumers that are connected now; without any, type and model are "".
	Members      int    `json:"members"`
	ConsumeType  string `json:"consumeType,omitempty"`
	MessageModel string `json:"messageModel,omitempty"`
	Topics       int    `json:"topics"` // in which it has offsets, without its retry topic
	// Lag counts messages that the group has not consumed, Retries those of them that wait in its retry topic.
	Lag     int64 `json:"lag"`
	Retries int64 `json:"retries"`
	// InFlight counts those of the lag that consumers have got, and have not acknowledged or committed.
	InFlight int64 `json:"inFlight"`
	// WaitingRetries counts failed messages that wait for the delay of their retry. Those that were popped are part of
	// the lag. The others become part of it when their delay is over.
	WaitingRetries int64 `json:"waitingRetries"`
	// DeadLetters are those that "dlq resend" has not delivered again.
	DeadLetters int64   `json:"deadLetters"`
	ConsumeTPS  float64 `json:"consumeTps"` // messages a second, over the last minute
	// FailTPS is how many messages per second its consumers have failed, over the last minute.
	FailTPS float64 `json:"failTps"`
	// LagMillis is how long the oldest message of the lag has been stored.
	LagMillis int64 `json:"lagMillis"`
	// Lite is set for a consumer group that is bound to a topic of type LITE.
	Lite LiteLag `json:"lite,omitzero"`
	GroupLosses
	Consuming
}

// Consuming says how the members of a group get their messages. It is empty without members, and from an earlier
// release. RocketMQ's consume type cannot tell it: there a consumer that pops is passive, and a simple one active.
type Consuming struct {
	// Protocol is "grpc", "remoting" or "grpc+remoting".
	Protocol string `json:"protocol,omitempty"`
	// Mode is "push", "pull" or "pop" over remoting, and "push" or "simple" over gRPC.
	Mode string `json:"mode,omitempty"`
}

// TopicPage is a page of a broker group's topics, by name.
type TopicPage struct {
	Topics []TopicSummary `json:"topics"`
	More   bool           `json:"more,omitempty"`
	Sort   string         `json:"sort,omitempty"` // as in GroupPage
}

// AnyMessageType is the type of a topic that was given none.
const AnyMessageType = settings.AnyMessageType

// TopicSummary is a topic in short.
type TopicSummary struct {
	Topic       string  `json:"topic"`
	ReadQueues  int32   `json:"readQueues"`
	WriteQueues int32   `json:"writeQueues"`
	Perm        int32   `json:"perm"`
	Order       bool    `json:"order,omitempty"`
	System      bool    `json:"system,omitempty"`
	Messages    int64   `json:"messages"`
	PutTPS      float64 `json:"putTps"` // messages a second, over the last minute
	// Bytes is what the topic takes in the commit log of each node, as a quota counts it. An earlier release leaves it
	// out.
	Bytes int64 `json:"bytes"`
	// MessageType is the attribute message.type, or AnyMessageType. An earlier release leaves it out.
	MessageType string `json:"messageType,omitempty"`
	// Tiered is set if the request names this topic, and the broker group has tiered storage.
	Tiered *TopicTier `json:"tiered,omitempty"`
	// State is set for a share that is not open.
	State command.ShareState `json:"state,omitempty"`
}
