package broker

import (
	"context"
	"errors"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// changeTimeout bounds how long an administration change may take; admin clients wait 5 s and more.
const changeTimeout = 4 * time.Second

// registerAdmin registers the administration codes. The leader handles changes and answers that
// must be up to date; other nodes forward them.
func (b *Broker) registerAdmin(s *transport.Server) {
	leader := func(h transport.Handler) transport.Handler { return b.leader.Only(b.refuseUnavailable, h) }
	s.Handle(remoting.RequestUpdateAndCreateTopic, leader(b.putTopic))
	s.Handle(remoting.RequestDeleteTopicInBroker, leader(b.deleteTopic))
	s.Handle(remoting.RequestUpdateAndCreateSubscriptionGroup, leader(b.putGroup))
	s.Handle(remoting.RequestDeleteSubscriptionGroup, leader(b.deleteGroup))
	s.Handle(remoting.RequestGetTopicStatsInfo, leader(b.topicStats))
	s.Handle(remoting.RequestGetConsumeStats, leader(b.consumeStats))
	s.Handle(remoting.RequestGetAllTopicConfig, b.allTopics)
	s.Handle(remoting.RequestGetTopicConfig, b.leader.Reads(b.refuseUnavailable, b.topicConfig))
	s.Handle(remoting.RequestGetAllSubscriptionGroupConfig, b.allGroups)
	s.Handle(remoting.RequestGetConsumerConnectionList, b.consumerConnections)
	s.Handle(remoting.RequestGetProducerConnectionList, b.producerConnections)
	s.Handle(remoting.RequestGetAllProducerInfo, b.allProducers)
	s.Handle(remoting.RequestInvokeBrokerToGetConsumerStatus, b.consumerStatus)
	s.Handle(remoting.RequestGetConsumerRunningInfo, b.runningInfo)
	s.Handle(remoting.RequestConsumeMessageDirectly, b.consumeDirectly)
	s.Handle(remoting.RequestInvokeBrokerToResetOffset, leader(b.resetOffset))
	s.Handle(remoting.RequestQueryConsumeTimeSpan, leader(b.timeSpan))
	s.Handle(remoting.RequestQueryCorrectionOffset, leader(b.correctionOffsets))
	s.Handle(remoting.RequestCloneGroupOffset, leader(b.cloneOffsets))
	s.Handle(remoting.RequestGetBrokerConsumeStats, leader(b.brokerConsumeStats))
	s.Handle(remoting.RequestQueryConsumeQueue, leader(b.consumeQueue))
	s.Handle(remoting.RequestGetSystemTopicListFromBroker, b.systemTopics)
	s.Handle(remoting.RequestUpdateAndCreateTopicList, leader(b.putTopics))
	s.Handle(remoting.RequestUpdateAndCreateSubscriptionGroupList, leader(b.putGroups))
	s.Handle(remoting.RequestGetSubscriptionGroupConfig, leader(b.oneGroup))
	s.Handle(remoting.RequestQueryTopicsByConsumer, leader(b.topicsOfGroup))
	s.Handle(remoting.RequestQuerySubscriptionByConsumer, b.subscriptionOf)
	s.Handle(remoting.RequestQueryTopicConsumeByWho, b.groupsOfTopic)
	s.Handle(remoting.RequestGetBrokerRuntimeInfo, b.runtimeInfo)
	s.Handle(remoting.RequestGetBrokerConfig, b.brokerConfig)
	s.Handle(remoting.RequestUpdateBrokerConfig, leader(b.updateConfig))
	s.Handle(remoting.RequestViewBrokerStatsData, b.brokerStats)
	for _, code := range []int32{remoting.RequestDeleteExpiredCommitLog, remoting.RequestTriggerDeleteFiles} {
		s.Handle(code, leader(b.deleteExpired))
	}
	for _, code := range []int32{remoting.RequestCleanExpiredConsumeQueue, remoting.RequestCleanUnusedTopic} {
		s.Handle(code, b.nothingToClean)
	}
}

// deleteExpired serves DELETE_EXPIRED_COMMITLOG and TRIGGER_DELETE_FILES: expired messages are
// deleted now, whatever the hour (AdminBrokerProcessor.deleteExpiredCommitLog). It runs on all
// nodes, so any node may be asked.
func (b *Broker) deleteExpired(r transport.Responder, _ *remoting.Command) {
	b.cfg.DeleteExpired()
	answer.Success(r)
}

// apply changes a table and answers. A rejection because nothing would change counts as success.
func (b *Broker) apply(r transport.Responder, remark string, kind command.Kind, payload any, done ...error) {
	b.applyAnswering(r, &remoting.Command{Remark: remark}, kind, payload, done...)
}

// applyAnswering is apply with the answer to give on success.
func (b *Broker) applyAnswering(
	r transport.Responder, success *remoting.Command, kind command.Kind, payload any, done ...error,
) {
	ctx, cancel := context.WithTimeout(b.ctx, changeTimeout)
	defer cancel()
	err := b.svc.Change(ctx, kind, payload)
	for _, accepted := range done {
		if errors.Is(err, accepted) {
			err = nil
		}
	}
	switch {
	case err == nil:
		r.Reply(success)
	case isUnavailable(err):
		answer.Refused(r, refusalOf(err))
	default:
		r.ReplyError(remoting.ResponseSystemError, err.Error())
	}
}

// applyAll changes a table several times, in order, up to the first failure.
func (b *Broker) applyAll(r transport.Responder, kind command.Kind, payloads []any) {
	ctx, cancel := context.WithTimeout(b.ctx, changeTimeout)
	defer cancel()
	for i, payload := range payloads {
		if err := b.svc.Change(ctx, kind, payload); err != nil {
			f := refusalOf(err)
			if !isUnavailable(err) {
				f.Code, f.Remark = remoting.ResponseSystemError, err.Error()
			}
			answer.Refused(r, answer.Refuse(f.Code, "%d of %d were changed: %s", i, len(payloads), f.Remark))
			return
		}
	}
	answer.Success(r)
}

// isUnavailable reports whether another attempt, perhaps at another node, may succeed.
func isUnavailable(err error) bool {
	for _, e := range []error{raftnode.ErrNotLeader, raftnode.ErrLeadershipLost, raftnode.ErrClosed, raftnode.ErrBusy,
		raftnode.ErrTooLarge} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
