package broker

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// writesConfig is how the client port handles writes: a follower that knows its leader rejects them
// (14), unless it is being drained or was started with --forward-writes.
func (b *Broker) writesConfig() leader.WritesConfig {
	return leader.WritesConfig{
		Raft:     b.cfg.Raft,
		Store:    b.send,
		Refuse:   b.refuseWrite,
		Send:     b.cfg.Relay,
		Passes:   b.cfg.Relays,
		OnPassed: b.learnSender,
		Hold:     b.cfg.HoldWrites,
		MaxHeld:  b.cfg.MaxHeldWrites,
		MaxBytes: b.cfg.MaxHeldBytes,
	}
}

// refuseWrite answers a write that is not accepted: 14, naming the leader when it is known.
func (b *Broker) refuseWrite(r transport.Responder, why leader.Refusal) {
	switch why {
	case leader.Overload:
		b.replySend(r, answer.Refuse(remoting.ResponseSystemBusy, answer.RemarkRejected))
	case leader.UnknownOutcome:
		b.replySend(r, answer.Refuse(remoting.ResponseServiceNotAvailable,
			"service not available now. The connection to the leader was lost, the outcome is unknown."))
	default:
		b.counters.refusedWrites.Add(1)
		b.warnRefused("this node does not lead, or is stopping")
		b.replySend(r, b.unavailable())
	}
}

// replySend answers a refused send. RocketMQ's refusals carry region and trace switch too, and
// Java clients need the ext map.
func (b *Broker) replySend(r transport.Responder, f *answer.Refusal) {
	r.Reply(&remoting.Command{
		Code:   f.Code,
		Remark: f.Remark,
		Ext: []remoting.Field{
			{Key: "TRACE_ON", Value: []byte("true")}, {Key: "MSG_REGION", Value: b.region},
		},
	})
}

// send serves SEND_MESSAGE, SEND_MESSAGE_V2 and SEND_BATCH_MESSAGE (RocketMQ SendMessageProcessor)
// on the leader: it checks and proposes one request, and never waits. It returns false, with nothing
// answered, when this node turned out not to lead.
func (b *Broker) send(r transport.Responder, cmd *remoting.Command) bool {
	if b.cfg.Store.PageCacheBusy() || b.cfg.Store.TransientStorePoolDeficient() {
		b.replySend(r, answer.Refuse(remoting.ResponseSystemBusy, answer.RemarkRejected))
		return true
	}
	p := b.proposals.Get().(*sendProposal)
	p.r = r
	if f := p.prepare(cmd); f != nil {
		p.free()
		if errors.Is(f.Cause, raftnode.ErrNotLeader) {
			return false // a topic could not be proposed
		}
		b.replySend(r, f)
		return true
	}
	p.count = b.counting.Topic(p.msg.Topic, b.maxDelayLevel())
	err := b.propose(p)
	if err == nil {
		return true // p belongs to its completion now
	}
	p.free()
	if errors.Is(err, raftnode.ErrNotLeader) {
		return false
	}
	b.replySend(r, refusalOf(err, b.cfg.MaxMessageSize))
	return true
}

// properties of a request that decide how it is stored.
type sendProperties struct {
	delay    []byte
	level    int32 // of DELAY, also when it is above the last one
	wait     bool
	half     bool
	badDelay bool
	group    []byte // PGROUP
	replyTo  []byte // the client that waits for a reply
	unique   []byte // UNIQ_KEY
	timer    []byte // the property that asks for delivery at a time of its own
	time     []byte // its value
}

func readSendProperties(props []byte) sendProperties {
	p := sendProperties{wait: true}
	record.RangeProperties(props, func(name, value []byte) bool {
		switch string(name) {
		case record.PropertyWait:
			p.wait = isTrue(value)
		case record.PropertyTransaction:
			p.half = isTrue(value)
		case record.PropertyProducerGroup:
			p.group = value
		case propertyReplyTo:
			p.replyTo = value
		case record.PropertyDelay:
			p.delay = value
		case record.PropertyUniqKey:
			p.unique = value
		case propertyDelaySeconds, propertyDelayMillis, propertyDeliverMillis, propertyStartDeliverTime:
			p.timer, p.time = name, value
		}
		return true
	})
	if p.delay != nil {
		n, err := strconv.ParseInt(string(p.delay), 10, 32)
		p.badDelay, p.level = err != nil, int32(n)
	}
	return p
}

// prepare decodes and checks cmd and fills the message in. The order of checks is that of
// SendMessageProcessor 4.9.4 behind the leader gate.
func (p *sendProposal) prepare(cmd *remoting.Command) *answer.Refusal {
	b, h := p.b, &p.h
	queueID, f := b.sendTarget(h, p.r, cmd)
	if f != nil {
		return f
	}
	p.queueID = queueID
	if b.cfg.TraceTopicEnable {
		p.addTraceProperties()
	}
	p.msg = record.Message{
		Topic:          h.Topic,
		QueueID:        p.queueID,
		Flag:           h.Flag,
		SysFlag:        h.SysFlag,
		BornTimestamp:  h.BornTimestamp,
		BornHost:       bornHost(h, p.r),
		StoreHost:      b.cfg.StoreHost,
		ReconsumeTimes: h.ReconsumeTimes,
		Body:           cmd.Body,
	}
	if h.Batch || cmd.Code == remoting.RequestSendBatchMessage {
		return p.prepareBatch()
	}
	return p.prepareSingle(cmd)
}

// Properties by which a consumer decides whether it traces a message; a producer reads the like from the answer.
const (
	propertyRegion      = "MSG_REGION"
	propertyTraceSwitch = "TRACE_ON"
)

// addTraceProperties gives the message what 5.x brokers store with each: a consumer of 5.3.3 writes
// no trace record of one without a region. 4.9.4 stores neither, nor is it done here without
// --trace-topic-enable.
func (p *sendProposal) addTraceProperties() {
	p.traced = record.AppendPropertiesWithout(p.traced[:0], p.h.Properties, propertyRegion, propertyTraceSwitch)
	p.traced = record.AppendProperty(p.traced, propertyRegion, p.b.region)
	p.traced = record.AppendProperty(p.traced, propertyTraceSwitch, "true")
	p.h.Properties = p.traced
}

// bornHost is the address of the message's producer: the connection's other end, or the client for
// which another node forwards it.
func bornHost(h *remoting.SendHeader, r transport.Responder) netip.AddrPort {
	if h.BornHost != nil {
		if a, err := netip.ParseAddrPort(string(h.BornHost)); err == nil {
			return a
		}
	}
	return r.Conn.RemoteAddr()
}

// sendTarget decodes the header of a send or a reply and finds the queue that it is for.
func (b *Broker) sendTarget(
	h *remoting.SendHeader, r transport.Responder, cmd *remoting.Command,
) (queueID int32, f *answer.Refusal) {
	badHeader := h.Decode(cmd)
	if f := checkTopicName(h.Topic); f != nil {
		return 0, f
	}
	if badHeader != nil {
		return 0, answer.Refuse(remoting.ResponseSystemError, "%v", badHeader)
	}
	if record.SendForbidden(h.Topic) {
		return 0, answer.Refuse(remoting.ResponseNoPermission, "Sending message to topic[%s] is forbidden.", h.Topic)
	}
	topic, f := b.topicForSend(h, cmd)
	if f != nil {
		return 0, f
	}
	if h.QueueID >= max(topic.WriteQueueNums, topic.ReadQueueNums) {
		return 0, answer.Refuse(remoting.ResponseSystemError, "request queueId[%d] is illegal, %s Producer: %s",
			h.QueueID,
			describeTopic(topic), r.Conn.RemoteAddr())
	}
	if h.QueueID >= 0 {
		return h.QueueID, nil
	}
	if topic.WriteQueueNums <= 0 {
		return 0, answer.Refuse(remoting.ResponseSystemError, "topic[%s] has no write queue", h.Topic)
	}
	return rand.Int32N(topic.WriteQueueNums), nil
}

func (p *sendProposal) prepareSingle(cmd *remoting.Command) *answer.Refusal {
	b, h := p.b, &p.h
	if f := checkBody(h.Topic, p.msg.Body); f != nil {
		return f
	}
	props := readSendProperties(h.Properties)
	dead, f := p.deadLetter()
	if f != nil {
		return f
	}
	if f := checkProperties(h.Topic, len(h.Properties)); f != nil {
		return f
	}
	if f := b.checkTimer(h.Topic, &props); f != nil {
		return f
	}
	p.unique = append(p.unique[:0], props.unique...)
	if len(props.replyTo) > 0 && !hasPrefix(h.Topic, record.RetryPrefix) {
		if f := b.learnRequester(p.r, cmd, props.replyTo); f != nil {
			return f
		}
	}
	half := props.half && !(h.ReconsumeTimes > 0 && props.level > 0)
	switch {
	case props.badDelay:
		return answer.Refuse(remoting.ResponseSystemError, "property DELAY is %q, a number expected", props.delay)
	case half:
		return p.prepareHalf(cmd, &props)
	case record.TransactionType(h.SysFlag) == record.SysFlagPrepared,
		record.TransactionType(h.SysFlag) == record.SysFlagRollback:
		return answer.Refuse(remoting.ResponseMessageIllegal,
			"a prepared or rollback message (sysFlag %d) cannot be sent",
			h.SysFlag)
	case props.level > 0 && !dead:
		return p.prepareDelayed(&props)
	}
	p.props = record.AppendStoredProperties(p.props[:0], h.Properties, b.cfg.ClusterName)
	p.msg.Properties = p.props
	if len(p.props) > record.MaxPropertiesLen || len(p.msg.Body) > b.cfg.MaxMessageSize {
		return messageIllegal(b.cfg.MaxMessageSize)
	}
	p.wait = props.wait
	p.sizes = append(p.sizes[:0], int32(p.msg.Size()))
	return p.checkSize(int64(p.msg.Size()))
}

// checkBody refuses a message without a body, as Java's producers do: Java's consumers before 5.3.2
// could never get past it. One that was stored by an earlier version may still be sent back for a
// retry.
func checkBody(topic, body []byte) *answer.Refusal {
	if len(body) > 0 || hasPrefix(topic, record.RetryPrefix) {
		return nil
	}
	return answer.Refuse(remoting.ResponseMessageIllegal, "the message has no body")
}

// checkBatchEntry rejects an invalid message, and one with a delay: all messages of a batch are
// stored in one queue.
func (b *Broker) checkBatchEntry(topic []byte, e *record.BatchEntry) *answer.Refusal {
	if f := checkBody(topic, e.Body); f != nil {
		return f
	}
	props := readSendProperties(e.Properties)
	if props.level > 0 {
		return answer.Refuse(remoting.ResponseMessageIllegal, "a message of a batch has a delay level, send it alone")
	}
	return b.checkTimer(topic, &props)
}

// prepareBatch checks all entries of a batch, so that encoding them cannot fail.
func (p *sendProposal) prepareBatch() *answer.Refusal {
	b, h := p.b, &p.h
	props := readSendProperties(h.Properties)
	if f := checkBody(h.Topic, p.msg.Body); f != nil {
		return f
	}
	if len(p.msg.Body) > b.cfg.MaxMessageSize || record.TransactionType(h.SysFlag) != 0 ||
		props.level > 0 {
		return messageIllegal(b.cfg.MaxMessageSize)
	}
	if props.badDelay {
		return answer.Refuse(remoting.ResponseSystemError, "property DELAY is %q, a number expected", props.delay)
	}
	if f := b.checkTimer(h.Topic, &props); f != nil {
		return f
	}
	p.props = record.AppendRequestProperties(p.props[:0], h.Properties, b.cfg.ClusterName)
	p.batch, p.wait, p.sizes = true, props.wait, p.sizes[:0]
	p.unique = append(p.unique[:0], props.unique...)
	// The largest size of the whole batch when it is stored: each entry gets a record's header and
	// the request's properties.
	limit := int64(min(batchBlowUp*b.cfg.MaxMessageSize, raftnode.MaxCommandBytes-batchRoom))
	total := int64(0)
	for rest := p.msg.Body; len(rest) > 0; {
		e, more, err := record.NextBatchEntry(rest)
		if err != nil {
			return answer.Refuse(remoting.ResponseSystemError, "%v", err)
		}
		rest = more
		if f := b.checkBatchEntry(h.Topic, &e); f != nil {
			return f
		}
		p.merged = record.JoinProperties(p.merged[:0], e.Properties, p.props)
		if f := checkProperties(h.Topic, len(p.merged)); f != nil {
			return f
		}
		one := p.msg
		one.Body, one.Properties = e.Body, p.merged
		p.sizes = append(p.sizes, int32(one.Size()))
		if total += int64(one.Size()); total > limit {
			return answer.Refuse(remoting.ResponseMessageIllegal,
				"the batch is too large: its messages have more than %d bytes together when each is stored with its "+
					"header and the request's properties; send fewer at a time", limit)
		}
	}
	return p.checkSize(total)
}

// checkSize rejects a message that does not fit a segment: no node could ever store it.
func (p *sendProposal) checkSize(total int64) *answer.Refusal {
	limit := p.b.recordLimit()
	if limit == 0 {
		return answer.Refuse(remoting.ResponseServiceNotAvailable,
			"service not available now. The cluster settings are not known yet.")
	}
	if total+record.BlankMinSize > limit {
		return answer.Refuse(remoting.ResponseMessageIllegal,
			"the message has %d bytes when it is stored, a commit log segment %d", total, limit)
	}
	return nil
}

// deadLetter redirects a message that was consumed too often to the group's dead letter topic
// (SendMessageProcessor.handleRetryAndDLQ).
func (p *sendProposal) deadLetter() (dead bool, f *answer.Refusal) {
	h := &p.h
	if !hasPrefix(h.Topic, record.RetryPrefix) {
		return false, nil
	}
	b, name := p.b, h.Topic[len(record.RetryPrefix):]
	g, ok := b.cfg.Tables.GroupBytes(name)
	if !ok {
		if !b.mayCreateGroup(name) {
			return false, answer.Refuse(remoting.ResponseSubscriptionGroupNotExist,
				"subscription group not exist, %s %s",
				name, answer.FAQHint)
		}
		g = command.DefaultGroup(string(name))
		b.groups.ensure(g.GroupName)
	}
	limit := g.RetryMaxTimes
	if p.r.Version >= remoting.VersionMinMaxReconsumeTimes && h.HasMaxReconsumeTimes {
		limit = h.MaxReconsumeTimes
	}
	if h.ReconsumeTimes < limit {
		return false, nil
	}
	t := rwTopic(record.DLQPrefix+string(name), 1)
	if f := checkTopicName(t.TopicName); f != nil {
		return false, f
	}
	if f := b.topics.require(t); f != nil {
		return false, f
	}
	p.msg.Topic, p.msg.QueueID = []byte(t.TopicName), 0
	return true, nil
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

// isTrue follows Java's Boolean.parseBoolean.
func isTrue(value []byte) bool { return len(value) == 4 && strings.EqualFold(string(value), "true") }
