package broker

import (
	"strconv"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// maxPullMessages bounds one answer, whatever the client asks for.
const maxPullMessages = 1024

// pull is one PULL_MESSAGE that is being served. It is pooled; its header is a view of the request
// until it is parked, then of own.
type pull struct {
	b *Broker
	r transport.Responder
	h remoting.PullHeader
	// java: a client that says in a pull what kind of filter it has, and checks tags itself.
	java bool
	// signer is who has sent it, nil without access control.
	signer *auth.Signer

	match func(tagsCode int64) bool
	wants func(properties []byte) bool // of an SQL92 expression
	// home and slow are the group's brokerId and whichBrokerWhenConsumeSlowly.
	home, slow int64

	req  store.GetRequest
	res  store.GetResult
	end  queueEnd
	read time.Time     // when
	took time.Duration // and how long it took

	resp    remoting.Command
	ext     [4]remoting.Field
	numbers [4 * 20]byte
	release func() // method value, made once

	// While parked; guarded by pollList.mu.
	own        []byte // what h points to
	deadline   time.Time
	queue      *pollQueue
	heapIndex  int
	prev, next *pull // in queue
	connPrev   *pull // of the same connection
	connNext   *pull
}

func newPull(b *Broker) *pull {
	p := &pull{b: b}
	p.release = p.onReleased
	return p
}

// free returns p to the pool; it must not be used any more.
func (p *pull) free() {
	p.r, p.h, p.match, p.wants = transport.Responder{}, remoting.PullHeader{}, nil, nil
	p.req, p.signer = store.GetRequest{}, nil
	p.resp = remoting.Command{}
	p.queue, p.end = nil, endUnknown
	if cap(p.own) > keptScratch {
		p.own = nil
	}
	p.b.pulls.Put(p)
}

// onReleased is called when the kernel has taken the records.
func (p *pull) onReleased() {
	p.res.Release()
	p.free()
}

// handlePull serves PULL_MESSAGE and LITE_PULL_MESSAGE (RocketMQ PullMessageProcessor) on the
// connection's reader. Followers serve it too: they show what they have applied.
func (b *Broker) handlePull(r transport.Responder, cmd *remoting.Command) {
	p := b.pulls.Get().(*pull)
	p.r, p.java = r, cmd.Language == remoting.LanguageJava
	p.signer = b.cfg.Access.SignerOf(r.Conn)
	if err := p.h.Decode(cmd); err != nil {
		p.refuse(answer.Refuse(remoting.ResponseSystemError, "%v", err))
		return
	}
	if f := p.check(); f == nil {
		p.begin()
	} else if !p.awaitSubscription(f) {
		p.refuse(f)
	}
}

// begin serves a pull that has passed its checks.
func (p *pull) begin() {
	b := p.b
	if p.h.SysFlag&remoting.PullFlagCommitOffset != 0 && p.h.CommitOffset >= 0 && b.leader.Leads() {
		b.gather.add(p.h.ConsumerGroup, p.h.Topic, p.h.QueueID, p.h.CommitOffset, nil)
	}
	if p.h.SysFlag&remoting.PullFlagSuspend != 0 && p.h.SuspendTimeoutMillis > 0 {
		millis := min(p.h.SuspendTimeoutMillis, maxSuspend.Milliseconds())
		p.deadline = time.Now().Add(time.Duration(millis) * time.Millisecond)
	} else {
		p.deadline = time.Time{}
	}
	p.run(!p.deadline.IsZero())
}

// check is the order of checks of PullMessageProcessor.processRequest. It fills p.match in.
func (p *pull) check() *answer.Refusal {
	b, h := p.b, &p.h
	if b.recovering() {
		return answer.Refuse(remoting.ResponseServiceNotAvailable,
			"service not available now. This node has not heard of a leader since it started.")
	}
	group, ok := b.groupConfig(h.ConsumerGroup)
	if !ok {
		return p.unknownGroup()
	}
	if !group.ConsumeEnable {
		return answer.Refuse(remoting.ResponseNoPermission, "subscription group no permission, %s", h.ConsumerGroup)
	}
	p.home, p.slow = group.BrokerID, group.WhichBrokerWhenConsumeSlowly
	topic, ok := b.cfg.Tables.TopicBytes(h.Topic)
	if !ok {
		return p.unknown(remoting.ResponseTopicNotExist, "topic[%s] not exist, apply first please! %s", h.Topic,
			answer.FAQHint)
	}
	if topic.Perm&metadata.PermRead == 0 {
		return answer.Refuse(remoting.ResponseNoPermission, "the topic[%s] pulling message is forbidden", h.Topic)
	}
	if h.QueueID < 0 || h.QueueID >= topic.ReadQueueNums {
		return p.unknown(remoting.ResponseSystemError,
			"queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d] consumer:[/%s]",
			h.QueueID, h.Topic, topic.ReadQueueNums, p.r.Conn.RemoteAddr())
	}
	if h.SysFlag&remoting.PullFlagSubscription != 0 {
		return p.checkCarried()
	}
	return p.checkHeartbeat(group.ConsumeBroadcastEnable)
}

// unknownGroup rejects a group that does not exist, and adds the reason if its name prevents its
// creation.
func (p *pull) unknownGroup() *answer.Refusal {
	reason := ""
	if f := checkGroupName(string(p.h.ConsumerGroup)); f != nil {
		reason = f.Remark
	}
	return p.unknown(remoting.ResponseSubscriptionGroupNotExist, "subscription group [%s] does not exist, %s%s",
		p.h.ConsumerGroup, reason, answer.FAQHint)
}

// checkCarried takes the expression that the request carries.
func (p *pull) checkCarried() *answer.Refusal {
	var err error
	p.match, p.wants = nil, nil
	switch {
	case isSQL(p.h.ExpressionType):
		p.wants, err = p.b.filters.sql(p.h.Subscription)
	case isTag(p.h.ExpressionType):
		p.match, err = p.b.filters.tag(p.h.Subscription)
	default:
		return noFilter(p.h.ExpressionType)
	}
	if err != nil {
		return answer.Refuse(remoting.ResponseSubscriptionParseFailed, "parse the consumer's subscription failed")
	}
	return nil
}

// checkHeartbeat uses the subscription from the group's heartbeats.
func (p *pull) checkHeartbeat(broadcastEnabled bool) *answer.Refusal {
	sub, online, broadcasting := p.b.cfg.Groups.Lookup(p.h.ConsumerGroup, p.h.Topic)
	switch {
	case !online:
		return answer.Refuse(remoting.ResponseSubscriptionNotExist, "the consumer's group info not exist%s",
			answer.FAQHint)
	case broadcasting && !broadcastEnabled:
		return answer.Refuse(remoting.ResponseNoPermission, "the consumer group[%s] can not consume by broadcast way",
			p.h.ConsumerGroup)
	case sub == nil:
		return answer.Refuse(remoting.ResponseSubscriptionNotExist, "the consumer's subscription not exist%s",
			answer.FAQHint)
	case sub.Version < p.h.SubVersion && p.java && isTag(sub.ExpressionType) && len(p.h.ExpressionType) > 0 &&
		isTag(p.h.ExpressionType):
		// The client's subscription differs from the one in its heartbeats or, usually, is the same
		// with a new version: every rebalance creates one, and a Java 5.x client that is just
		// sending a heartbeat then sends the new version only 30 s later. Answering 25, as RocketMQ
		// does, would stop it for that time. Clients check tags too, so unfiltered messages are
		// always correct. (Go clients send TAG in pulls whatever they subscribed to.)
		p.match, p.wants = nil, nil
		return nil
	case sub.Version < p.h.SubVersion:
		return answer.Refuse(remoting.ResponseSubscriptionNotLatest, "the consumer's subscription not latest")
	case sub.Unreadable:
		return answer.Refuse(remoting.ResponseFilterDataNotExist,
			"The broker's consumer filter data is not exist!Your expression may be wrong!")
	case !isTag(sub.ExpressionType) && !isSQL(sub.ExpressionType):
		return noFilter(sub.ExpressionType)
	}
	p.match, p.wants = sub.Match, sub.MatchProperties
	return nil
}

// unknown rejects a pull whose topic or group is not in the tables. A node that is not the leader
// may not have the entry yet (Never-Guess): the client retries.
func (p *pull) unknown(code int32, format string, args ...any) *answer.Refusal {
	if p.b.leader.Authoritative() {
		return answer.Refuse(code, format, args...)
	}
	f := answer.Refuse(code, format, args...)
	f.Remark = "service not available now. This node may be behind: " + f.Remark
	f.Code = remoting.ResponseServiceNotAvailable
	return f
}

func (p *pull) refuse(f *answer.Refusal) {
	r := p.r
	p.free()
	answer.EmptyExt(r, f.Code, f.Remark)
}

// get reads the queue at the pull's offset.
func (p *pull) get() {
	p.req = store.GetRequest{
		Topic:           p.h.Topic,
		QueueID:         p.h.QueueID,
		Offset:          p.h.QueueOffset,
		MaxMsgs:         int(min(max(p.h.MaxMsgNums, 1), maxPullMessages)),
		MinFloor:        p.b.cfg.Tables.QueueFloor(p.h.Topic, p.h.QueueID),
		Match:           p.match,
		MatchProperties: p.wants,
		SkipEmpty:       p.java && p.r.Version < remoting.VersionMinEmptyBody,
	}
	began := time.Now()
	p.b.cfg.Store.Get(&p.req, &p.res)
	p.read = time.Now()
	p.took = p.read.Sub(began)
	p.b.counting.SlowGet.Observe(p.took.Milliseconds())
}

// run reads and answers, or parks the pull when there is nothing to answer yet.
func (p *pull) run(mayPark bool) {
	if !p.b.cfg.Store.Flags().Readable() {
		p.refuse(answer.Refuse(remoting.ResponseSystemError, "store getMessage return null"))
		return
	}
	p.get()
	if f := p.withhold(); f != nil {
		p.refuse(f)
		return
	}
	code, next := verdict(&p.res, p.h.QueueOffset, p.res.Status != store.Found && p.b.leader.Authoritative())
	if mayPark && p.wants != nil && p.res.Status == store.NoMatchedMessage && next >= p.res.MaxOffset {
		// Every message wakes a pull with an SQL92 expression. A message that does not match is
		// skipped here, not by the client.
		p.h.QueueOffset, p.req.Offset = next, next
		code = remoting.ResponsePullNotFound
	}
	if mayPark && (code == remoting.ResponsePullNotFound || code == codeBehind) {
		p.res.Release()
		if code == codeBehind {
			p.deadline = earlier(p.deadline, time.Now().Add(behindWait))
		}
		p.b.polls.park(p)
		return
	}
	if code == remoting.ResponsePullNotFound && p.confirmEnd() {
		return
	}
	// Messages that are acknowledged and not yet dispatched can be read in a moment: 19 would mean
	// that the consumer has read everything (F94).
	if code == codeBehind ||
		code == remoting.ResponsePullNotFound && (next < p.res.MaxOffset || p.end == endBeyond) {
		code = remoting.ResponsePullRetryImmediately
	}
	suggest := int64(0)
	if code == remoting.ResponseSuccess || p.res.Status == store.NoMatchedMessage {
		suggest = p.suggest() // the other codes concern the queue's ends, which the leader knows best
	}
	p.answer(code, next, suggest)
}

// behindWait is how long a pull for an offset that this node does not have is parked at most: the
// answer sends the client to broker id 0.
const behindWait = time.Second

// codeBehind stands for an offset that this node does not have but the leader may.
const codeBehind int32 = -1

// verdict turns a store status into code and nextBeginOffset. Only an authoritative node answers
// that an offset is wrong; any other may be behind, so it never moves a consumer (Never-Guess).
func verdict(res *store.GetResult, offset int64, authoritative bool) (code int32, next int64) {
	next = res.NextBeginOffset
	switch res.Status {
	case store.Found:
		return remoting.ResponseSuccess, next
	case store.NoMatchedMessage, store.MessageWasRemoving:
		return remoting.ResponsePullRetryImmediately, next
	case store.OffsetFoundNull, store.OffsetOverflowOne:
		return remoting.ResponsePullNotFound, next
	case store.NoMatchedLogicQueue, store.NoMessageInQueue:
		if offset == 0 {
			return remoting.ResponsePullNotFound, 0
		}
	}
	if !authoritative {
		return codeBehind, offset
	}
	return remoting.ResponsePullOffsetMoved, next
}

// statusNames are the remarks of pull answers (RocketMQ GetMessageStatus).
var statusNames = [...]string{
	store.Found:               "FOUND",
	store.NoMatchedMessage:    "NO_MATCHED_MESSAGE",
	store.MessageWasRemoving:  "MESSAGE_WAS_REMOVING",
	store.OffsetFoundNull:     "OFFSET_FOUND_NULL",
	store.OffsetOverflowBadly: "OFFSET_OVERFLOW_BADLY",
	store.OffsetOverflowOne:   "OFFSET_OVERFLOW_ONE",
	store.OffsetTooSmall:      "OFFSET_TOO_SMALL",
	// RocketMQ's lookup makes the queue, so it never says NO_MATCHED_LOGIC_QUEUE
	store.NoMatchedLogicQueue: "NO_MESSAGE_IN_QUEUE",
	store.NoMessageInQueue:    "NO_MESSAGE_IN_QUEUE",
}

// answer sends the messages in p.res. p belongs to the connection afterwards.
func (p *pull) answer(code int32, next, suggest int64) {
	c := &p.b.counters
	if code == remoting.ResponseSuccess {
		c.pullFound.Add(1)
		c.pulledMessages.Add(uint64(p.res.Count))
		c.pulledBytes.Add(uint64(p.res.Bytes))
		count := p.b.counting.Pull(p.h.Topic, p.h.ConsumerGroup, p.h.QueueID)
		p.b.counting.Got(count, int64(p.res.Count), int64(p.res.Bytes), p.took,
			p.res.BehindBytes, p.read.UnixMilli()-p.res.LastStored)
		if p.res.ColdCount > 0 {
			p.b.counting.Cold(count, int64(p.res.ColdCount), int64(p.res.ColdBytes))
		}
	} else {
		c.pullMiss.Add(1)
	}
	p.head(code, statusNames[p.res.Status], suggest, next, p.res.MinOffset, p.res.MaxOffset)
	if len(p.res.Buffers) > 0 {
		p.r.ReplyViews(&p.resp, p.res.Buffers, p.release)
		return
	}
	p.r.Reply(&p.resp)
	p.onReleased()
}

// answerRetry makes the client pull again at once at the same offset, at broker id suggest. For a
// pull that was parked: p.res holds nothing.
func (p *pull) answerRetry(suggest int64) {
	minOffset, maxOffset := p.b.bounds(p.queue.topic, p.queue.id)
	p.head(remoting.ResponsePullRetryImmediately, "", suggest, p.h.QueueOffset, minOffset, maxOffset)
	p.r.Reply(&p.resp)
	p.free()
}

// head fills the response in without allocating.
func (p *pull) head(code int32, remark string, suggest, next, minOffset, maxOffset int64) {
	text := p.numbers[:0]
	field := func(i int, key string, n int64) {
		start := len(text)
		text = strconv.AppendInt(text, n, 10)
		p.ext[i] = remoting.Field{Key: key, Value: text[start:len(text):len(text)]}
	}
	field(0, "suggestWhichBrokerId", suggest)
	field(1, "nextBeginOffset", next)
	field(2, "maxOffset", maxOffset)
	field(3, "minOffset", minOffset)
	p.resp = remoting.Command{Code: code, Remark: remark, Ext: p.ext[:]}
}

// bounds are a queue's first and next offset, as consumers see them.
func (b *Broker) bounds(topic string, queueID int32) (minOffset, maxOffset int64) {
	s := b.span(topic, queueID)
	return s.First, s.End
}

func (b *Broker) span(topic string, queueID int32) messaging.Span {
	return messaging.SpanOf(b.cfg.Store, b.cfg.Tables, topic, queueID)
}
