package command

// LevelLite is the level from which on a topic may have the type LITE.
const LevelLite Level = 8

// LiteSave writes the changed offsets of consumer groups to the log, and forgets the rows that the log has below the
// horizon. The leader's index has read the log up to there.
type LiteSave struct {
	Horizon int64 `json:"horizon"`
}

// LiteEnd ends the streams of a parent topic that have been idle for its expiration. It spares a stream that has grown.
type LiteEnd struct {
	Topic string `json:"topic"`
	// Indexed is the position up to which the leader's index had read the log.
	Indexed int64 `json:"indexed"`
	// Groups are the consumer groups of the topic.
	Groups  []string     `json:"groups,omitempty"`
	Streams []IdleStream `json:"streams"`
}

// IdleStream is one stream of a LiteEnd.
type IdleStream struct {
	Name string `json:"name"`
	ID   int64  `json:"id"`
	Tail int64  `json:"tail"`
	// Unread counts, for each of the consumer groups, the messages that it has not finished.
	Unread []int64 `json:"unread,omitempty"`
}

// LiteReset sets a consumer group's offsets, by stream id, and drops its in-flight messages in these streams.
type LiteReset struct {
	Topic   string          `json:"topic"`
	Group   string          `json:"group"`
	Offsets map[int64]int64 `json:"offsets"`
}

// LiteForget drops a consumer group's entries in the named streams in which no message is held at a time. The consumer
// group continues with the first of these messages.
type LiteForget struct {
	Topic   string  `json:"topic"`
	Group   string  `json:"group"`
	Millis  int64   `json:"millis"`
	Streams []int64 `json:"streams"`
}

// LiteMember is a consumer of lite topics. Its set of names belongs to its user and its client id.
type LiteMember struct {
	User   string `json:"user,omitempty"`
	Client string `json:"client"`
}

// LiteAction says how a set of names changes. The values are part of the format.
type LiteAction string

// These are the actions. LiteReplace without names removes the set.
const (
	LiteAdd     LiteAction = "add"
	LiteRemove  LiteAction = "remove"
	LiteReplace LiteAction = "replace"
)

// LiteSubscribe changes the set of a member on every node. The sets are in no snapshot, so it is never refused.
type LiteSubscribe struct {
	Topic string `json:"topic"`
	Group string `json:"group"`
	LiteMember
	Action LiteAction `json:"action"`
	Names  []string   `json:"names,omitempty"`
	// With Exclusive, LiteAdd takes the names from other members, and LiteReplace leaves other members' names to them.
	Exclusive bool `json:"exclusive,omitempty"`
	// Evictions are those that the leader has seen. With LiteReplace they replace the member's earlier evictions,
	// unless the leader has only Republished the set.
	Evictions   []LiteEviction `json:"evictions,omitempty"`
	Republished bool           `json:"republished,omitempty"`
}

// LiteEviction says that a member has lost a name to another member.
type LiteEviction struct {
	LiteMember
	Name string `json:"name"`
}

// LiteGroup has the settings of a consumer group that reads lite topics.
type LiteGroup struct {
	// LiteParent is the topic to which the consumer group is bound. It is empty for all other consumer groups.
	LiteParent    string `json:"liteParent,omitempty"`
	LiteExclusive bool   `json:"liteExclusive,omitempty"`
	LiteWildcard  bool   `json:"liteWildcard,omitempty"`
	// These set the offset in a lite topic to 0 when another member takes the name over, and when it is unsubscribed.
	LiteResetOnTakeover    bool `json:"liteResetOnTakeover,omitempty"`
	LiteResetOnUnsubscribe bool `json:"liteResetOnUnsubscribe,omitempty"`
	// LiteClientQuota is read through ClientQuota. LiteMaxEvents is only stored.
	LiteClientQuota *int32 `json:"liteClientQuota,omitempty"`
	LiteMaxEvents   *int32 `json:"liteMaxEvents,omitempty"`
}

// ClientQuota returns to how many names one member may subscribe.
func (g LiteGroup) ClientQuota() int32 {
	switch {
	case g.LiteClientQuota == nil:
		return 2000
	case *g.LiteClientQuota < 0:
		return 1<<31 - 1
	}
	return *g.LiteClientQuota
}
