package api

import (
	"slices"

	"raftmq/fsm/command"
	"raftmq/transport/auth/action"
	"raftmq/transport/remoting"
)

// GetPlacement returns the broker groups, which every user may know, and the shares of a topic, for which any
// permission on the topic is enough.
var GetPlacement = declare(Operation[PlacementRequest, Placement]{
	Code:     9210,
	Name:     "PLACEMENT",
	ServedBy: Leader,
	For:      Users,
	Needs: func(p Permissions, r PlacementRequest) {
		if r.Topic != "" {
			p.Topic([]byte(r.Topic), action.Describe|action.Create|action.Update|action.Delete)
		}
	},
})

// GetShare returns a broker group's share of a topic, with its consumer groups.
var GetShare = declare(Operation[ShareRequest, ShareDetails]{
	Code:     9211,
	Name:     "SHARE",
	ServedBy: Leader,
	For:      Administrators,
})

// GetHoldings returns what would be lost with a share or with a broker group.
var GetHoldings = declare(Operation[ShareRequest, Holdings]{
	Code:     9212,
	Name:     "HOLDINGS",
	ServedBy: Leader,
	For:      Administrators,
})

// ChangeShare creates, opens, pauses or closes a broker group's share of a topic.
var ChangeShare = declare(Operation[ShareChange, Empty]{
	Code:     9213,
	Name:     "CHANGE_SHARE",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// Retire sets the state of a broker group that is being removed, or opens the broker group again.
var Retire = declare(Operation[RetireRequest, Empty]{
	Code:     9214,
	Name:     "RETIRE",
	ServedBy: HomeLeader,
	For:      Administrators,
	Changes:  true,
})

// PlacementRequest is the body of GetPlacement.
type PlacementRequest struct {
	// Topic is empty if only the broker groups are wanted.
	Topic string `json:"topic,omitempty"`
	// Count asks for BrokerGroupUse.Queues.
	Count bool `json:"count,omitempty"`
}

// Placement is what a leader knows of all broker groups, and of one topic in them. It needs no other group.
type Placement struct {
	// From names the broker group that has answered.
	From         string           `json:"from"`
	Home         string           `json:"home"`
	BrokerGroups []BrokerGroupUse `json:"brokerGroups"` // by name, without those that were retired
	// Shares has the topic's shares by the names of their groups.
	Shares map[string]command.Share `json:"shares,omitempty"`
	// OrderedQueues is the topic's entry in the name server's table of ordered topics.
	OrderedQueues   string `json:"orderedQueues,omitempty"`
	AutoCreateGroup bool   `json:"autoCreateGroup,omitempty"`
	// RetentionMillis applies in the broker group From to the topic, or to a new topic. It is 0 up to release 0.5.
	RetentionMillis int64 `json:"retentionMillis,omitempty"`
	// TieredStorage says that the broker group From has it turned on.
	TieredStorage bool `json:"tieredStorage,omitempty"`
}

// BrokerGroupUse is a broker group of a Placement.
type BrokerGroupUse struct {
	Name     string `json:"name"`
	Retiring bool   `json:"retiring,omitempty"`
	// Down says that it has had no leader for longer than an election takes.
	Down bool `json:"down,omitempty"`
	// Queues counts those of the topics of applications, without closed shares.
	Queues int64 `json:"queues,omitempty"`
}

// Group returns the broker group of a name, or nil.
func (p *Placement) Group(name string) *BrokerGroupUse {
	if i := slices.IndexFunc(p.BrokerGroups, func(g BrokerGroupUse) bool { return g.Name == name }); i >= 0 {
		return &p.BrokerGroups[i]
	}
	return nil
}

// ShareRequest is the body of GetShare and GetHoldings.
type ShareRequest struct {
	Topic string `json:"topic,omitempty"`
}

// ShareDetails is the answer to GetShare.
type ShareDetails struct {
	Topic CatalogTopic `json:"topic"`
	// RefusingMillis says for how long a share that is not open has refused sends. It is negative while it is closing.
	RefusingMillis int64 `json:"refusingMillis,omitempty"`
	// Consumers are the groups that read it or have offsets in it, each with its mode in this topic.
	Consumers []CatalogGroup `json:"consumers,omitempty"`
	// Broadcasts says that consumers are online that keep their own offsets.
	Broadcasts bool `json:"broadcasts,omitempty"`
	// Unread counts by group the messages that it has not finished, with the retries of POP.
	Unread map[string]int64 `json:"unread,omitempty"`
	// Stopped names the consumer groups of Unread of which no consumer runs.
	Stopped []string `json:"stopped,omitempty"`
	// Abandoned is as Unread for the consumer groups whose consumers now read only other topics. Unread lacks them.
	Abandoned map[string]int64 `json:"abandoned,omitempty"`
	// Moved is as in ShareChange.
	Moved bool `json:"moved,omitempty"`
	// Broadcasters are the consumer groups for which Broadcasts is set.
	Broadcasters []CatalogGroup `json:"broadcasters,omitempty"`
	// Stored counts the messages that the share has ever stored.
	Stored int64 `json:"stored,omitempty"`
	// Members has the client ids of the consumers that subscribe to the topic now, by consumer group.
	Members map[string][]string `json:"members,omitempty"`
}

// Hidden reports whether neither producers nor consumers use the share.
func (s *ShareDetails) Hidden() bool {
	return s.Topic.State == command.ShareClosed && s.Topic.Perm&remoting.PermRead == 0
}

// Refuses reports whether the share is closed, and no longer takes the sends of producers with old routes.
func (s *ShareDetails) Refuses() bool {
	return s.Topic.State == command.ShareClosed && s.RefusingMillis >= 0
}

// ShareChange is the body of ChangeShare.
type ShareChange struct {
	// Topic has the wanted State. Its other settings count only if the broker group does not have it yet.
	Topic CatalogTopic `json:"topic"`
	// Gently lets a share that is open take sends until producers know that it is closed.
	Gently bool `json:"gently,omitempty"`
	// Closes names the broker groups that are down, and whose shares of the topic are closed from now on.
	Closes []string `json:"closes,omitempty"`
	// Broadcasters are created if they are missing, and get no offsets.
	Broadcasters []CatalogGroup `json:"broadcasters,omitempty"`
	// Moved makes the share a part of RocketMQ's topic of the same name. Hidden then takes a closed share from its
	// consumers. Without Hidden, they see it again.
	Moved  bool `json:"moved,omitempty"`
	Hidden bool `json:"hidden,omitempty"`
	// Consumers get the first offsets of the share, unless they have offsets in it.
	Consumers []CatalogGroup `json:"consumers,omitempty"`
}

// Holdings is the answer to GetHoldings: what would be lost with a share or, without a topic, with a broker group.
type Holdings struct {
	// Retiring says that the broker group knows that it may take no new share.
	Retiring bool `json:"retiring,omitempty"`
	// Topics are those of applications, and GroupTopics hold retries and dead letters. A share has neither.
	Topics      []string `json:"topics,omitempty"`
	GroupTopics []string `json:"groupTopics,omitempty"`
	// TakesSends says that the share is open or closing.
	TakesSends bool `json:"takesSends,omitempty"`
	// Unclaimed counts the messages of a share that no consumer group reads.
	Unclaimed int64 `json:"unclaimed,omitempty"`
	// Tiered counts the messages of a share that are only in the bucket, consumed or not.
	Tiered int64 `json:"tiered,omitempty"`
	// Unread and DeadLetters are by consumer group. They include retries and dead letters of its other topics.
	Unread      map[string]int64 `json:"unread,omitempty"`
	DeadLetters map[string]int64 `json:"deadLetters,omitempty"`
	// These wait. Delayed includes retries, and Transactions those that were given up.
	Timers       int64 `json:"timers,omitempty"`
	Delayed      int64 `json:"delayed,omitempty"`
	Transactions int64 `json:"transactions,omitempty"`
	// InFlight counts what POP consumers have not acknowledged at a broker of RocketMQ. RaftMQ has that in Unread.
	InFlight int64 `json:"inFlight,omitempty"`
	// Incomplete says that there were too many of them to count.
	Incomplete bool `json:"incomplete,omitempty"`
}

// RetireRequest is the body of Retire.
type RetireRequest struct {
	BrokerGroup string                   `json:"brokerGroup"`
	State       command.BrokerGroupState `json:"state"`
}
