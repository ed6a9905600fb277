package remoting

// RaftMQ's own requests. The types that their comments name are in transport/api.

// RequestNodeStatus is RaftMQ's own request for a node's identity and status. Ext "checksumTo"
// (optional): also checksum log bytes [logMin, checksumTo). The answer's body is a NodeStatus as
// JSON. Any node answers, leader or not.
const RequestNodeStatus int32 = 9001

// IsOwn reports whether a request code is RaftMQ's own: for operators, and answered by a node whatever state it is in.
func IsOwn(code int32) bool { return code > 9000 && code < 10000 }

// RaftMQ's requests for operators. Bodies are JSON. A node that is asked for what only the leader
// can do forwards it to the leader.
const (
	// RequestTransferLeadership transfers leadership; body TransferRequest, answer TransferAnswer.
	// Leader.
	RequestTransferLeadership int32 = 9002
	// RequestRemoveNode removes a node from the Raft configuration; body RemoveRequest. Leader.
	RequestRemoveNode int32 = 9003
	// RequestReadmitNode helps a node to become a member that does not by itself; body
	// ReadmitRequest, answer ReadmitAnswer. If it is repeated, it returns the progress. Leader.
	RequestReadmitNode int32 = 9004
	// RequestSnapshot takes a Raft snapshot on the node that is asked; answer SnapshotAnswer.
	RequestSnapshot int32 = 9005
	// RequestMark appends a mark to the log, at which replicas can be compared; body and answer
	// MarkRequest. Leader.
	RequestMark int32 = 9006
	// RequestChecksum waits until the node that is asked has applied a mark, and returns the
	// checksums of its state there; body ChecksumRequest, answer ChecksumAnswer.
	RequestChecksum int32 = 9007
	// RequestForwardReply has a node hand a reply to the requester that it is connected to: ext and
	// body are those of PUSH_REPLY_MESSAGE_TO_CLIENT, and ForwardClientField names the client.
	// Answered 206 by a node that does not know it.
	RequestForwardReply int32 = 9040
	// RequestForwardToClient has a node forward a request to a client that is connected to it: ext and
	// body are the request's, ForwardCodeField its code, ForwardGroupField the group and
	// ForwardClientField the client in it ("": any). CHECK_TRANSACTION_STATE to producers and
	// RESET_CONSUMER_CLIENT_OFFSET to consumers are answered when they are sent,
	// GET_CONSUMER_STATUS_FROM_CLIENT as the consumer answers; no others are forwarded. Answered
	// 206 by a node without such a client.
	RequestForwardToClient int32 = 9041
	// RequestLeave makes the node that is asked leave its cluster for good and end; the answer comes when it is out.
	RequestLeave int32 = 9008
	// RequestUpgrade raises the cluster's feature level to what all members can apply; body
	// UpgradeRequest, answer UpgradeAnswer. Leader.
	RequestUpgrade int32 = 9030
	// RequestDrain makes the node that is asked ready to be stopped: it transfers leadership, and
	// forwards the writes of clients that do not know the new leader yet; body DrainRequest, answer
	// DrainStatus.
	RequestDrain int32 = 9031
	// RequestBackupStart takes a snapshot on the node that is asked, from which a backup can be
	// copied; answer BackupStart.
	RequestBackupStart int32 = 9032
	// RequestBackupState brings the tables of such a snapshot; body BackupState, the answer's body is the bytes.
	RequestBackupState int32 = 9033
)

// RaftMQ's requests for the administration of groups, topics and dead letters, where those of RocketMQ's tools are
// too slow for a large cluster or cannot say what is needed. Bodies are JSON. The leader answers; other nodes forward
// them.
const (
	// RequestListGroups returns a page of consumer groups; body ListRequest, answer GroupPage.
	RequestListGroups int32 = 9050
	// RequestListTopics returns a page of topics; body ListRequest, answer TopicPage.
	RequestListTopics int32 = 9051
	// RequestResetOffsets sets where a group continues in queues of a topic; body ResetRequest, answer ResetAnswer.
	RequestResetOffsets int32 = 9052
	// RequestResendDeadLetters delivers dead letters to their group again, each once; body ResendRequest, answer
	// ResendAnswer.
	RequestResendDeadLetters int32 = 9053
	// RequestPlanReset says what RequestResetOffsets would do; body ResetRequest, answer ResetEffects.
	RequestPlanReset int32 = 9054
)

// RequestSettleDeadLetters resends or discards chosen dead letters; body SettleRequest, answer SettleAnswer. It is not
// a variant of RequestResendDeadLetters, because an older leader would ignore the choice.
const RequestSettleDeadLetters int32 = 9055

// RequestDiagnostics asks a node for what belongs into a bug report about it; body DiagnosticsRequest, answer
// DiagnosticsAnswer.
const RequestDiagnostics int32 = 9060

// RequestAdvertise changes the external address of the node that is asked, until its process ends; body and answer are
// an Advertisement.
const RequestAdvertise int32 = 9110

// RaftMQ's requests for the graphs of the console. Bodies are JSON.
const (
	// RequestHistorySample asks the leader for its newest figures. Only nodes send it (package history).
	RequestHistorySample int32 = 9100
	// RequestHistory returns what the node that gets it remembers; body HistoryRequest, answer History.
	RequestHistory int32 = 9101
)

// RequestRepairLog makes the node that is asked compare bytes of its commit log with another
// node's, and use the other node's bytes where they differ: body RepairLogRequest. The leader asks
// a node whose log differs.
const RequestRepairLog int32 = 9021

// RequestRejoin makes the node that is asked set its data aside and join again as a new member,
// once a majority of the others is up: its state differs from theirs. Body RejoinRequest. The
// leader asks a node that differs.
const RequestRejoin int32 = 9022

// RequestScrub makes the node that is asked start to verify all its data: body {}, answer
// ScrubAnswer. NodeStatus has the progress.
const RequestScrub int32 = 9023

// RequestProgress returns a node's running sums of what it has applied: body ProgressRequest, answer
// ProgressAnswer. The leader asks every member once per second.
const RequestProgress int32 = 9024

// Requests about the security folder of the node that gets them. Both are answered with a SecurityState.
const (
	RequestSecurityState int32 = 9070
	// RequestSecurityChange has a SecurityChange, and may be repeated.
	RequestSecurityChange int32 = 9071
)

// RequestSettings returns the settings of the node that is asked, and what a change would delete; body
// SettingsRequest, answer SettingsAnswer. It changes nothing: UPDATE_BROKER_CONFIG does.
const RequestSettings int32 = 9120

// RequestStandbyHosts tells the leader which hosts are connected to a node's standby port. The body is a JSON list of
// IP addresses.
const RequestStandbyHosts int32 = 9045

// RequestListTimers returns the earliest timer messages that wait; body TimersRequest, answer TimerPage.
const RequestListTimers int32 = 9090

// Requests about the transactions that have not ended. Leader.
const (
	// RequestListTransactions has a TransactionsRequest, and is answered with a TransactionPage.
	RequestListTransactions int32 = 9180
	// RequestChangeTransaction has a TransactionChange, and is answered with a TransactionChanged.
	RequestChangeTransaction int32 = 9181
)

// Requests about the messages that a group has begun and not finished. Leader.
const (
	// RequestListInFlight has an InFlightRequest, and is answered with an InFlightPage.
	RequestListInFlight int32 = 9190
	// RequestReleaseMessages and RequestDeadLetterMessage have an InterventionRequest, and are answered with
	// Intervened.
	RequestReleaseMessages   int32 = 9191
	RequestDeadLetterMessage int32 = 9192
	// RequestListInterventions has an InterventionRequest, and is answered with a list of Intervention.
	RequestListInterventions int32 = 9193
)

// Requests about quotas, which the leader answers.
const (
	// RequestListQuotas is answered with a QuotaList.
	RequestListQuotas int32 = 9150
	// RequestChangeQuotas has a command.QuotasChange.
	RequestChangeQuotas int32 = 9151
)

// RequestForwardedCall carries a gRPC call from the node that has the client to the leader. The body of the request
// and of its answer mean nothing to remoting. Answer 14 says that the node does not lead and has done nothing.
const RequestForwardedCall int32 = 9080

// Requests about many topics and groups at once. Leader.
const (
	// RequestCatalog returns a Catalog.
	RequestCatalog int32 = 9162
	// RequestChangeCatalog makes a CatalogChange in one Raft entry, and RequestCheckCatalog only checks it.
	RequestChangeCatalog int32 = 9163
	RequestCheckCatalog  int32 = 9164
)

// Requests that empty a topic; body PurgeRequest, answer Purge. Leader.
const (
	RequestPurgeTopic int32 = 9160
	// RequestPlanPurge says what RequestPurgeTopic would do.
	RequestPlanPurge int32 = 9161
)

// Requests between broker groups, whose bodies only package directory knows. Leader.
const (
	// RequestListing waits until the group's listing differs from a copy, and returns the differences.
	RequestListing int32 = 9200
	// RequestJoinCluster asks the home group to admit a broker group.
	RequestJoinCluster int32 = 9201
	// RequestQuotaReport asks what a broker group uses of each quota.
	RequestQuotaReport int32 = 9202
)

// Requests about the shares that broker groups have of topics. Leader.
const (
	// RequestPlacement has a PlacementRequest, and is answered with a Placement.
	RequestPlacement int32 = 9210
	// RequestShare and RequestHoldings have a ShareRequest, and are answered with ShareDetails and Holdings.
	RequestShare    int32 = 9211
	RequestHoldings int32 = 9212
	// RequestChangeShare has a ShareChange.
	RequestChangeShare int32 = 9213
	// RequestRetire has a RetireRequest. The home group's leader answers it.
	RequestRetire int32 = 9214
)
