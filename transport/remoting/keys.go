package remoting

import "strings"

// knownKeys are the ext fields that clients and brokers send, each mapped to itself.
var knownKeys = func() map[string]string {
	keys := map[string]string{}
	for key := range strings.FieldsSeq(`
		ns nsd lo oway bname ReqT producerGroup consumerGroup topic defaultTopic defaultTopicQueueNums queueId
		sysFlag bornTimestamp flag properties reconsumeTimes unitMode batch maxReconsumeTimes msgId queueOffset
		transactionId MSG_REGION TRACE_ON batchUniqId maxMsgNums commitOffset suspendTimeoutMillis subscription
		subVersion expressionType maxMsgBytes requestSource proxyFrowardClientId suggestWhichBrokerId
		nextBeginOffset minOffset maxOffset offsetDelta topicSysFlag groupSysFlag forbiddenType offset timestamp
		boundaryType committed setZeroIfNotFound clientID clientId group delayLevel originMsgId originTopic
		tranStateTableOffset commitLogOffset commitOrRollback fromTransactionCheck offsetMsgId
		acceptStandardJsonOnly readQueueNums writeQueueNums perm topicFilterType order attributes force AccessKey
		Signature raftmqForwarded raftmqRequest SecurityToken IS_SUPPORT_HEART_BEAT_V2 IS_SUB_CHANGE extraInfo
		invisibleTime pollTime bornTime initMode expType exp attemptId popTime reviveQid restNum startOffsetInfo
		msgOffsetInfo orderCountInfo raftmqExternal`) {
		keys[key] = key
	}
	return keys
}()

// internKey returns key as a string. It does not allocate for known keys, nor for the one-letter keys of a send:
// Go has a table of strings of one byte.
func internKey(key []byte) string {
	if len(key) > 1 {
		if known, ok := knownKeys[string(key)]; ok {
			return known
		}
	}
	return string(key)
}

// internRemark does the same for the remarks of successful answers.
func internRemark(remark []byte) string {
	switch string(remark) {
	case "":
		return ""
	case "FOUND":
		return "FOUND"
	case "not set any response code":
		return "not set any response code"
	}
	return string(remark)
}
