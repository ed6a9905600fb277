package remoting

// SearchedSinceField is an ext field of the response to QUERY_MESSAGE, with a time in RFC 3339 and UTC. Older messages
// of the topic are tiered, so the search has left them out.
const SearchedSinceField = "raftmqSearchedSince"

// OwnToolField is an ext field of route queries of RaftMQ's own tools: they need an answer at once
// if a node knows no leader, since they try other nodes by themselves.
const OwnToolField = "raftmqTool"

// PreviewField marks the route query of one of RaftMQ's own tools that wants to see the route of applications.
const PreviewField = "raftmqPreview"

// Ext fields of RequestForwardReply and RequestForwardToClient: the client's id, its group, and the code
// of the request to it.
const (
	ForwardClientField = "raftmqClient"
	ForwardGroupField  = "raftmqGroup"
	ForwardCodeField   = "raftmqCode"
)

// ExternalField marks a request that came in at an external port. A node adds it, so that the leader to which it
// forwards the request answers with the addresses of that side too.
const ExternalField = "raftmqExternal"

// IsExternal reports whether the request came in at an external port, of this node or of one that has forwarded it.
func (c *Command) IsExternal() bool { return c.Get(ExternalField) != nil }

// StandbyField is an ext field of UPDATE_AND_CREATE_TOPIC: whether the topic gets a standby name, "true", "false", or
// "auto" for the cluster's choice. A broker that has stored the value repeats it in its answer.
const StandbyField = "raftmqStandby"

// OrderedField is an ext field of UPDATE_AND_CREATE_TOPIC that puts or deletes the topic's key in ORDER_TOPIC_CONFIG
// with the same change, "true" or "false". It is repeated as StandbyField is.
const OrderedField = "raftmqOrdered"

// GroupTopicsField is an ext field of DELETE_SUBSCRIPTIONGROUP. "true" deletes the group's retry topic and dead letter
// topic with the same change.
const GroupTopicsField = "raftmqTopics"

// Ext fields of RequestForwardedCall. A call that may wait has an id. A request with only that id cancels the call.
const (
	CallField   = "call"
	CallIDField = "callId"
)

// With StateQueueField and StateOffsetField, GET_CONSUME_STATS for one topic also asks how far the group is with the
// message at that place. The answer has it in StateField, unless it comes from an earlier release.
const (
	StateQueueField  = "raftmqQueueId"
	StateOffsetField = "raftmqOffset"
	StateField       = "raftmqState"
)

// Values of StateField.
const (
	StateWaiting  = "waiting"   // the group has not come so far
	StateInFlight = "in flight" // a consumer has it
	StateRetrying = "retrying"  // it has failed, and waits to be delivered again
	StateSkipped  = "skipped"   // a reset has moved the group past it
	StateConsumed = "consumed"
	StateFiltered = "filtered" // the group does not subscribe to it
	// These are for bound consumer groups. Nothing records their resets, or their offsets in expired lite topics.
	StatePassed  = "consumed or skipped"
	StateExpired = "lite topic expired"
)

// ClusterIDField is the ext field in which the route for one of RaftMQ's own tools names the cluster. The id is the
// same in all broker groups and generations.
const ClusterIDField = "raftmqCluster"

// A route for one of RaftMQ's own tools has these ext fields while the cluster registers with RocketMQ's name servers.
const (
	GuestField = "raftmqGuest"
	// AlsoOnField names the brokers of RocketMQ that have further queues of the topic.
	AlsoOnField = "raftmqAlsoOn"
)

// LevelField is an ext field of GET_TOPIC_CONFIG. If the request has it, the response has it with the feature level of
// the broker group, and has the topic's StandbyField. RocketMQ and the releases before 0.5 ignore it.
const LevelField = "raftmqLevel"

// CauseField is an ext field of a refusal whose code has several meanings.
const CauseField = "raftmqCause"

// These are the values of CauseField.
const (
	CauseAccessDenied = "accessDenied"
	CauseNoUsers      = "noUsers" // The cluster has no security folder.
)

// RefusalWith returns a response that has CauseField.
func RefusalWith(cause string, code int32, remark string) *Command {
	resp := &Command{Code: code, Remark: remark}
	resp.Set(CauseField, cause)
	return resp
}
