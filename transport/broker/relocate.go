package broker

import (
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/raftnode"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// The topics in which delayed and half messages wait.
var (
	scheduleTopic = []byte(record.ScheduleTopic)
	halfTopic     = []byte(record.HalfTopic)
)

// relocationRoom is what the command that stores a message again adds to the one that stored it first: its head, a
// longer topic, an op record, a count of checks.
const relocationRoom = 2 << 10

// retryRoom is how much a message's properties may grow until it is a dead letter: by the cluster's name, its first
// topic and id, the retry topic for which it waits, and what a consumer adds that sends it there itself
// (RECONSUME_TIME, MIN_OFFSET and the like).
const retryRoom = 768

// checkProperties refuses properties of n bytes in a send to topic if they leave no room for
// retries. Messages sent to a retry topic have used that space already.
func checkProperties(topic []byte, n int) *answer.Refusal {
	limit := record.MaxPropertiesLen
	if !hasPrefix(topic, record.RetryPrefix) {
		limit -= retryRoom
	}
	if n > limit {
		return answer.Refuse(remoting.ResponseMessageIllegal,
			"the message's properties have %d bytes, allowed are %d", n, limit)
	}
	return nil
}

// maxDelayLevel is the number of the cluster's delay levels.
func (b *Broker) maxDelayLevel() int32 {
	if n := b.delayLevels.Load(); n > 0 {
		return n
	}
	s, ok := b.cfg.Tables.Settings()
	n := int32(len(s.DelayLevels()))
	if ok {
		b.delayLevels.Store(n)
	}
	return n
}

// prepareDelayed makes the message wait in the schedule queue of its level (RocketMQ CommitLog.asyncPutMessage). A
// level above the last one counts as that.
func (p *sendProposal) prepareDelayed(props *sendProperties) *answer.Refusal {
	level := min(props.level, p.b.maxDelayLevel())
	p.props = appendHidden(p.props[:0], p.h.Properties, p.b.cfg.ClusterName, level, p.msg.Topic, p.msg.QueueID)
	return p.hide(scheduleTopic, level-1, props.wait)
}

// prepareHalf makes the message wait for the end of its transaction (RocketMQ
// TransactionalMessageBridge. parseHalfMessageInner). It is of no transaction type there, so that
// it has a place in the half topic's queue. The connection is registered as one that can be asked
// about the group's transactions.
func (p *sendProposal) prepareHalf(cmd *remoting.Command, props *sendProperties) *answer.Refusal {
	b := p.b
	if f := b.topics.require(rwTopic(record.HalfTopic, 1)); f != nil {
		return f
	}
	b.learnProducer(p.r, cmd, props.group)
	p.msg.SysFlag &^= record.SysFlagTransaction
	p.props = appendHidden(p.props[:0], p.h.Properties, b.cfg.ClusterName, 0, p.msg.Topic, p.msg.QueueID)
	return p.hide(halfTopic, 0, props.wait)
}

// hide sets where the message waits. p.props is its properties text there.
func (p *sendProposal) hide(topic []byte, queueID int32, wait bool) *answer.Refusal {
	real := len(p.msg.Topic)
	p.msg.Topic, p.msg.QueueID, p.msg.Properties = topic, queueID, p.props
	if len(p.props) > record.MaxPropertiesLen || len(p.msg.Body) > p.b.cfg.MaxMessageSize || !p.b.fits(&p.msg, real) {
		return messageIllegal(p.b.cfg.MaxMessageSize)
	}
	p.wait = wait
	p.sizes = append(p.sizes[:0], int32(p.msg.Size()))
	return nil
}

// fits reports whether a message that waits can be stored now and, under a topic of realTopic
// bytes, once more: in a segment and in one command. A message that could never leave that queue
// must not enter it.
func (b *Broker) fits(m *record.Message, realTopic int) bool {
	size := m.Size() + max(0, realTopic-len(m.Topic)) + len(record.PropertyCheckTimes) + len("=1000;")
	return int64(size+record.BlankMinSize) <= b.recordLimit() && size+relocationRoom <= raftnode.MaxCommandBytes
}

// appendHidden appends the properties text of a message that waits elsewhere for topic and queueID. WAIT stays in it,
// as in RocketMQ. Level 0 is none.
func appendHidden(dst, props []byte, cluster string, level int32, topic []byte, queueID int32) []byte {
	dst = record.AppendPropertiesWithout(dst, props, record.PropertyCluster, record.PropertyDelay,
		record.PropertyRealTopic, record.PropertyRealQueueID)
	dst = record.AppendProperty(dst, record.PropertyCluster, cluster)
	if level > 0 {
		dst = record.AppendProperty(dst, record.PropertyDelay, strconv.Itoa(int(level)))
	}
	return record.AppendRealQueue(dst, topic, queueID)
}
