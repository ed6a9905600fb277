package auth

import (
	"bytes"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// rule says what a request needs. Where it names a message or asks for a list, its handler asks for the topics and
// groups that it finds (May, Sees, SeesGroup).
type rule struct {
	ask func(q *question, cmd *remoting.Command)
	// sends: it carries messages, and may be as large as they are.
	sends bool
	// frequent: clients send so many, some without expecting an answer, that they do not count as under way.
	frequent bool
	// change: it gets a line in the audit log.
	change bool
	// fresh: a recorded one must not be repeated, so that only requests count that RaftMQ's own tools have signed.
	fresh bool
	// always: it is enforced in every mode, so that nobody can make himself an administrator before access control is
	// turned on.
	always bool
}

// WithoutRule lists the codes that Enforcing refuses to everybody because nobody has decided what they need.
func WithoutRule(codes []int32) (names []string) {
	for _, code := range codes {
		if _, ok := rules[code]; !ok {
			names = append(names, remoting.RequestCodeName(code))
		}
	}
	return names
}

// need makes a rule of the steps that must all pass.
func need(steps ...func(q *question, cmd *remoting.Command)) rule {
	return rule{ask: func(q *question, cmd *remoting.Command) {
		for _, step := range steps {
			step(q, cmd)
		}
	}}
}

func (r rule) isFrequent() rule { r.frequent = true; return r }
func (r rule) isChange() rule   { r.change = true; return r }
func (r rule) onlyFresh() rule  { r.fresh = true; return r }

// users is the rule of requests about users, permissions, keys and modes.
func users() rule { return rule{ask: administrator, always: true} }

// onTopic needs the right to do one of the given things to the topic in an ext field. Without the field nothing.
func onTopic(field string, do Action) func(*question, *remoting.Command) {
	return func(q *question, cmd *remoting.Command) {
		if name := cmd.Get(field); len(name) > 0 {
			q.topic(name, do)
		}
	}
}

func onGroup(field string, do Action) func(*question, *remoting.Command) {
	return func(q *question, cmd *remoting.Command) {
		if name := cmd.Get(field); len(name) > 0 {
			q.group(name, do)
		}
	}
}

func onCluster(do Action) func(*question, *remoting.Command) {
	return func(q *question, _ *remoting.Command) { q.cluster(do) }
}

func administrator(q *question, _ *remoting.Command) { q.administrator() }

func onlyNodes(q *question, _ *remoting.Command) { q.onlyNodes() }

// anyUser: the signature is enough.
func anyUser(*question, *remoting.Command) {}

// onReader is onGroup for the requests with which tools read messages.
func onReader(do Action) func(*question, *remoting.Command) {
	return func(q *question, cmd *remoting.Command) {
		if name := cmd.Get("consumerGroup"); len(name) > 0 {
			q.reader(name, do)
		}
	}
}

// progress needs the right to see how far the group in an ext field is with the request's topic.
func progress(field string) func(*question, *remoting.Command) {
	return need(onGroup(field, describeGroup), onTopic("topic", describe)).ask
}

// send is the rule of a request that stores messages in the topic of an ext field, and may create that topic.
func send(field string, before ...func(*question, *remoting.Command)) rule {
	r := need(append(before, onTopic(field, Pub), func(q *question, cmd *remoting.Command) {
		q.usesTopic(cmd.Get(field))
	})...)
	r.sends = true
	return r
}

func pulls(q *question, cmd *remoting.Command) {
	group := cmd.Get("consumerGroup")
	q.reader(group, Sub)
	q.topic(cmd.Get("topic"), Sub)
	q.usesGroup(group)
}

// pops is pulls without the exception for the group of tools, because a pop changes what the group gets.
func pops(q *question, cmd *remoting.Command) {
	q.pops(cmd.GetString("consumerGroup"), cmd.GetString("topic"))
	q.usesGroup(cmd.Get("consumerGroup"))
}

func acks(q *question, cmd *remoting.Command) {
	group := cmd.GetString("consumerGroup")
	topic, _ := record.PopOrigin(group, cmd.GetString("topic"))
	q.pops(group, topic)
}

func (q *question) pops(group, topic string) {
	q.group([]byte(group), Sub)
	q.topic([]byte(topic), Sub)
}

func commits(q *question, cmd *remoting.Command) {
	group, topic := cmd.Get("consumerGroup"), cmd.Get("topic")
	id, _ := strconv.ParseInt(string(cmd.Get("queueId")), 10, 32) // the handler refuses what is no number
	q.reader(group, Sub|Update)
	q.topic(topic, Sub|Update)
	q.usesQueue(group, topic, "", int32(id))
}

func sendsBack(q *question, cmd *remoting.Command) { q.usesGroup(cmd.Get("group")) }

// replies: whatever topic a reply names, it is pushed into another client.
func replies(q *question, _ *remoting.Command) {
	q.topic([]byte(q.access.cfg.ClusterName+record.ReplySuffix), Pub)
}

// messagesByKey: "raftmq message trace" looks for the retries that wait. The handler leaves out those of others.
func messagesByKey(q *question, cmd *remoting.Command) {
	if name := cmd.Get("topic"); string(name) != record.ScheduleTopic || cmd.Get(remoting.OwnToolField) == nil {
		q.topic(name, Read)
	}
}

// statistics are about the cluster, a topic (TOPIC_…), or a topic and a group (GROUP_…, key TOPIC@GROUP).
func statistics(q *question, cmd *remoting.Command) {
	if q.decided() || q.rule(cluster, []byte(q.access.cfg.ClusterName), Get).verdict == allowed {
		return
	}
	key := cmd.Get("statsKey")
	switch name := cmd.GetString("statsName"); name {
	case "TOPIC_PUT_NUMS", "TOPIC_PUT_SIZE":
		q.topic(key, describe)
	case "GROUP_GET_NUMS", "GROUP_GET_SIZE", "SNDBCK_PUT_NUMS":
		ofTopic, ofGroup, _ := bytes.Cut(key, []byte{'@'})
		q.topic(ofTopic, describe)
		q.group(ofGroup, describeGroup)
	default:
		q.cluster(Get)
	}
}

// rules has an entry for each request code that a client port serves. Where RocketMQ 5.3 asks for nothing although the
// request reveals or changes something, this does.
var rules = map[int32]rule{
	// producers
	remoting.RequestSendMessage:        send("topic").isFrequent(),
	remoting.RequestSendMessageV2:      send("b").isFrequent(),
	remoting.RequestSendBatchMessage:   send("b").isFrequent(),
	remoting.RequestSendReplyMessage:   send("topic", replies),
	remoting.RequestSendReplyMessageV2: send("b", replies),
	remoting.RequestRecallMessage:      need(onTopic("topic", Pub)),
	remoting.RequestEndTransaction:     need(onTopic("topic", Pub)),

	// consumers
	remoting.RequestPullMessage:             need(pulls).isFrequent(),
	remoting.RequestLitePullMessage:         need(pulls).isFrequent(),
	remoting.RequestQueryConsumerOffset:     need(onReader(Read), onTopic("topic", Read)),
	remoting.RequestUpdateConsumerOffset:    need(commits).isFrequent(),
	remoting.RequestSearchOffsetByTimestamp: need(onTopic("topic", describe)),
	remoting.RequestGetMaxOffset:            need(onTopic("topic", describe)),
	remoting.RequestGetMinOffset:            need(onTopic("topic", describe)),
	remoting.RequestGetEarliestMsgStoreTime: need(onTopic("topic", describe)),
	remoting.RequestQueryMessage:            need(messagesByKey),
	remoting.RequestViewMessageByID:         need(anyUser),
	remoting.RequestConsumerSendMsgBack:     need(onGroup("group", Sub), sendsBack),
	remoting.RequestGetConsumerListByGroup:  need(onReader(Read)),
	remoting.RequestHeartBeat:               need(heartbeat),
	remoting.RequestUnregisterClient:        need(onReader(Sub)),
	remoting.RequestCheckClientConfig:       need(clientConfig),
	remoting.RequestLockBatchMQ:             need(queueLocks),
	remoting.RequestUnlockBatchMQ:           need(queueLocks),

	// POP
	remoting.RequestPopMessage:                 need(pops).isFrequent(),
	remoting.RequestPeekMessage:                need(pops),
	remoting.RequestNotification:               need(pops).isFrequent(),
	remoting.RequestPollingInfo:                need(pops),
	remoting.RequestAckMessage:                 need(acks).isFrequent(),
	remoting.RequestChangeMessageInvisibleTime: need(acks).isFrequent(),
	remoting.RequestBatchAckMessage:            need(acksInBody),
	remoting.RequestQueryAssignment:            need(assignmentInBody),
	remoting.RequestSetMessageRequestMode:      need(modeInBody).isChange(),
	remoting.RequestGetAllMessageRequestMode:   need(anyUser),
	remoting.RequestPopRollback:                need(onCluster(Update)),

	// name server
	remoting.RequestGetRouteInfoByTopic:              need(onTopic("topic", describe)).isFrequent(),
	remoting.RequestGetBrokerClusterInfo:             need(anyUser),
	remoting.RequestGetAllTopicListFromNameServer:    need(anyUser),
	remoting.RequestGetTopicsByCluster:               need(anyUser),
	remoting.RequestGetSystemTopicListFromNameServer: need(anyUser),
	remoting.RequestGetUnitTopicList:                 need(onCluster(Get)),
	remoting.RequestGetHasUnitSubTopicList:           need(onCluster(Get)),
	remoting.RequestGetHasUnitSubUnunitTopicList:     need(onCluster(Get)),
	remoting.RequestGetKVConfig:                      need(onCluster(Get)),
	remoting.RequestGetKVListByNamespace:             need(onCluster(Get)),
	remoting.RequestGetNameServerConfig:              need(onCluster(Get)),
	remoting.RequestPutKVConfig:                      need(onCluster(Update)).isChange(),
	remoting.RequestDeleteKVConfig:                   need(onCluster(Update)).isChange(),
	remoting.RequestWipeWritePermOfBroker:            need(onCluster(Update)).isChange(),
	remoting.RequestAddWritePermOfBroker:             need(onCluster(Update)).isChange(),
	remoting.RequestUpdateNameServerConfig:           need(onCluster(Update)).isChange(),
	remoting.RequestDeleteTopicInNameServer:          need(onTopic("topic", Delete)).isChange(),

	// topics and groups
	remoting.RequestUpdateAndCreateTopic:                 need(onTopic("topic", Create)).isChange(),
	remoting.RequestUpdateAndCreateTopicList:             need(topicsInBody).isChange(),
	remoting.RequestDeleteTopicInBroker:                  need(onTopic("topic", Delete)).isChange(),
	remoting.RequestUpdateAndCreateSubscriptionGroup:     need(groupInBody).isChange(),
	remoting.RequestUpdateAndCreateSubscriptionGroupList: need(groupsInBody).isChange(),
	remoting.RequestDeleteSubscriptionGroup:              need(onGroup("groupName", Delete)).isChange(),
	remoting.RequestGetAllTopicConfig:                    need(anyUser),
	remoting.RequestGetAllSubscriptionGroupConfig:        need(anyUser),
	remoting.RequestGetSystemTopicListFromBroker:         need(anyUser),
	remoting.RequestGetTopicConfig:                       need(onTopic("topic", describe)),
	remoting.RequestGetSubscriptionGroupConfig:           need(onGroup("group", describeGroup)),
	remoting.RequestGetTopicStatsInfo:                    need(onTopic("topic", describe)),
	remoting.RequestQueryTopicConsumeByWho:               need(onTopic("topic", describe)),
	remoting.RequestGetConsumeStats:                      need(progress("consumerGroup")),
	remoting.RequestQueryConsumeTimeSpan:                 need(progress("group")),
	remoting.RequestQueryConsumeQueue:                    need(progress("consumerGroup")),
	remoting.RequestQuerySubscriptionByConsumer:          need(progress("group")),
	remoting.RequestQueryTopicsByConsumer:                need(onGroup("group", describeGroup)),
	remoting.RequestGetConsumerConnectionList:            need(onGroup("consumerGroup", describeGroup)),
	remoting.RequestGetConsumerRunningInfo:               need(onGroup("consumerGroup", Get)),
	remoting.RequestInvokeBrokerToGetConsumerStatus:      need(onGroup("group", Get), onTopic("topic", Get)),
	remoting.RequestQueryCorrectionOffset:                need(onGroup("compareGroup", Get), onTopic("topic", Get)),
	remoting.RequestInvokeBrokerToResetOffset: need(onGroup("group", Update),
		onTopic("topic", Update)).isChange(),
	remoting.RequestCloneGroupOffset: need(onGroup("srcGroup", Get), onGroup("destGroup", Update),
		onTopic("topic", Update)).isChange(),
	remoting.RequestConsumeMessageDirectly: need(onGroup("consumerGroup", Sub),
		onTopic("topic", Sub)).isChange(),
	remoting.RequestResumeCheckHalfMessage: need(onTopic("topic", Update)).isChange(),

	// broker
	remoting.RequestGetBrokerRuntimeInfo:      need(onCluster(Get)),
	remoting.RequestGetBrokerConfig:           need(onCluster(Get)),
	remoting.RequestViewBrokerStatsData:       need(statistics),
	remoting.RequestGetBrokerConsumeStats:     need(onCluster(Get)),
	remoting.RequestGetProducerConnectionList: need(onCluster(Get)),
	remoting.RequestGetAllProducerInfo:        need(onCluster(Get)),
	remoting.RequestUpdateBrokerConfig:        need(onCluster(Update)).isChange(),
	remoting.RequestDeleteExpiredCommitLog:    need(onCluster(Update)).isChange(),
	remoting.RequestTriggerDeleteFiles:        need(onCluster(Update)).isChange(),
	remoting.RequestCleanExpiredConsumeQueue:  need(onCluster(Update)).isChange(),
	remoting.RequestCleanUnusedTopic:          need(onCluster(Update)).isChange(),

	// users and permissions
	remoting.RequestAuthCreateUser:               users().isChange(),
	remoting.RequestAuthUpdateUser:               users().isChange(),
	remoting.RequestAuthDeleteUser:               users().isChange(),
	remoting.RequestAuthCreateACL:                users().isChange(),
	remoting.RequestAuthUpdateACL:                users().isChange(),
	remoting.RequestAuthDeleteACL:                users().isChange(),
	remoting.RequestAuthGetUser:                  users(),
	remoting.RequestAuthListUser:                 users(),
	remoting.RequestAuthGetACL:                   users(),
	remoting.RequestAuthListACL:                  users(),
	remoting.RequestUpdateAndCreateACLConfig:     users().isChange(),
	remoting.RequestDeleteACLConfig:              users().isChange(),
	remoting.RequestUpdateGlobalWhiteAddrsConfig: users().isChange(),
	remoting.RequestGetBrokerClusterACLInfo:      users(),
	remoting.RequestGetBrokerClusterACLConfig:    users(),

	// RaftMQ's own
	remoting.RequestNodeStatus:         need(onCluster(Get)),
	remoting.RequestListGroups:         need(anyUser),
	remoting.RequestListTimers:         need(anyUser),
	remoting.RequestListTopics:         need(anyUser),
	remoting.RequestHistory:            need(historyInBody),
	remoting.RequestHistorySample:      need(onlyNodes),
	remoting.RequestResetOffsets:       need(offsetsInBody).isChange().onlyFresh(),
	remoting.RequestResendDeadLetters:  need(deadLettersInBody).isChange().onlyFresh(),
	remoting.RequestTransferLeadership: need(administrator).isChange().onlyFresh(),
	remoting.RequestRemoveNode:         need(administrator).isChange().onlyFresh(),
	remoting.RequestReadmitNode:        need(administrator).isChange().onlyFresh(),
	remoting.RequestLeave:              need(administrator).isChange().onlyFresh(),
	remoting.RequestUpgrade:            need(administrator).isChange().onlyFresh(),
	remoting.RequestDrain:              need(administrator).isChange().onlyFresh(),
	remoting.RequestRejoin:             need(administrator).isChange().onlyFresh(),
	remoting.RequestScrub:              need(administrator).isChange().onlyFresh(),
	remoting.RequestSnapshot:           need(administrator).isChange().onlyFresh(),
	remoting.RequestDiagnostics:        need(administrator).onlyFresh(),
	remoting.RequestMark:               need(administrator).onlyFresh(),
	remoting.RequestChecksum:           need(administrator).onlyFresh(),
	remoting.RequestBackupStart:        need(administrator).isChange().onlyFresh(),
	remoting.RequestBackupState:        need(administrator).onlyFresh(),
	remoting.RequestLogRange:           need(administrator).onlyFresh(),
	remoting.RequestLogSum:             need(administrator).onlyFresh(),
	remoting.RequestSecurityState:      users().onlyFresh(),
	remoting.RequestSecurityChange:     users().isChange().onlyFresh(),
	remoting.RequestRepairLog:          need(onlyNodes),
	remoting.RequestProgress:           need(onlyNodes),
	remoting.RequestRelayReply:         need(onlyNodes),
	remoting.RequestRelayClient:        need(onlyNodes),
	remoting.RequestStandbyHosts:       need(onlyNodes),
	remoting.RequestForwardedCall:      need(onlyNodes),
}
