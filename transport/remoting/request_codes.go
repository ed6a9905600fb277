package remoting

import "strconv"

// Request codes (RocketMQ RequestCode, 4.9 and 5.x). Those above 32767 do not fit a
// binary header.
const (
	RequestSendMessage                          int32 = 10
	RequestPullMessage                          int32 = 11
	RequestQueryMessage                         int32 = 12
	RequestQueryBrokerOffset                    int32 = 13
	RequestQueryConsumerOffset                  int32 = 14
	RequestUpdateConsumerOffset                 int32 = 15
	RequestUpdateAndCreateTopic                 int32 = 17
	RequestUpdateAndCreateTopicList             int32 = 18
	RequestGetAllTopicConfig                    int32 = 21
	RequestUpdateBrokerConfig                   int32 = 25
	RequestGetBrokerConfig                      int32 = 26
	RequestTriggerDeleteFiles                   int32 = 27
	RequestGetBrokerRuntimeInfo                 int32 = 28
	RequestSearchOffsetByTimestamp              int32 = 29
	RequestGetMaxOffset                         int32 = 30
	RequestGetMinOffset                         int32 = 31
	RequestGetEarliestMsgStoreTime              int32 = 32
	RequestViewMessageByID                      int32 = 33
	RequestHeartBeat                            int32 = 34
	RequestUnregisterClient                     int32 = 35
	RequestConsumerSendMsgBack                  int32 = 36
	RequestEndTransaction                       int32 = 37
	RequestGetConsumerListByGroup               int32 = 38
	RequestCheckTransactionState                int32 = 39
	RequestNotifyConsumerIDsChanged             int32 = 40
	RequestLockBatchMQ                          int32 = 41
	RequestUnlockBatchMQ                        int32 = 42
	RequestGetAllConsumerOffset                 int32 = 43
	RequestGetAllDelayOffset                    int32 = 45
	RequestCheckClientConfig                    int32 = 46
	RequestUpdateAndCreateACLConfig             int32 = 50
	RequestDeleteACLConfig                      int32 = 51
	RequestGetBrokerClusterACLInfo              int32 = 52
	RequestUpdateGlobalWhiteAddrsConfig         int32 = 53
	RequestGetBrokerClusterACLConfig            int32 = 54
	RequestPutKVConfig                          int32 = 100
	RequestGetKVConfig                          int32 = 101
	RequestDeleteKVConfig                       int32 = 102
	RequestRegisterBroker                       int32 = 103
	RequestUnregisterBroker                     int32 = 104
	RequestGetRouteInfoByTopic                  int32 = 105
	RequestGetBrokerClusterInfo                 int32 = 106
	RequestUpdateAndCreateSubscriptionGroup     int32 = 200
	RequestGetAllSubscriptionGroupConfig        int32 = 201
	RequestGetTopicStatsInfo                    int32 = 202
	RequestGetConsumerConnectionList            int32 = 203
	RequestGetProducerConnectionList            int32 = 204
	RequestWipeWritePermOfBroker                int32 = 205
	RequestGetAllTopicListFromNameServer        int32 = 206
	RequestDeleteSubscriptionGroup              int32 = 207
	RequestGetConsumeStats                      int32 = 208
	RequestDeleteTopicInBroker                  int32 = 215
	RequestDeleteTopicInNameServer              int32 = 216
	RequestRegisterTopicInNameServer            int32 = 217
	RequestGetKVListByNamespace                 int32 = 219
	RequestResetConsumerClientOffset            int32 = 220
	RequestGetConsumerStatusFromClient          int32 = 221
	RequestInvokeBrokerToResetOffset            int32 = 222
	RequestInvokeBrokerToGetConsumerStatus      int32 = 223
	RequestGetTopicsByCluster                   int32 = 224
	RequestUpdateAndCreateSubscriptionGroupList int32 = 225
	RequestQueryTopicConsumeByWho               int32 = 300
	RequestQueryConsumeTimeSpan                 int32 = 303
	RequestGetSystemTopicListFromNameServer     int32 = 304
	RequestGetSystemTopicListFromBroker         int32 = 305
	RequestCleanExpiredConsumeQueue             int32 = 306
	RequestGetConsumerRunningInfo               int32 = 307
	RequestQueryCorrectionOffset                int32 = 308
	RequestConsumeMessageDirectly               int32 = 309
	RequestSendMessageV2                        int32 = 310
	RequestGetUnitTopicList                     int32 = 311
	RequestGetHasUnitSubTopicList               int32 = 312
	RequestGetHasUnitSubUnunitTopicList         int32 = 313
	RequestCloneGroupOffset                     int32 = 314
	RequestViewBrokerStatsData                  int32 = 315
	RequestCleanUnusedTopic                     int32 = 316
	RequestGetBrokerConsumeStats                int32 = 317
	RequestUpdateNameServerConfig               int32 = 318
	RequestGetNameServerConfig                  int32 = 319
	RequestSendBatchMessage                     int32 = 320
	RequestQueryConsumeQueue                    int32 = 321
	RequestQueryDataVersion                     int32 = 322
	RequestResumeCheckHalfMessage               int32 = 323
	RequestSendReplyMessage                     int32 = 324
	RequestSendReplyMessageV2                   int32 = 325
	RequestPushReplyMessageToClient             int32 = 326
	RequestAddWritePermOfBroker                 int32 = 327
	RequestGetAllProducerInfo                   int32 = 328
	RequestDeleteExpiredCommitLog               int32 = 329
	RequestQueryTopicsByConsumer                int32 = 343
	RequestQuerySubscriptionByConsumer          int32 = 345
	RequestGetTopicConfig                       int32 = 351
	RequestGetSubscriptionGroupConfig           int32 = 352
	RequestLitePullMessage                      int32 = 361
	RequestRecallMessage                        int32 = 370
	RequestQueryAssignment                      int32 = 400
	RequestSetMessageRequestMode                int32 = 401
	RequestGetAllMessageRequestMode             int32 = 402
	RequestUpdateAndCreateStaticTopic           int32 = 513
	RequestAuthCreateUser                       int32 = 3001
	RequestAuthUpdateUser                       int32 = 3002
	RequestAuthDeleteUser                       int32 = 3003
	RequestAuthGetUser                          int32 = 3004
	RequestAuthListUser                         int32 = 3005
	RequestAuthCreateACL                        int32 = 3006
	RequestAuthUpdateACL                        int32 = 3007
	RequestAuthDeleteACL                        int32 = 3008
	RequestAuthGetACL                           int32 = 3009
	RequestAuthListACL                          int32 = 3010
	RequestPopMessage                           int32 = 200050
	RequestAckMessage                           int32 = 200051
	RequestPeekMessage                          int32 = 200052
	RequestChangeMessageInvisibleTime           int32 = 200053
	RequestNotification                         int32 = 200054
	RequestPollingInfo                          int32 = 200055
	RequestPopRollback                          int32 = 200056
	RequestGetBrokerLiteInfo                    int32 = 200074
	RequestGetParentTopicInfo                   int32 = 200075
	RequestGetLiteTopicInfo                     int32 = 200076
	RequestGetLiteClientInfo                    int32 = 200077
	RequestGetLiteGroupInfo                     int32 = 200078
	RequestTriggerLiteDispatch                  int32 = 200079
	RequestBatchAckMessage                      int32 = 200151
)

// requestNames are RocketMQ's names of the codes, and RaftMQ's of its own.
var requestNames = map[int32]string{
	RequestSendMessage:                          "SEND_MESSAGE",
	RequestPullMessage:                          "PULL_MESSAGE",
	RequestQueryMessage:                         "QUERY_MESSAGE",
	RequestQueryBrokerOffset:                    "QUERY_BROKER_OFFSET",
	RequestQueryConsumerOffset:                  "QUERY_CONSUMER_OFFSET",
	RequestUpdateConsumerOffset:                 "UPDATE_CONSUMER_OFFSET",
	RequestUpdateAndCreateTopic:                 "UPDATE_AND_CREATE_TOPIC",
	RequestUpdateAndCreateTopicList:             "UPDATE_AND_CREATE_TOPIC_LIST",
	RequestGetAllTopicConfig:                    "GET_ALL_TOPIC_CONFIG",
	RequestUpdateBrokerConfig:                   "UPDATE_BROKER_CONFIG",
	RequestGetBrokerConfig:                      "GET_BROKER_CONFIG",
	RequestTriggerDeleteFiles:                   "TRIGGER_DELETE_FILES",
	RequestGetBrokerRuntimeInfo:                 "GET_BROKER_RUNTIME_INFO",
	RequestSearchOffsetByTimestamp:              "SEARCH_OFFSET_BY_TIMESTAMP",
	RequestGetMaxOffset:                         "GET_MAX_OFFSET",
	RequestGetMinOffset:                         "GET_MIN_OFFSET",
	RequestGetEarliestMsgStoreTime:              "GET_EARLIEST_MSG_STORETIME",
	RequestViewMessageByID:                      "VIEW_MESSAGE_BY_ID",
	RequestHeartBeat:                            "HEART_BEAT",
	RequestUnregisterClient:                     "UNREGISTER_CLIENT",
	RequestConsumerSendMsgBack:                  "CONSUMER_SEND_MSG_BACK",
	RequestEndTransaction:                       "END_TRANSACTION",
	RequestGetConsumerListByGroup:               "GET_CONSUMER_LIST_BY_GROUP",
	RequestCheckTransactionState:                "CHECK_TRANSACTION_STATE",
	RequestNotifyConsumerIDsChanged:             "NOTIFY_CONSUMER_IDS_CHANGED",
	RequestLockBatchMQ:                          "LOCK_BATCH_MQ",
	RequestUnlockBatchMQ:                        "UNLOCK_BATCH_MQ",
	RequestGetAllConsumerOffset:                 "GET_ALL_CONSUMER_OFFSET",
	RequestGetAllDelayOffset:                    "GET_ALL_DELAY_OFFSET",
	RequestCheckClientConfig:                    "CHECK_CLIENT_CONFIG",
	RequestUpdateAndCreateACLConfig:             "UPDATE_AND_CREATE_ACL_CONFIG",
	RequestDeleteACLConfig:                      "DELETE_ACL_CONFIG",
	RequestGetBrokerClusterACLInfo:              "GET_BROKER_CLUSTER_ACL_INFO",
	RequestUpdateGlobalWhiteAddrsConfig:         "UPDATE_GLOBAL_WHITE_ADDRS_CONFIG",
	RequestGetBrokerClusterACLConfig:            "GET_BROKER_CLUSTER_ACL_CONFIG",
	RequestUpdateAndCreateStaticTopic:           "UPDATE_AND_CREATE_STATIC_TOPIC",
	RequestAuthCreateUser:                       "AUTH_CREATE_USER",
	RequestAuthUpdateUser:                       "AUTH_UPDATE_USER",
	RequestAuthDeleteUser:                       "AUTH_DELETE_USER",
	RequestAuthGetUser:                          "AUTH_GET_USER",
	RequestAuthListUser:                         "AUTH_LIST_USER",
	RequestAuthCreateACL:                        "AUTH_CREATE_ACL",
	RequestAuthUpdateACL:                        "AUTH_UPDATE_ACL",
	RequestAuthDeleteACL:                        "AUTH_DELETE_ACL",
	RequestAuthGetACL:                           "AUTH_GET_ACL",
	RequestAuthListACL:                          "AUTH_LIST_ACL",
	RequestPutKVConfig:                          "PUT_KV_CONFIG",
	RequestGetKVConfig:                          "GET_KV_CONFIG",
	RequestDeleteKVConfig:                       "DELETE_KV_CONFIG",
	RequestRegisterBroker:                       "REGISTER_BROKER",
	RequestUnregisterBroker:                     "UNREGISTER_BROKER",
	RequestGetRouteInfoByTopic:                  "GET_ROUTEINFO_BY_TOPIC",
	RequestGetBrokerClusterInfo:                 "GET_BROKER_CLUSTER_INFO",
	RequestUpdateAndCreateSubscriptionGroup:     "UPDATE_AND_CREATE_SUBSCRIPTIONGROUP",
	RequestGetAllSubscriptionGroupConfig:        "GET_ALL_SUBSCRIPTIONGROUP_CONFIG",
	RequestGetTopicStatsInfo:                    "GET_TOPIC_STATS_INFO",
	RequestGetConsumerConnectionList:            "GET_CONSUMER_CONNECTION_LIST",
	RequestGetProducerConnectionList:            "GET_PRODUCER_CONNECTION_LIST",
	RequestWipeWritePermOfBroker:                "WIPE_WRITE_PERM_OF_BROKER",
	RequestGetAllTopicListFromNameServer:        "GET_ALL_TOPIC_LIST_FROM_NAMESERVER",
	RequestDeleteSubscriptionGroup:              "DELETE_SUBSCRIPTIONGROUP",
	RequestGetConsumeStats:                      "GET_CONSUME_STATS",
	RequestDeleteTopicInBroker:                  "DELETE_TOPIC_IN_BROKER",
	RequestDeleteTopicInNameServer:              "DELETE_TOPIC_IN_NAMESRV",
	RequestRegisterTopicInNameServer:            "REGISTER_TOPIC_IN_NAMESRV",
	RequestGetKVListByNamespace:                 "GET_KVLIST_BY_NAMESPACE",
	RequestResetConsumerClientOffset:            "RESET_CONSUMER_CLIENT_OFFSET",
	RequestGetConsumerStatusFromClient:          "GET_CONSUMER_STATUS_FROM_CLIENT",
	RequestInvokeBrokerToResetOffset:            "INVOKE_BROKER_TO_RESET_OFFSET",
	RequestInvokeBrokerToGetConsumerStatus:      "INVOKE_BROKER_TO_GET_CONSUMER_STATUS",
	RequestGetTopicsByCluster:                   "GET_TOPICS_BY_CLUSTER",
	RequestUpdateAndCreateSubscriptionGroupList: "UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST",
	RequestQueryTopicConsumeByWho:               "QUERY_TOPIC_CONSUME_BY_WHO",
	RequestQueryConsumeTimeSpan:                 "QUERY_CONSUME_TIME_SPAN",
	RequestGetSystemTopicListFromNameServer:     "GET_SYSTEM_TOPIC_LIST_FROM_NS",
	RequestGetSystemTopicListFromBroker:         "GET_SYSTEM_TOPIC_LIST_FROM_BROKER",
	RequestCleanExpiredConsumeQueue:             "CLEAN_EXPIRED_CONSUMEQUEUE",
	RequestGetConsumerRunningInfo:               "GET_CONSUMER_RUNNING_INFO",
	RequestQueryCorrectionOffset:                "QUERY_CORRECTION_OFFSET",
	RequestConsumeMessageDirectly:               "CONSUME_MESSAGE_DIRECTLY",
	RequestSendMessageV2:                        "SEND_MESSAGE_V2",
	RequestGetUnitTopicList:                     "GET_UNIT_TOPIC_LIST",
	RequestGetHasUnitSubTopicList:               "GET_HAS_UNIT_SUB_TOPIC_LIST",
	RequestGetHasUnitSubUnunitTopicList:         "GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST",
	RequestCloneGroupOffset:                     "CLONE_GROUP_OFFSET",
	RequestViewBrokerStatsData:                  "VIEW_BROKER_STATS_DATA",
	RequestCleanUnusedTopic:                     "CLEAN_UNUSED_TOPIC",
	RequestGetBrokerConsumeStats:                "GET_BROKER_CONSUME_STATS",
	RequestUpdateNameServerConfig:               "UPDATE_NAMESRV_CONFIG",
	RequestGetNameServerConfig:                  "GET_NAMESRV_CONFIG",
	RequestSendBatchMessage:                     "SEND_BATCH_MESSAGE",
	RequestQueryConsumeQueue:                    "QUERY_CONSUME_QUEUE",
	RequestQueryDataVersion:                     "QUERY_DATA_VERSION",
	RequestResumeCheckHalfMessage:               "RESUME_CHECK_HALF_MESSAGE",
	RequestSendReplyMessage:                     "SEND_REPLY_MESSAGE",
	RequestSendReplyMessageV2:                   "SEND_REPLY_MESSAGE_V2",
	RequestPushReplyMessageToClient:             "PUSH_REPLY_MESSAGE_TO_CLIENT",
	RequestAddWritePermOfBroker:                 "ADD_WRITE_PERM_OF_BROKER",
	RequestGetAllProducerInfo:                   "GET_ALL_PRODUCER_INFO",
	RequestDeleteExpiredCommitLog:               "DELETE_EXPIRED_COMMITLOG",
	RequestQueryTopicsByConsumer:                "QUERY_TOPICS_BY_CONSUMER",
	RequestQuerySubscriptionByConsumer:          "QUERY_SUBSCRIPTION_BY_CONSUMER",
	RequestGetTopicConfig:                       "GET_TOPIC_CONFIG",
	RequestGetSubscriptionGroupConfig:           "GET_SUBSCRIPTIONGROUP_CONFIG",
	RequestLitePullMessage:                      "LITE_PULL_MESSAGE",
	RequestRecallMessage:                        "RECALL_MESSAGE",
	RequestQueryAssignment:                      "QUERY_ASSIGNMENT",
	RequestSetMessageRequestMode:                "SET_MESSAGE_REQUEST_MODE",
	RequestGetAllMessageRequestMode:             "GET_ALL_MESSAGE_REQUEST_MODE",
	RequestForwardReply:                         "RELAY_REPLY",
	RequestStandbyHosts:                         "STANDBY_HOSTS",
	RequestServedOffsets:                        "SERVED_OFFSETS",
	RequestForwardedCall:                        "FORWARDED_CALL",
	RequestGatewayWatch:                         "GATEWAY_WATCH",
	RequestGatewayHello:                         "GATEWAY_HELLO",
	RequestForwardToClient:                      "RELAY_CLIENT",
	RequestLogRange:                             "LOG_RANGE",
	RequestLogSum:                               "LOG_SUM",
	RequestQuotaReport:                          "QUOTA_REPORT",
	RequestListing:                              "LISTING",
	RequestJoinCluster:                          "JOIN_CLUSTER",
	RequestHistorySample:                        "HISTORY_SAMPLE",
	RequestPopMessage:                           "POP_MESSAGE",
	RequestAckMessage:                           "ACK_MESSAGE",
	RequestPeekMessage:                          "PEEK_MESSAGE",
	RequestChangeMessageInvisibleTime:           "CHANGE_MESSAGE_INVISIBLETIME",
	RequestNotification:                         "NOTIFICATION",
	RequestPollingInfo:                          "POLLING_INFO",
	RequestPopRollback:                          "POP_ROLLBACK",
	RequestGetBrokerLiteInfo:                    "GET_BROKER_LITE_INFO",
	RequestGetParentTopicInfo:                   "GET_PARENT_TOPIC_INFO",
	RequestGetLiteTopicInfo:                     "GET_LITE_TOPIC_INFO",
	RequestGetLiteClientInfo:                    "GET_LITE_CLIENT_INFO",
	RequestGetLiteGroupInfo:                     "GET_LITE_GROUP_INFO",
	RequestTriggerLiteDispatch:                  "TRIGGER_LITE_DISPATCH",
	RequestBatchAckMessage:                      "BATCH_ACK_MESSAGE",
}

// RequestCodeName returns the name of a request code, the number for one without a name.
func RequestCodeName(code int32) string {
	if name, ok := requestNames[code]; ok {
		return name
	}
	return strconv.Itoa(int(code))
}
