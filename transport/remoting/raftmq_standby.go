package remoting

// RequestStandbyHosts tells the leader which hosts are connected to a node's standby port. The body is a JSON list of
// IP addresses.
const RequestStandbyHosts int32 = 9045

// StandbyField is an ext field of UPDATE_AND_CREATE_TOPIC: whether the topic gets a standby name, "true", "false", or
// "auto" for the cluster's choice. A broker that has stored the value repeats it in its answer.
const StandbyField = "raftmqStandby"

// OrderedField is an ext field of UPDATE_AND_CREATE_TOPIC that puts or deletes the topic's key in ORDER_TOPIC_CONFIG
// with the same change, "true" or "false". It is repeated as StandbyField is.
const OrderedField = "raftmqOrdered"

// GroupTopicsField is an ext field of DELETE_SUBSCRIPTIONGROUP. "true" deletes the group's retry topic and dead letter
// topic with the same change.
const GroupTopicsField = "raftmqTopics"

// StandbyStatus is what a node knows about standby names.
type StandbyStatus struct {
	// ByDefault is set if topics without a choice of their own get a standby name, InUse if any topic may.
	ByDefault bool `json:"byDefault"`
	InUse     bool `json:"inUse"`
	// Address is the node's standby port as routes name it. Problem says why there is none although it is needed.
	Address string `json:"address,omitempty"`
	Problem string `json:"problem,omitempty"`
	// Unreached are hosts whose producers send to this node, the leader, and have reached no standby port.
	Unreached []string `json:"unreached,omitempty"`
}
