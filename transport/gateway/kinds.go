package gateway

import (
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// kind says how the gateway treats a request.
type kind uint8

const (
	// once is the kind of every request that is not listed, such as an administrative change. It is never repeated.
	once kind = iota
	// repeatable is a request that does no harm if it is carried out twice.
	repeatable
	// send is repeatable because the leader recognizes its first copy.
	send
	// poll is repeatable, and may wait at the leader for a message.
	poll
	// settlement is repeatable, and is still useful after its client has stopped waiting.
	settlement
	// commit is repeatable if it is one-way. A commit with a response must take effect at most once, because another
	// client may set the offset between two tries.
	commit
	// memberList is repeatable, and fails in time even while a leader works on it. After an error Java keeps its
	// queues, but after a timeout Java 4 closes its connection, and is no member until its next heartbeat.
	memberList
	// lookup is repeatable, and any broker group can serve it.
	lookup
	// mustNotFail is repeatable, and gets no response instead of an error. Java's client takes any error for "no
	// offset", and Go's client before 2.1.3 takes it for a message that was sent back.
	mustNotFail
	// forOneNode is refused, because it would reach whichever node leads.
	forOneNode
	// callResponse is no request, but the client's response to a call of the leader.
	callResponse
)

var kinds = byCode(map[kind][]int32{
	send: {remoting.RequestSendMessage, remoting.RequestSendMessageV2, remoting.RequestSendBatchMessage},
	poll: {
		remoting.RequestPullMessage, remoting.RequestLitePullMessage, remoting.RequestPopMessage,
		remoting.RequestNotification,
	},
	settlement: {
		remoting.RequestAckMessage, remoting.RequestBatchAckMessage, remoting.RequestChangeMessageInvisibleTime,
		remoting.RequestEndTransaction,
	},
	lookup: {
		remoting.RequestGetRouteInfoByTopic, remoting.RequestGetBrokerClusterInfo,
		remoting.RequestGetAllTopicListFromNameServer, remoting.RequestGetTopicsByCluster,
		remoting.RequestGetSystemTopicListFromNameServer, remoting.RequestGetUnitTopicList,
		remoting.RequestGetHasUnitSubTopicList, remoting.RequestGetHasUnitSubUnunitTopicList,
		remoting.RequestGetKVConfig, remoting.RequestGetKVListByNamespace, remoting.RequestGetNameServerConfig,
	},
	commit:      {remoting.RequestUpdateConsumerOffset},
	memberList:  {remoting.RequestGetConsumerListByGroup},
	mustNotFail: {remoting.RequestQueryConsumerOffset, remoting.RequestConsumerSendMsgBack},
	repeatable: {
		// of producers and consumers
		remoting.RequestHeartBeat, remoting.RequestUnregisterClient, remoting.RequestCheckClientConfig,
		remoting.RequestLockBatchMQ,
		remoting.RequestUnlockBatchMQ, remoting.RequestSendReplyMessage, remoting.RequestSendReplyMessageV2,
		remoting.RequestRecallMessage, remoting.RequestQueryAssignment, remoting.RequestPeekMessage,
		remoting.RequestPollingInfo, remoting.RequestGetMaxOffset, remoting.RequestGetMinOffset,
		remoting.RequestSearchOffsetByTimestamp, remoting.RequestGetEarliestMsgStoreTime,
		// the reads of tools
		remoting.RequestQueryMessage, remoting.RequestViewMessageByID, remoting.RequestGetAllTopicConfig,
		remoting.RequestGetTopicConfig, remoting.RequestGetAllSubscriptionGroupConfig,
		remoting.RequestGetSubscriptionGroupConfig, remoting.RequestGetTopicStatsInfo, remoting.RequestGetConsumeStats,
		remoting.RequestGetBrokerConsumeStats, remoting.RequestQueryTopicConsumeByWho,
		remoting.RequestQueryConsumeTimeSpan, remoting.RequestQueryConsumeQueue, remoting.RequestQueryTopicsByConsumer,
		remoting.RequestQuerySubscriptionByConsumer, remoting.RequestGetConsumerConnectionList,
		remoting.RequestGetProducerConnectionList, remoting.RequestGetAllProducerInfo,
		remoting.RequestGetConsumerRunningInfo, remoting.RequestGetBrokerConfig, remoting.RequestGetBrokerRuntimeInfo,
		remoting.RequestViewBrokerStatsData, remoting.RequestGetSystemTopicListFromBroker,
		remoting.RequestGetAllMessageRequestMode,
	},
	forOneNode: {
		remoting.RequestGatewayWatch, remoting.RequestGatewayHello, api.Drain.Code, api.Leave.Code,
		api.Rejoin.Code, api.Advertise.Code, api.ChangeSecurity.Code,
	},
})

func byCode(lists map[kind][]int32) map[int32]kind {
	all := map[int32]kind{}
	for k, codes := range lists {
		for _, code := range codes {
			all[code] = k
		}
	}
	return all
}

func kindOf(cmd *remoting.Command) kind {
	if cmd.IsResponse() {
		return callResponse
	}
	k := kinds[cmd.Code]
	if k == memberList && cmd.Language == remoting.LanguageGo {
		return mustNotFail // Go's consumer takes an error for an empty list, and releases its queues.
	}
	return k
}
