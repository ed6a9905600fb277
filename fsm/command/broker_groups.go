package command

import (
	"hash/crc32"
	"strings"
	"time"
)

// LevelBrokerGroups is the level from which on a cluster may have several broker groups.
const LevelBrokerGroups Level = 6

// LevelOutages is the level from which on the share of a broker group that is down can leave routes or be closed, and
// a topic can be paused in a cluster of one broker group.
const LevelOutages Level = 7

// MaxBrokerGroups is the most broker groups of a cluster, without those that were retired.
const MaxBrokerGroups = 16

// BrokerGroup is an entry of the cluster's list of broker groups. As a change, which only the home group makes, it adds
// or replaces that entry.
type BrokerGroup struct {
	Name string `json:"name"`
	// ID is the id of the group's first generation. That of the home group is the cluster's id.
	ID    string           `json:"id"`
	State BrokerGroupState `json:"state,omitempty"`
}

// BrokerGroupState says whether a broker group is in use.
type BrokerGroupState string

// Values of BrokerGroupState.
const (
	BrokerGroupOpen     BrokerGroupState = ""
	BrokerGroupRetiring BrokerGroupState = "retiring" // it takes no new share
	BrokerGroupRetired  BrokerGroupState = "retired"  // the entry only keeps the name from being used again
)

// Share is a topic's queues in one broker group, with what routes say about them.
type Share struct {
	// BrokerGroup is not encoded, because a listing has the shares of one group.
	BrokerGroup string `json:"-"`
	Topic       string `json:"topic"`
	Read        int32  `json:"read,omitempty"` // queues
	Write       int32  `json:"write,omitempty"`
	Perm        int32  `json:"perm,omitempty"`
	SysFlag     int32  `json:"sysFlag,omitempty"`
	MessageType string `json:"type,omitempty"`
	Dedup       bool   `json:"dedup,omitempty"`   // it has a dedup window
	Standby     string `json:"standby,omitempty"` // the topic's own choice: "true", "false" or ""
	// State takes the permission to write from Perm, unless it is ShareOpen.
	State ShareState `json:"state,omitempty"`

	// The fields below are empty before LevelOutages.

	// Optional says that nothing in this share's settings needs a list of queues that never changes (Whole-List).
	Optional bool `json:"optional,omitempty"`
	// Attributes is the stored text of the topic's attributes, which a new share inherits.
	Attributes string `json:"attributes,omitempty"`
	// Closes names, with commas, the broker groups whose shares of this topic an operator has closed while they were
	// down. Such a broker group closes its share when it reads this, and its name is removed then.
	Closes string `json:"closes,omitempty"`
	// HasBroadcasters says that a BroadcasterAdd is on record for this share. It needs LevelBroadcasters.
	HasBroadcasters bool `json:"hasBroadcasters,omitempty"`
}

// KeepQueuesAttribute is "true" for a topic whose route names all shares during an outage, although it has no order.
const KeepQueuesAttribute = "keep.queues"

// Attribute returns the value of one of the Attributes, or "".
func (s Share) Attribute(name string) string {
	for pair := range strings.SplitSeq(s.Attributes, ",") {
		if key, value, _ := strings.Cut(pair, "="); key == name {
			return value
		}
	}
	return ""
}

// KeepsQueues reports whether the share has KeepQueuesAttribute.
func (s Share) KeepsQueues() bool { return s.Attribute(KeepQueuesAttribute) == "true" }

// Start says that a consumer group has begun with a topic in one broker group. What the topic's other shares have
// stored since then belongs to that consumer group too. Millis is 0 if the time is not known.
type Start struct {
	Topic  string `json:"topic"`
	Group  string `json:"group"`
	Millis int64  `json:"millis,omitempty"`
}

// ShareState says whether a share takes sends. Consumers read it in every state.
type ShareState string

// Values of ShareState.
const (
	ShareOpen   ShareState = ""
	ShareClosed ShareState = "closed"
	// SharePaused is closed too, and routes show no share of its topic as open. So producers learn of all shares that
	// open after a pause at once, and hash their keys over the same queues.
	SharePaused ShareState = "paused"
)

// ShareStates are all of them.
var ShareStates = []ShareState{ShareOpen, ShareClosed, SharePaused}

// ClosingTime is how long producers may use an outdated route: RocketMQ's clients ask every 30 s.
const ClosingTime = 35 * time.Second

// ListingBuckets is the number of parts in which a listing is compared and copied.
const ListingBuckets = 256

// BucketOf returns the bucket of a topic, a user, a quota or a key of the KV table.
func BucketOf(name string) uint8 {
	sum := ^uint32(0)
	for i := range len(name) { // crc32.ChecksumIEEE would copy the name
		sum = crc32.IEEETable[byte(sum)^name[i]] ^ sum>>8
	}
	return uint8(^sum)
}

// ListingCopy replaces parts of what this broker group knows of another one. A listing is all that a group tells the
// others about itself.
type ListingCopy struct {
	BrokerGroup string `json:"brokerGroup"`
	// Home says that it is the home group. The first such copy makes this group a further group of that cluster.
	Home bool `json:"home,omitempty"`
	// Joined ends the joining: this group has all that it copies before it serves.
	Joined  bool            `json:"joined,omitempty"`
	Head    *ListingHead    `json:"head,omitempty"` // nil: unchanged
	Buckets []ListingBucket `json:"buckets,omitempty"`
}

// ListingHead is what a listing says about its group as a whole.
type ListingHead struct {
	Sum uint64 `json:"sum"`
	// ID is the group's id with its generation.
	ID    string       `json:"id"`
	Nodes []ListedNode `json:"nodes,omitempty"`
	// Gossip are the gossip addresses of its nodes.
	Gossip []string `json:"gossip,omitempty"`
	// LeaderAddress is the setting of that name on the group's leader.
	LeaderAddress string `json:"leaderAddress,omitempty"`
	// Standby says that topics may have a standby name, StandbyDefault that those without a choice of their own do.
	Standby        bool `json:"standby,omitempty"`
	StandbyDefault bool `json:"standbyDefault,omitempty"`
	// BrokerGroups is the cluster's list. Only the home group's listing has it.
	BrokerGroups []BrokerGroup `json:"brokerGroups,omitempty"`
	// RecordsBroadcasters says that the broker group has LevelBroadcasters.
	RecordsBroadcasters bool `json:"recordsBroadcasters,omitempty"`
}

// ListedNode is a node that serves clients, with the broker id that it has while it does not lead.
type ListedNode struct {
	ID         string `json:"id"`
	ClientAddr string `json:"clientAddr"`
	Number     int64  `json:"number"`
}

// ListingBucket has all names of a listing with the same BucketOf, sorted. Its Sum is 0 if it is empty.
type ListingBucket struct {
	Number uint8   `json:"number"`
	Sum    uint64  `json:"sum,omitempty"`
	Shares []Share `json:"shares,omitempty"`
	Starts []Start `json:"starts,omitempty"` // in those of its topics that have other shares
	// Only the home group's listing has the shared tables.
	Users  []Account `json:"users,omitempty"`
	Keys   []KVPut   `json:"keys,omitempty"`
	Quotas []Quota   `json:"quotas,omitempty"`
}

// Account is a user with its permissions, which are sorted by resource.
type Account struct {
	User
	Permissions []Permission `json:"permissions,omitempty"`
}
