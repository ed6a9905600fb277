package broker

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// sendBackPause is between two attempts to store a message that was sent back.
const sendBackPause = 50 * time.Millisecond

// sendBackProposal is one message that is being sent back: a copy that waits in the schedule topic
// for its group's retry topic, or goes to the group's dead letter topic. It is one command, so that
// the copy is stored exactly once or not at all.
type sendBackProposal struct {
	b        *Broker
	r        transport.Responder
	cmd      *remoting.Command // owned, for another attempt
	deadline time.Time
	record   []byte
	from, of string // topic and group, for the statistics
}

// sendBack serves CONSUMER_SEND_MSG_BACK on the leader (RocketMQ
// SendMessageProcessor.asyncConsumerSendMsgBack). Go clients before 2.1.3 treat any error code as
// success and lose the message, so an error is answered only when it is final: otherwise the
// request is retried, here or at the next leader, and if that keeps failing, its connection is
// closed.
func (b *Broker) sendBack(r transport.Responder, cmd *remoting.Command) {
	b.sendBackUntil(time.Now().Add(leader.Patience))(r, cmd)
}

func (b *Broker) sendBackUntil(deadline time.Time) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		p := &sendBackProposal{b: b, r: r, cmd: cmd.Clone(), deadline: deadline}
		f := p.prepare()
		switch {
		case f != nil && f.Cause != nil:
			p.again(f.Cause)
		case f != nil:
			answer.EmptyExt(r, f.Code, f.Remark)
		case p.record == nil:
			answer.Success(r)
		default:
			if err := b.propose(p); err != nil {
				p.again(err)
			}
		}
	}
}

// prepare builds the copy. Without one there is nothing to do.
func (p *sendBackProposal) prepare() *answer.Refusal {
	var h remoting.SendBackHeader
	if err := h.Decode(p.cmd); err != nil {
		return answer.Refuse(remoting.ResponseSystemError, "%v", err)
	}
	b := p.b
	g, ok := b.groupConfig([]byte(h.Group))
	if !ok {
		return answer.Refuse(remoting.ResponseSubscriptionGroupNotExist, "subscription group not exist, %s %s", h.Group,
			answer.FAQHint)
	}
	if g.RetryQueueNums <= 0 {
		return nil
	}
	retry := rwTopic(record.RetryPrefix+h.Group, g.RetryQueueNums)
	if h.UnitMode {
		retry.TopicSysFlag = remoting.TopicFlagUnitSub
	}
	retry, f := b.groupTopic(retry)
	if f != nil {
		return f
	}
	rec, release, err := b.cfg.Store.RecordAt(h.Offset)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return answer.Refuse(remoting.ResponseSystemError, "look message by offset failed, %d", h.Offset)
	case err != nil:
		return refusalOf(err, 0)
	}
	defer release()
	var m record.Message
	if _, err := record.Decode(rec, &m); err != nil {
		b.logger.Error("message to be sent back is damaged on this node", "phy-offset", h.Offset, "error", err)
		return refusalOf(err, 0)
	}
	if err := b.mayUse(p.cmd, auth.Sub, rec); err != nil {
		return answer.Refuse(remoting.ResponseNoPermission, "%v", err)
	}
	limit := g.RetryMaxTimes
	if p.r.Version >= remoting.VersionMinMaxReconsumeTimes && h.HasMaxReconsumeTimes {
		limit = h.MaxReconsumeTimes
	}
	p.from, p.of = string(m.Topic), h.Group
	if first, ok := record.Property(m.Properties, record.PropertyRetryTopic); ok {
		p.from = string(first) // not the retry topic
	}
	if m.ReconsumeTimes >= limit || h.DelayLevel < 0 {
		return p.toDeadLetters(&m, h.Group)
	}
	last, level := b.maxDelayLevel(), h.DelayLevel
	if level == 0 {
		level = 3 + min(max(m.ReconsumeTimes, 0), last) // producers may have sent any number
	}
	queues := max(1, min(g.RetryQueueNums, retry.WriteQueueNums))
	return p.toRetry(&m, []byte(retry.TopicName), rand.Int32N(int32(queues)), min(level, last))
}

// groupTopic is a group's retry or dead letter topic, created on demand.
func (b *Broker) groupTopic(t command.TopicConfig) (command.TopicConfig, *answer.Refusal) {
	if f := checkTopicName(t.TopicName); f != nil {
		return t, f
	}
	t, f := b.topics.create(t)
	if f == nil && t.Perm&metadata.PermWrite == 0 {
		f = answer.Refuse(remoting.ResponseNoPermission, "the topic[%s] sending message is forbidden", t.TopicName)
	}
	return t, f
}

// toRetry makes the copy wait for its next delivery. A message that was stored by a version which left no room for
// the retry topic's name in the properties is delivered there at once.
func (p *sendBackProposal) toRetry(m *record.Message, topic []byte, queueID int32, level int32) *answer.Refusal {
	next := record.AppendRealQueue(nil, topic, queueID)
	kept := record.AppendPropertiesWithout(nil, m.Properties, notKept...)
	if len(kept)+1+len(next) > record.MaxPropertiesLen {
		m.Properties = appendOrigin(kept, m, 0, record.MaxPropertiesLen)
		m.Topic, m.QueueID = topic, queueID
		return p.encode(m, 0)
	}
	kept = appendOrigin(kept, m, level, record.MaxPropertiesLen-1-len(next))
	m.Properties = record.JoinProperties(nil, kept, next)
	m.Topic, m.QueueID = scheduleTopic, level-1
	return p.encode(m, len(topic))
}

// toDeadLetters makes the copy a dead letter. REAL_TOPIC and REAL_QID of its last retry stay in its text.
func (p *sendBackProposal) toDeadLetters(m *record.Message, group string) *answer.Refusal {
	t, f := p.b.groupTopic(rwTopic(record.DLQPrefix+group, 1))
	if f != nil {
		return f
	}
	kept := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyWait, record.PropertyDelay)
	m.Properties = appendOrigin(kept, m, 0, record.MaxPropertiesLen)
	m.Topic, m.QueueID = []byte(t.TopicName), 0
	return p.encode(m, 0)
}

// notKept are the properties that a retry sets anew.
var notKept = []string{record.PropertyWait, record.PropertyDelay, record.PropertyRealTopic, record.PropertyRealQueueID}

// appendOrigin appends to the copy's properties where m was first, and its delay level. Properties
// that would exceed limit are left out, the least important first: sends reserve space for all of
// them, but earlier versions did not.
func appendOrigin(props []byte, m *record.Message, level int32, limit int) []byte {
	add := func(name string, value []byte) {
		if _, ok := record.Property(props, name); !ok && len(props)+len(name)+len(value)+2 <= limit {
			props = record.AppendProperty(props, name, value)
		}
	}
	add(record.PropertyRetryTopic, m.Topic)
	add(record.PropertyOriginMessageID, record.AppendMessageID(nil, m.StoreHost, m.PhyOffset))
	add(record.PropertyDelay, strconv.AppendInt(nil, int64(level), 10))
	add(record.PropertyWait, []byte("false"))
	return props
}

// encode takes the bytes of the copy, since m is a view of the log. realTopic is how long its topic's name will be.
func (p *sendBackProposal) encode(m *record.Message, realTopic int) *answer.Refusal {
	m.ReconsumeTimes++
	m.StoreHost, m.PreparedTransactionOffset = p.b.cfg.StoreHost, 0
	if len(m.Properties) > record.MaxPropertiesLen || !p.b.fits(m, realTopic) {
		return answer.Refuse(remoting.ResponseSystemError, "MESSAGE_ILLEGAL")
	}
	p.record = record.Append(nil, m)
	return nil
}

// AppendCommand implements raftnode.Proposal.
func (p *sendBackProposal) AppendCommand(dst []byte, storeMillis int64) []byte {
	record.PatchStoreTimestamp(p.record, storeMillis)
	dst, start := command.BeginAppend(dst)
	return command.EndAppend(append(dst, p.record...), start, 1)
}

// Done implements raftnode.Proposal.
func (p *sendBackProposal) Done(entryResult any, i int, err error) {
	if _, err = command.ResultOf(entryResult, i, err); err != nil {
		p.b.counters.failedWrites.Add(1)
		p.again(err)
		return
	}
	p.b.counting.SentBack(p.from, p.of)
	if v := record.View(p.record); string(v.Topic()) == record.ScheduleTopic {
		c := &p.b.counting
		c.PutTopic(c.Topic(scheduleTopic, p.b.maxDelayLevel()), v.QueueID(), 1, int64(v.Size()))
	}
	answer.Success(p.r)
}

// again retries, here or at the present leader, until the deadline. If the outcome of the last
// attempt is not known the message may come back twice; it does not get lost.
func (p *sendBackProposal) again(err error) {
	b := p.b
	fail := leader.GiveUp(closeConnection)
	if leader.Forwarded(p.cmd) {
		fail = b.refuseUnavailable // the node that forwarded it retries
	}
	if time.Now().Before(p.deadline) && b.leader.Go(func() {
		select {
		case <-time.After(sendBackPause):
		case <-b.ctx.Done():
		}
		b.leader.Only(fail, b.sendBackUntil(p.deadline))(p.r, p.cmd)
	}) {
		return
	}
	b.logger.Debug("could not send a message back for retry", "client", p.r.Conn.RemoteAddr(), "error", err)
	fail(p.r)
}
