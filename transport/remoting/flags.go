package remoting

// Bits of a topic's perm (RocketMQ PermName).
const (
	PermInherit int32 = 1 // topics may be created after this one, as after TBW102
	PermWrite   int32 = 2
	PermRead    int32 = 4
)

// Values of topicFilterType.
const (
	FilterSingleTag = "SINGLE_TAG"
	FilterMultiTag  = "MULTI_TAG"
)

// Bits of a message's sysFlag (RocketMQ MessageSysFlag).
const (
	SysFlagCompressed int32 = 0x1
	SysFlagMultiTags  int32 = 0x2

	TransactionNone     int32 = 0x0
	TransactionCommit   int32 = 0x8
	TransactionRollback int32 = 0xC
)

// Limits of names and properties, in bytes.
const (
	MaxPropertiesLen = 32767 // stored with a signed 16-bit length
	MaxTopicLen      = 127
	MaxGroupLen      = 255
)

// Bits of a pull's sysFlag (RocketMQ PullSysFlag).
const (
	PullFlagCommitOffset int32 = 1  // commitOffset is valid
	PullFlagSuspend      int32 = 2  // the broker may hold the request
	PullFlagSubscription int32 = 4  // the request carries its expression
	PullFlagLitePull     int32 = 16 // the sender is a lite pull consumer
)

// ExpressionTag is the type of a filter by tags.
const ExpressionTag = "TAG"
