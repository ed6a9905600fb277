package guard

import (
	"bytes"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// rule says what a request needs. Where it names a message or asks for a list, its handler asks for the topics and
// groups that it finds (May, Sees, SeesGroup).
type rule struct {
	ask func(q *auth.Question, cmd *remoting.Command)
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
	// shared: other broker groups forward it to the home group, which asks again for its user. Their copy of the users
	// may be outdated.
	shared bool
	// unsigned: it needs no user, because a gateway has no key. It does not sign its connection in.
	unsigned bool
	// operation is set for the requests that package api declares. It decides about the audit log instead of change.
	operation *api.Rule
}

// ruleOf returns the rule of a request, and whether the request has a rule.
func ruleOf(cmd *remoting.Command) (rule, bool) {
	if asksForChecksum(cmd) {
		return rule{ask: administrator}, true
	}
	r, known := rules[cmd.Code]
	return r, known
}

// asksForChecksum reports whether a request for the status also asks about the bytes of the log.
func asksForChecksum(cmd *remoting.Command) bool {
	return cmd.Code == api.GetStatus.Code && len(cmd.Get(api.ChecksumToField)) > 0
}

// IsChange reports whether the requests with a code are an operator's changes, which the audit log lists.
func IsChange(code int32) bool {
	r := rules[code]
	return r.change || r.operation != nil && r.operation.Changes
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
func need(steps ...func(q *auth.Question, cmd *remoting.Command)) rule {
	return rule{ask: func(q *auth.Question, cmd *remoting.Command) {
		for _, step := range steps {
			step(q, cmd)
		}
	}}
}

func (r rule) isFrequent() rule { r.frequent = true; return r }
func (r rule) isChange() rule   { r.change = true; return r }
func (r rule) isShared() rule   { r.shared = true; return r }
func (r rule) onlyFresh() rule  { r.fresh = true; return r }

// users is the rule of requests about users, permissions, keys and modes.
func users() rule { return rule{ask: administrator, always: true, shared: true} }

// onTopic needs the right to do one of the given things to the topic in an ext field. Without the field nothing.
func onTopic(field string, do auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, cmd *remoting.Command) {
		if name := cmd.Get(field); len(name) > 0 {
			q.Topic(name, do)
		}
	}
}

func onGroup(field string, do auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, cmd *remoting.Command) {
		if name := cmd.Get(field); len(name) > 0 {
			q.Group(name, do)
		}
	}
}

func onCluster(do auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, _ *remoting.Command) { q.Cluster(do) }
}

// putsTopic and deletesGroup also need the rights of the requests whose work RaftMQ's fields add to them.
func putsTopic(q *auth.Question, cmd *remoting.Command) {
	onTopic("topic", auth.Create)(q, cmd)
	setsAttributes(q, cmd.GetString("topic"), metadata.ParseAttributes(cmd.GetString("attributes")))
	if len(cmd.Get(remoting.OrderedField)) > 0 {
		q.Cluster(auth.Update)
	}
}

func deletesGroup(q *auth.Question, cmd *remoting.Command) {
	onGroup("groupName", auth.Delete)(q, cmd)
	group := cmd.GetString("groupName")
	if len(cmd.Get(remoting.GroupTopicsField)) > 0 {
		q.DeletesOwnPart([]byte(record.RetryPrefix + group))
		q.Topic([]byte(record.DLQPrefix+group), auth.Delete)
	}
}

func deletesTopic(q *auth.Question, cmd *remoting.Command) {
	name := cmd.Get("topic")
	if cmd.Get(remoting.WholeTopicField) != nil {
		q.Topic(name, auth.Delete)
	} else if len(name) > 0 {
		q.DeletesOwnPart(name)
	}
}

func resets(q *auth.Question, cmd *remoting.Command) {
	onGroup("group", auth.Update)(q, cmd)
	if topic := cmd.GetString("topic"); topic != "" {
		q.Offsets(cmd.GetString("group"), topic, auth.Update)
	}
}

// queueEntries are the places, sizes and tags of all messages of a queue.
func queueEntries(q *auth.Question, cmd *remoting.Command) {
	onGroup("consumerGroup", auth.DescribeGroup)(q, cmd)
	q.WholeTopic(cmd.Get("topic"), auth.Describe)
}

func administrator(q *auth.Question, _ *remoting.Command) { q.Administrator() }

func onlyNodes(q *auth.Question, _ *remoting.Command) { q.OnlyNodes() }

// anyUser: the signature is enough.
func anyUser(*auth.Question, *remoting.Command) {}

// onReader is onGroup for the requests with which tools read messages.
func onReader(do auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, cmd *remoting.Command) {
		if name := cmd.Get("consumerGroup"); len(name) > 0 {
			q.Reader(name, do)
		}
	}
}

// progress needs the right to see how far the group in an ext field is with the request's topic.
func progress(field string) func(*auth.Question, *remoting.Command) {
	return need(onGroup(field, auth.DescribeGroup), onTopic("topic", auth.Describe)).ask
}

// send is the rule of a request that stores messages in the topic of an ext field, and may create that topic.
func send(field string, before ...func(*auth.Question, *remoting.Command)) rule {
	r := need(append(before, onTopic(field, auth.Pub), func(q *auth.Question, cmd *remoting.Command) {
		q.UsesTopic(cmd.Get(field))
		if name := cmd.Get(field); record.OfGroup(name) {
			claims(q, name, cmd)
		}
	})...)
	r.sends = true
	return r
}

// claims asks for what a send to a group's topic says about the origin of its messages. It reads both forms of the
// header, and any body as a batch: a handler can then find no properties that were not looked at.
func claims(q *auth.Question, topic []byte, cmd *remoting.Command) {
	q.Claims(topic, cmd.Get("properties"))
	q.Claims(topic, cmd.Get("i"))
	for rest := cmd.Body; len(rest) > 0 && !q.Decided(); {
		entry, more, err := record.NextBatchEntry(rest)
		if err != nil {
			return
		}
		q.Claims(topic, entry.Properties)
		rest = more
	}
}

func pulls(q *auth.Question, cmd *remoting.Command) {
	group := cmd.Get("consumerGroup")
	q.Reader(group, auth.Sub)
	q.Topic(cmd.Get("topic"), auth.Sub)
	q.UsesGroup(group)
}

// pops is pulls without the exception for the group of tools, because a pop changes what the group gets.
func pops(q *auth.Question, cmd *remoting.Command) {
	q.Group(cmd.Get("consumerGroup"), auth.Sub)
	q.WholeTopic(cmd.Get("topic"), auth.Sub)
	q.UsesGroup(cmd.Get("consumerGroup"))
}

func acks(q *auth.Question, cmd *remoting.Command) {
	group := cmd.GetString("consumerGroup")
	topic, _ := record.PopOrigin(group, cmd.GetString("topic"))
	popsFrom(q, group, topic)
}

func popsFrom(q *auth.Question, group, topic string) {
	q.Group([]byte(group), auth.Sub)
	q.Topic([]byte(topic), auth.Sub)
}

func commits(q *auth.Question, cmd *remoting.Command) {
	group, topic := cmd.Get("consumerGroup"), cmd.Get("topic")
	id, _ := strconv.ParseInt(string(cmd.Get("queueId")), 10, 32) // the handler refuses what is no number
	q.Reader(group, auth.Sub|auth.Update)
	q.Topic(topic, auth.Sub|auth.Update)
	q.UsesQueue(group, topic, "", int32(id))
}

func sendsBack(q *auth.Question, cmd *remoting.Command) { q.UsesGroup(cmd.Get("group")) }

func replies(q *auth.Question, _ *remoting.Command) { q.Replies() }

// messagesByKey: "raftmq message trace" looks for the retries that wait. The handler leaves out those of others.
func messagesByKey(q *auth.Question, cmd *remoting.Command) {
	if name := cmd.Get("topic"); string(name) != record.ScheduleTopic || cmd.Get(remoting.OwnToolField) == nil {
		q.Topic(name, auth.Read)
	}
}

// statistics are about the cluster, a topic (TOPIC_…), or a topic and a group (GROUP_…, key TOPIC@GROUP).
func statistics(q *auth.Question, cmd *remoting.Command) {
	trial := *q
	trial.Cluster(auth.Get)
	if trial.Refusal == "" {
		return
	}
	key := cmd.Get("statsKey")
	switch name := cmd.GetString("statsName"); name {
	case "TOPIC_PUT_NUMS", "TOPIC_PUT_SIZE":
		q.Topic(key, auth.Describe)
	case "GROUP_GET_NUMS", "GROUP_GET_SIZE", "SNDBCK_PUT_NUMS":
		ofTopic, ofGroup, _ := bytes.Cut(key, []byte{'@'})
		q.Topic(ofTopic, auth.Describe)
		q.Group(ofGroup, auth.DescribeGroup)
	default:
		q.Cluster(auth.Get)
	}
}

// rules has an entry for each request code that a client port serves. Where RocketMQ 5.3 asks for nothing although the
// request reveals or changes something, this does.
var rules = withOperations(map[int32]rule{
	// producers
	remoting.RequestSendMessage:        send("topic").isFrequent(),
	remoting.RequestSendMessageV2:      send("b").isFrequent(),
	remoting.RequestSendBatchMessage:   send("b").isFrequent(),
	remoting.RequestSendReplyMessage:   send("topic", replies),
	remoting.RequestSendReplyMessageV2: send("b", replies),
	remoting.RequestRecallMessage:      need(onTopic("topic", auth.Pub)),
	remoting.RequestEndTransaction:     need(onTopic("topic", auth.Pub)),

	// consumers
	remoting.RequestPullMessage:             need(pulls).isFrequent(),
	remoting.RequestLitePullMessage:         need(pulls).isFrequent(),
	remoting.RequestQueryConsumerOffset:     need(onReader(auth.Read), onTopic("topic", auth.Read)),
	remoting.RequestUpdateConsumerOffset:    need(commits).isFrequent(),
	remoting.RequestSearchOffsetByTimestamp: need(onTopic("topic", auth.Describe)),
	remoting.RequestGetMaxOffset:            need(onTopic("topic", auth.Describe)),
	remoting.RequestGetMinOffset:            need(onTopic("topic", auth.Describe)),
	remoting.RequestGetEarliestMsgStoreTime: need(onTopic("topic", auth.Describe)),
	remoting.RequestQueryMessage:            need(messagesByKey),
	remoting.RequestViewMessageByID:         need(anyUser),
	remoting.RequestConsumerSendMsgBack:     need(onGroup("group", auth.Sub), sendsBack),
	remoting.RequestGetConsumerListByGroup:  need(onReader(auth.Read)),
	remoting.RequestHeartBeat:               need(heartbeat),
	remoting.RequestUnregisterClient:        need(onReader(auth.Sub)),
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
	remoting.RequestPopRollback:                need(onCluster(auth.Update)),

	// name server
	remoting.RequestGetRouteInfoByTopic:              need(onTopic("topic", auth.Describe)).isFrequent(),
	remoting.RequestGetBrokerClusterInfo:             need(anyUser),
	remoting.RequestGetAllTopicListFromNameServer:    need(anyUser),
	remoting.RequestGetTopicsByCluster:               need(anyUser),
	remoting.RequestGetSystemTopicListFromNameServer: need(anyUser),
	remoting.RequestGetUnitTopicList:                 need(onCluster(auth.Get)),
	remoting.RequestGetHasUnitSubTopicList:           need(onCluster(auth.Get)),
	remoting.RequestGetHasUnitSubUnunitTopicList:     need(onCluster(auth.Get)),
	remoting.RequestGetKVConfig:                      need(onCluster(auth.Get)),
	remoting.RequestGetKVListByNamespace:             need(onCluster(auth.Get)),
	remoting.RequestGetNameServerConfig:              need(onCluster(auth.Get)),
	remoting.RequestPutKVConfig:                      need(onCluster(auth.Update)).isChange().isShared(),
	remoting.RequestDeleteKVConfig:                   need(onCluster(auth.Update)).isChange().isShared(),
	remoting.RequestWipeWritePermOfBroker:            need(onCluster(auth.Update)).isChange(),
	remoting.RequestAddWritePermOfBroker:             need(onCluster(auth.Update)).isChange(),
	remoting.RequestUpdateNameServerConfig:           need(onCluster(auth.Update)).isChange(),
	remoting.RequestDeleteTopicInNameServer:          need(deletesTopic).isChange(),

	// mqadmin's requests about lite topics, which are only refused
	remoting.RequestGetBrokerLiteInfo:   need(anyUser),
	remoting.RequestGetParentTopicInfo:  need(anyUser),
	remoting.RequestGetLiteTopicInfo:    need(anyUser),
	remoting.RequestGetLiteClientInfo:   need(anyUser),
	remoting.RequestGetLiteGroupInfo:    need(anyUser),
	remoting.RequestTriggerLiteDispatch: need(anyUser),

	// topics and groups
	remoting.RequestUpdateAndCreateTopic:                 need(putsTopic).isChange(),
	remoting.RequestUpdateAndCreateTopicList:             need(topicsInBody).isChange(),
	remoting.RequestUpdateAndCreateStaticTopic:           need(onTopic("topic", auth.Create)),
	remoting.RequestDeleteTopicInBroker:                  need(deletesTopic).isChange(),
	remoting.RequestUpdateAndCreateSubscriptionGroup:     need(groupInBody).isChange(),
	remoting.RequestUpdateAndCreateSubscriptionGroupList: need(groupsInBody).isChange(),
	remoting.RequestDeleteSubscriptionGroup:              need(deletesGroup).isChange(),
	remoting.RequestGetAllTopicConfig:                    need(anyUser),
	remoting.RequestGetAllSubscriptionGroupConfig:        need(anyUser),
	remoting.RequestGetSystemTopicListFromBroker:         need(anyUser),
	remoting.RequestGetTopicConfig:                       need(onTopic("topic", auth.Describe)),
	remoting.RequestGetSubscriptionGroupConfig:           need(onGroup("group", auth.DescribeGroup)),
	remoting.RequestGetTopicStatsInfo:                    need(onTopic("topic", auth.Describe)),
	remoting.RequestQueryTopicConsumeByWho:               need(onTopic("topic", auth.Describe)),
	remoting.RequestGetConsumeStats:                      need(progress("consumerGroup")),
	remoting.RequestQueryConsumeTimeSpan:                 need(progress("group")),
	remoting.RequestQueryConsumeQueue:                    need(queueEntries),
	remoting.RequestQuerySubscriptionByConsumer:          need(progress("group")),
	remoting.RequestQueryTopicsByConsumer:                need(onGroup("group", auth.DescribeGroup)),
	remoting.RequestGetConsumerConnectionList:            need(onGroup("consumerGroup", auth.DescribeGroup)),
	remoting.RequestGetConsumerRunningInfo:               need(onGroup("consumerGroup", auth.Get)),
	remoting.RequestInvokeBrokerToGetConsumerStatus:      need(onGroup("group", auth.Get), onTopic("topic", auth.Get)),
	remoting.RequestQueryCorrectionOffset: need(onGroup("compareGroup", auth.Get),
		onTopic("topic", auth.Get)),
	remoting.RequestInvokeBrokerToResetOffset: need(resets).isChange(),
	remoting.RequestCloneGroupOffset: need(onGroup("srcGroup", auth.Get), onGroup("destGroup", auth.Update),
		onTopic("topic", auth.Update)).isChange(),
	remoting.RequestConsumeMessageDirectly: need(onGroup("consumerGroup", auth.Sub),
		onTopic("topic", auth.Sub)).isChange(),
	remoting.RequestResumeCheckHalfMessage: need(onTopic("topic", auth.Update)).isChange(),

	// broker
	remoting.RequestGetBrokerRuntimeInfo:      need(onCluster(auth.Get)),
	remoting.RequestGetBrokerConfig:           need(onCluster(auth.Get)),
	remoting.RequestViewBrokerStatsData:       need(statistics),
	remoting.RequestGetBrokerConsumeStats:     need(onCluster(auth.Get)),
	remoting.RequestGetProducerConnectionList: need(onCluster(auth.Get)),
	remoting.RequestGetAllProducerInfo:        need(onCluster(auth.Get)),
	remoting.RequestUpdateBrokerConfig:        need(onCluster(auth.Update)).isChange(),
	remoting.RequestDeleteExpiredCommitLog:    need(onCluster(auth.Update)).isChange(),
	remoting.RequestTriggerDeleteFiles:        need(onCluster(auth.Update)).isChange(),
	remoting.RequestCleanExpiredConsumeQueue:  need(onCluster(auth.Update)).isChange(),
	remoting.RequestCleanUnusedTopic:          need(onCluster(auth.Update)).isChange(),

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

	// RaftMQ's own requests that are no operations of package api
	remoting.RequestHistorySample:   need(onlyNodes),
	remoting.RequestLogRange:        need(administrator).onlyFresh(),
	remoting.RequestLogSum:          need(administrator).onlyFresh(),
	remoting.RequestForwardReply:    need(onlyNodes),
	remoting.RequestForwardToClient: need(onlyNodes),
	remoting.RequestStandbyHosts:    need(onlyNodes),
	remoting.RequestServedOffsets:   need(onlyNodes),
	remoting.RequestQuotaReport:     {ask: onlyNodes, always: true},
	remoting.RequestListing:         {ask: onlyNodes, always: true}, // a listing has the users
	remoting.RequestJoinCluster:     {ask: onlyNodes, always: true},
	remoting.RequestForwardedCall:   need(onlyNodes),
	remoting.RequestGatewayWatch:    {ask: anyUser, unsigned: true},
	remoting.RequestGatewayHello:    {ask: anyUser, unsigned: true},
})
