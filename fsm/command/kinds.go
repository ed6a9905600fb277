package command

// Kind says what a command does.
type Kind uint8

// Kinds. Numbers are part of the format.
const (
	// KindAppend stores records: u32 count | contiguous records of one topic and queue in
	// final form, queue and physical offsets zero (record package layout).
	KindAppend Kind = 1
	// The rest carry a JSON payload of the named type.
	KindSettings      Kind = 2  // Settings: once, at bootstrap
	KindNodePut       Kind = 3  // NodePut
	KindNodeDelete    Kind = 4  // NodeDelete
	KindTopicPut      Kind = 5  // TopicPut
	KindTopicDelete   Kind = 6  // TopicDelete
	KindGroupPut      Kind = 7  // GroupPut
	KindGroupDelete   Kind = 8  // GroupDelete
	KindOffsetsCommit Kind = 9  // OffsetsCommit
	KindKVPut         Kind = 10 // KVPut
	KindKVDelete      Kind = 11 // KVDelete
	// KindDelayDeliver and KindTransactionEnd store records and change a table at once; layouts in relocate.go.
	KindDelayDeliver     Kind = 12 // DelayDeliver
	KindTransactionEnd   Kind = 13 // TransactionEnd
	KindTransactionCheck Kind = 14 // TransactionCheck, JSON
	KindLogTrim          Kind = 15 // LogTrim, JSON
	KindMark             Kind = 16 // Mark, JSON
	KindSegmentSum       Kind = 17 // SegmentSum, JSON
	KindLevel            Kind = 20 // Raise, JSON
	KindQueueLock        Kind = 23 // QueueLock, JSON
	KindQueueUnlock      Kind = 24 // QueueUnlock, JSON
	KindQueueLocksAdopt  Kind = 25 // QueueLocksAdopt, JSON
	KindUserPut          Kind = 26 // UserPut, JSON
	KindUserDelete       Kind = 27 // UserDelete, JSON
	KindPermissionPut    Kind = 28 // PermissionsPut, JSON
	KindPermissionDelete Kind = 29 // PermissionsDelete, JSON
	KindTimerAdvance     Kind = 30 // TimerAdvance

	// The commands of POP are described in package inflight.
	KindPopTake   Kind = 35
	KindPopAck    Kind = 36
	KindPopChange Kind = 37
	KindPopExpire Kind = 38
	KindPopMode   Kind = 39
	KindPopSkip   Kind = 40 // OffsetsSkip, JSON

	KindDeadLettersSettle Kind = 41 // DeadLettersSettle, JSON

	KindTransactionAdopt  Kind = 45 // TransactionAdopt, JSON
	KindTransactionResume Kind = 46 // TransactionResume

	KindTopicsCut Kind = 57 // TopicsCut, JSON

	KindQuotasChange Kind = 53 // QuotasChange, JSON

	KindBrokerGroupPut Kind = 60 // BrokerGroup, JSON
	KindListingCopy    Kind = 61 // ListingCopy, JSON

	KindSegmentClose Kind = 72 // SegmentClose, JSON

	KindLiteAppend    Kind = 90 // described in package recent
	KindLiteSave      Kind = 91 // LiteSave, JSON
	KindLiteEnd       Kind = 92 // LiteEnd, JSON
	KindLiteReset     Kind = 93 // LiteReset, JSON
	KindLiteForget    Kind = 94 // LiteForget, JSON
	KindLiteSubscribe Kind = 95 // LiteSubscribe, JSON

	KindBroadcasterAdd Kind = 80 // BroadcasterAdd, JSON

	KindTierDrop  Kind = 81 // TierDrop, JSON
	KindTierSweep Kind = 82 // TierSweep, JSON
)

// effect says who must notice that a command was applied.
type effect uint8

const (
	// changesTables concerns only the nodes of this broker group.
	changesTables effect = iota
	// movesMessages comes with the flow of messages, and changes no configuration.
	movesMessages
	// changesListing may change what other broker groups copy from this broker group.
	changesListing
	// changesHomeTables is changesListing for the tables that only the home group changes. For keys, that depends on
	// the namespace and not on the kind.
	changesHomeTables
)

// kinds has a row for each kind of command: the feature level that it needs, and its effect. A kind without a row is
// unknown.
var kinds = [256]struct {
	level  Level
	effect effect
}{
	KindAppend:            {1, movesMessages},
	KindSettings:          {1, changesListing},
	KindNodePut:           {1, changesListing},
	KindNodeDelete:        {1, changesListing},
	KindTopicPut:          {1, changesListing},
	KindTopicDelete:       {1, changesListing},
	KindGroupPut:          {1, changesTables},
	KindGroupDelete:       {1, changesListing},
	KindOffsetsCommit:     {1, changesTables},
	KindKVPut:             {1, changesListing},
	KindKVDelete:          {1, changesListing},
	KindDelayDeliver:      {1, movesMessages},
	KindTransactionEnd:    {1, movesMessages},
	KindTransactionCheck:  {1, changesTables},
	KindLogTrim:           {1, changesTables},
	KindMark:              {1, changesTables},
	KindSegmentSum:        {2, changesTables},
	KindLevel:             {2, changesListing},
	KindQueueLock:         {2, changesTables},
	KindQueueUnlock:       {2, changesTables},
	KindQueueLocksAdopt:   {2, changesTables},
	KindUserPut:           {LevelUsers, changesHomeTables},
	KindUserDelete:        {LevelUsers, changesHomeTables},
	KindPermissionPut:     {LevelUsers, changesHomeTables},
	KindPermissionDelete:  {LevelUsers, changesHomeTables},
	KindTimerAdvance:      {LevelTimers, movesMessages},
	KindPopTake:           {LevelPop, movesMessages},
	KindPopAck:            {LevelPop, movesMessages},
	KindPopChange:         {LevelPop, movesMessages},
	KindPopExpire:         {LevelPop, movesMessages},
	KindPopMode:           {LevelPop, movesMessages},
	KindPopSkip:           {LevelAccounted, movesMessages},
	KindDeadLettersSettle: {LevelChosenDeadLetters, movesMessages},
	KindTransactionAdopt:  {LevelOutcomes, movesMessages},
	KindTransactionResume: {LevelOutcomes, movesMessages},
	KindQuotasChange:      {LevelQuotas, changesHomeTables},
	KindTopicsCut:         {LevelTopicRetention, changesTables},
	KindBrokerGroupPut:    {LevelBrokerGroups, changesHomeTables},
	KindListingCopy:       {LevelBrokerGroups, changesTables},
	KindLiteAppend:        {LevelLite, movesMessages},
	KindLiteSave:          {LevelLite, movesMessages},
	KindLiteEnd:           {LevelLite, movesMessages},
	KindLiteReset:         {LevelLite, movesMessages},
	KindLiteForget:        {LevelLite, movesMessages},
	KindLiteSubscribe:     {LevelLite, movesMessages},
	KindSegmentClose:      {LevelSegmentClose, changesTables},
	KindBroadcasterAdd:    {LevelBroadcasters, changesListing},
	KindTierDrop:          {LevelTier, changesTables},
	KindTierSweep:         {LevelTier, changesTables},
}

// level returns the feature level that a command needs, or 0 if this raftmq does not know the command.
func (k Kind) level(version uint8) Level {
	if version != 1 {
		return 0
	}
	return kinds[k].level
}

// MovesMessages reports whether commands of the kind come with the flow of messages and change no configuration.
func (k Kind) MovesMessages() bool { return kinds[k].effect == movesMessages }

// ChangesListing reports whether commands of the kind may change what other broker groups copy.
func (k Kind) ChangesListing() bool { return kinds[k].effect == changesListing || k.HomeOnly() }

// HomeOnly reports whether only the home group may apply commands of the kind.
func (k Kind) HomeOnly() bool { return kinds[k].effect == changesHomeTables }

// Each Change names its row with a method, so that the compiler refuses to commit any other type.

func (Settings) Kind() Kind          { return KindSettings }
func (NodePut) Kind() Kind           { return KindNodePut }
func (NodeDelete) Kind() Kind        { return KindNodeDelete }
func (TopicPut) Kind() Kind          { return KindTopicPut }
func (TopicDelete) Kind() Kind       { return KindTopicDelete }
func (GroupPut) Kind() Kind          { return KindGroupPut }
func (GroupDelete) Kind() Kind       { return KindGroupDelete }
func (OffsetsCommit) Kind() Kind     { return KindOffsetsCommit }
func (OffsetsSkip) Kind() Kind       { return KindPopSkip }
func (KVPut) Kind() Kind             { return KindKVPut }
func (KVDelete) Kind() Kind          { return KindKVDelete }
func (LogTrim) Kind() Kind           { return KindLogTrim }
func (Mark) Kind() Kind              { return KindMark }
func (SegmentSum) Kind() Kind        { return KindSegmentSum }
func (Raise) Kind() Kind             { return KindLevel }
func (UserPut) Kind() Kind           { return KindUserPut }
func (UserDelete) Kind() Kind        { return KindUserDelete }
func (PermissionsPut) Kind() Kind    { return KindPermissionPut }
func (PermissionsDelete) Kind() Kind { return KindPermissionDelete }
func (LiteSave) Kind() Kind          { return KindLiteSave }
func (LiteEnd) Kind() Kind           { return KindLiteEnd }
func (LiteReset) Kind() Kind         { return KindLiteReset }
func (LiteForget) Kind() Kind        { return KindLiteForget }
func (LiteSubscribe) Kind() Kind     { return KindLiteSubscribe }
func (SegmentClose) Kind() Kind      { return KindSegmentClose }
func (TopicsCut) Kind() Kind         { return KindTopicsCut }
func (QuotasChange) Kind() Kind      { return KindQuotasChange }
func (BrokerGroup) Kind() Kind       { return KindBrokerGroupPut }
func (ListingCopy) Kind() Kind       { return KindListingCopy }
func (BroadcasterAdd) Kind() Kind    { return KindBroadcasterAdd }
func (TierDrop) Kind() Kind          { return KindTierDrop }
func (TierSweep) Kind() Kind         { return KindTierSweep }
