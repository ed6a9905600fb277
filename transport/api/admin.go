package api

import "raftmq/fsm/command"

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
const AnyMessageType = "UNSPECIFIED"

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
	// State is set for a share that is not open.
	State command.ShareState `json:"state,omitempty"`
}

// ResetRequest is the body of RequestResetOffsets.
type ResetRequest struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
	// Offsets are where the group continues, by queue id. Queues that are not named stay as they are.
	Offsets map[int32]int64 `json:"offsets"`
	// Forward drops the messages below the offsets that the group has popped and not finished, and lets no finished
	// message come again.
	Forward bool `json:"forward,omitempty"`
	// Skip is for RequestPlanReset. In a queue with popped messages, it replaces the offset by the place behind so many
	// unfinished ones.
	Skip int64 `json:"skip,omitempty"`
}

// ResetEffects is the answer to RequestPlanReset.
type ResetEffects struct {
	Queues map[int32]ResetEffect `json:"queues"`
	// Forward is what ResetRequest needs to have these effects.
	Forward bool `json:"forward,omitempty"`
}

// ResetEffect is what a reset would do in a queue.
type ResetEffect struct {
	To       int64 `json:"to"`
	Skipped  int64 `json:"skipped"`
	Repeated int64 `json:"repeated"`
}

// ResetAnswer says how the offsets were set.
type ResetAnswer struct {
	// Notified is how many consumers were notified and continue there, which they do within some
	// ten seconds. 0: none is online, and the offsets are stored.
	Notified int `json:"notified"`
}

// ResendRequest is the body of RequestResendDeadLetters.
type ResendRequest struct {
	Group string `json:"group"`
	// To is the offset in the dead letter queue at which to stop, Max how many to deliver at most. With Max 0
	// nothing is delivered: the answer says how far earlier requests came.
	To  int64 `json:"to"`
	Max int   `json:"max"`
}

// ResendAnswer is the state of a group's dead letter queue.
type ResendAnswer struct {
	Sent int `json:"sent"` // by this request
	// Next is the first dead letter that waits. Settled is given only if the request's Max is 0.
	command.DeadLetterQueue
}

// SettleRequest is the body of RequestSettleDeadLetters. Chosen dead letters that do not wait stay as they are.
type SettleRequest struct {
	Group   string            `json:"group"`
	Discard bool              `json:"discard,omitempty"`
	Chosen  command.Stretches `json:"chosen"`
}

// SettleAnswer says how far the request came: none of the chosen dead letters below Next waits any more.
type SettleAnswer struct {
	Next int64 `json:"next"`
}
