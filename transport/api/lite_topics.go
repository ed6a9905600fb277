package api

import "raftmq/transport/auth/action"

// ListLiteTopics returns a page of the lite topics of a parent topic. Names are parts of messages, as keys are, so it
// needs the permission to read.
var ListLiteTopics = declare(Operation[LiteListRequest, LitePage]{
	Code:       9290,
	Name:       "LIST_LITE_TOPICS",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Users,
	Needs:      func(p Permissions, r LiteListRequest) { r.needs(p, action.Read, action.DescribeGroup) },
})

// ReadLiteTopics returns messages of lite topics. It does not wait, and moves no consumer group.
var ReadLiteTopics = declare(Operation[LiteReadRequest, []LiteRecords]{
	Code:       9291,
	Name:       "READ_LITE_TOPICS",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Users,
	Needs:      func(p Permissions, r LiteReadRequest) { r.needs(p, action.Read, action.DescribeGroup) },
})

// CommitLiteTopics moves a consumer group past messages that ReadLiteTopics has returned. Like all consumption, it has
// no line in the audit log.
var CommitLiteTopics = declare(Operation[LiteCommitRequest, Empty]{
	Code:       9292,
	Name:       "COMMIT_LITE_TOPICS",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Users,
	Needs:      func(p Permissions, r LiteCommitRequest) { r.needs(p, action.Sub, action.Sub) },
})

// ResetLiteTopics sets where a consumer group continues in lite topics.
var ResetLiteTopics = declare(Operation[LiteResetRequest, LiteMoved]{
	Code:       9293,
	Name:       "RESET_LITE_TOPICS",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Users,
	Needs: func(p Permissions, r LiteResetRequest) {
		needs := ResetOffsets.Needs
		if r.DryRun {
			needs = PlanReset.Needs
		}
		needs(p, ResetRequest{Group: r.Group, Topic: r.Topic})
	},
	Changes:   true,
	OnlyReads: func(r LiteResetRequest) bool { return r.DryRun },
})

// MaxLitePage is the most lite topics of a page, and the most messages of a read.
const MaxLitePage = 1000

// LiteScope names a parent topic. It may also name a consumer group that is bound to that topic, and one lite topic.
type LiteScope struct {
	Topic string `json:"topic"`
	Group string `json:"group,omitempty"`
	Name  string `json:"liteTopic,omitempty"`
}

func (s LiteScope) needs(p Permissions, onTopic, onGroup action.Set) {
	p.Topic([]byte(s.Topic), onTopic)
	if s.Group != "" {
		p.Group([]byte(s.Group), onGroup)
	}
}

// LiteListRequest is the body of ListLiteTopics.
type LiteListRequest struct {
	LiteScope
	Prefix string `json:"prefix,omitempty"`
	// ByLag sorts by falling lag and then by name.
	ByLag bool       `json:"byLag,omitempty"`
	After LiteCursor `json:"after,omitzero"`
	Limit int        `json:"limit"`
}

// LiteCursor is the place of a lite topic in a list.
type LiteCursor struct {
	Name string `json:"name"`
	Lag  int64  `json:"lag"`
}

// LitePage is the response to ListLiteTopics. Total counts the lite topics of all pages.
type LitePage struct {
	Topics []ListedLiteTopic `json:"topics"`
	Total  int               `json:"total"`
	More   bool              `json:"more,omitempty"`
}

// ListedLiteTopic is a row of a LitePage.
type ListedLiteTopic struct {
	LiteTopic
	Cursor LiteCursor `json:"cursor"`
}

// LiteTopic describes a lite topic in one broker group.
type LiteTopic struct {
	Name       string `json:"name"`
	Broker     string `json:"broker"`
	MinOffset  int64  `json:"minOffset"`
	MaxOffset  int64  `json:"maxOffset"`
	LastStored int64  `json:"lastStored"`
	// The rest concerns the consumer group. Without a consumer group, all messages count as lag.
	ConsumerOffset int64 `json:"consumerOffset"`
	Lag            int64 `json:"lag"`
	LagMillis      int64 `json:"lagMillis"`
	InFlight       int64 `json:"inFlight"`
	Retrying       int64 `json:"retrying"`
	// Subscribers are client ids.
	Subscribers []string `json:"subscribers,omitempty"`
}

// LiteReadRequest is the body of ReadLiteTopics. Without a name, it reads the lite topics with the largest lag.
type LiteReadRequest struct {
	LiteScope
	// The read begins behind After, or else Last messages before the end, or else at the consumer group's offset, or
	// else at the first message. If the name has begun again since After, the read begins at its first message.
	After *LiteRange `json:"after,omitempty"`
	Last  *int64     `json:"last,omitempty"`
}

// LiteRange is the messages with the offsets [From, To) in one life of a lite topic.
type LiteRange struct {
	Name   string `json:"name"`
	Stream int64  `json:"stream"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// LiteRecords has the stored records of a range, which may be empty.
type LiteRecords struct {
	LiteRange
	Records []byte `json:"records,omitempty"`
}

// LiteCommitRequest is the body of CommitLiteTopics. A range counts only while the consumer group's offset is in it, so
// a commit skips nothing after a reset.
type LiteCommitRequest struct {
	LiteScope
	Ranges []LiteRange `json:"ranges"`
}

// LiteResetRequest is the body of ResetLiteTopics. Without a name, it moves all lite topics.
type LiteResetRequest struct {
	LiteScope
	// To is one of the following constants, and Value is the offset or the time in Unix milliseconds.
	To     string `json:"to"`
	Value  int64  `json:"value,omitempty"`
	DryRun bool   `json:"dryRun,omitempty"`
}

// These are the targets of a LiteResetRequest.
const (
	LiteToFirst  = "first"
	LiteToLast   = "last"
	LiteToOffset = "offset"
	LiteToTime   = "time"
)

// LiteMoved is the effect of a reset. Skipped and Repeated count messages.
type LiteMoved struct {
	Names    int64 `json:"liteTopics"`
	Skipped  int64 `json:"skipped"`
	Repeated int64 `json:"repeated"`
}
