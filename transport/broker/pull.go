package broker

import (
	"context"
	"slices"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/rollback"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/failover"
	"raftmq/transport/remoting"
)

// maxSuspend bounds the time for which a pull may ask to be parked. Clients give up after 30 s.
const maxSuspend = 60 * time.Second

var errLiteTopic = answer.Refuse(remoting.ResponseInvalidParameter, "only gRPC consumers can read lite topics")

// pull is one PULL_MESSAGE or LITE_PULL_MESSAGE. It is pooled, and its functions are made once, so that a pull
// allocates nothing.
type pull struct {
	messaging.Read
	b        *Broker
	r        transport.Responder
	h        remoting.PullHeader // without its slices once handlePull has read them
	signer   *auth.Signer        // nil without access control
	java     bool
	language uint8
	// repeated is true if a gateway has sent the pull to a former leader. The offset that it commits is outdated then,
	// and its client does not wait for the whole time again.
	repeated bool
	// told is the subscription that a consumer without a heartbeat on this connection has named when it was asked.
	told *clients.Subscription
	// checksTags is true for a client that says in its pull that it has a tag filter, and checks tags itself.
	checksTags      bool
	expressionBytes int
	suggestsMaster  bool // the response names the broker id 0, whichever node leads

	resp    remoting.Command
	ext     [4]remoting.Field
	numbers [4 * 20]byte
	mayCopy messaging.Permission
	owns    func(properties []byte) bool
	release func()
}

func (b *Broker) newPull() *pull {
	p := &pull{b: b}
	p.Done, p.Recheck, p.release = p.answer, p.resume, p.free
	p.BesideMembers = p.besideMembers
	p.Member = p.member
	p.Park = func() error { return b.cfg.Access.Park(p.signer, p.expressionBytes) }
	p.Unpark = func() { b.cfg.Access.Unpark(p.signer, p.expressionBytes) }
	p.mayCopy = func(v record.View) error { return b.cfg.Access.MayPull(p.signer, auth.PlaceOf(v)) }
	p.owns = func(props []byte) bool {
		m := auth.Message{Topic: p.Topic, Owner: record.RetryOwner(p.Topic, props)}
		return b.cfg.Access.Reaches(p.signer, auth.Sub, m)
	}
	return p
}

// free releases the records and returns p to the pool.
func (p *pull) free() {
	p.Reset()
	p.r, p.h, p.signer, p.resp = transport.Responder{}, remoting.PullHeader{}, nil, remoting.Command{}
	p.b.pulls.Put(p)
}

// handlePull serves a pull on the connection's reader, on any node.
func (b *Broker) handlePull(r transport.Responder, cmd *remoting.Command) {
	p := b.pulls.Get().(*pull)
	p.r, p.java, p.signer = r, cmd.Language == remoting.LanguageJava, auth.SignerOf(r.Conn)
	p.repeated, p.told = r.Conn.Repeats(cmd), nil
	p.language = cmd.Language
	p.suggestsMaster = false
	h := &p.h
	if err := h.Decode(cmd); err != nil {
		p.answer(err)
		return
	}
	if h.Lite {
		p.answer(errLiteTopic)
		return
	}
	b.cfg.Clients.NoteRequest(h.ConsumerGroup, r.Conn.ID())
	p.checksTags = p.java && len(h.ExpressionType) > 0 && messaging.IsTag(h.ExpressionType)
	p.Query = messaging.Query{
		Group:     h.ConsumerGroup,
		Topic:     h.Topic,
		QueueID:   h.QueueID,
		Offset:    h.QueueOffset,
		Max:       int(h.MaxMsgNums),
		SkipEmpty: p.java && r.Version < remoting.VersionMinEmptyBody,
		Gone:      r.Conn.Done(),
		Position:  p.position(),
	}
	if p.signer != nil && auth.HoldsCopies(h.Topic) {
		p.May, p.Owns = p.mayCopy, p.owns
	}
	err := p.check()
	if err == nil && h.SysFlag&remoting.PullFlagSubscription != 0 {
		p.Filter, err = b.svc.Compile(h.ExpressionType, h.Subscription)
	}
	// A pull that waits must not keep the connection's read buffer alive.
	p.expressionBytes = len(h.Subscription)
	h.ConsumerGroup, h.Topic, h.Subscription, h.ExpressionType, h.BrokerName = nil, nil, nil, nil, nil
	if err == nil {
		p.begin()
	} else if !p.awaitSubscription(cmd, err) {
		p.answer(err)
	}
}

// begin serves a pull that has passed its checks.
func (p *pull) begin() {
	b, h := p.b, &p.h
	commit := int64(-1)
	if h.SysFlag&remoting.PullFlagCommitOffset != 0 {
		commit = h.CommitOffset
	}
	consumer := p.consumer()
	resume, stale := b.svc.Rollback.Pull(consumer, p.Offset, commit)
	if stale && resume == rollback.Undecided {
		p.awaitVerdict()
		return
	} else if stale {
		p.moveBack(resume, commit >= 0)
		return
	}
	if commit >= 0 && b.leader.Leads() && !p.repeated && !b.svc.Rollback.MayMissReset(consumer) {
		b.svc.Offsets.Commit(p.Group, p.Topic, p.QueueID, commit, nil)
	}
	if h.SysFlag&remoting.PullFlagSuspend != 0 && h.SuspendTimeoutMillis > 0 && !p.repeated {
		millis := min(h.SuspendTimeoutMillis, maxSuspend.Milliseconds())
		p.Deadline = time.Now().Add(time.Duration(millis) * time.Millisecond)
	}
	b.svc.Read(&p.Read)
}

// check has the order of RocketMQ's PullMessageProcessor. A pull that carries no expression gets the filter from its
// consumer's heartbeats.
func (p *pull) check() error {
	if err := p.b.svc.CheckRead(&p.Read); err != nil {
		return err
	}
	sub, online, broadcasting := p.b.cfg.Clients.LookupFor(p.r.Conn.ID(), p.Group, p.Topic)
	p.Position.MayBroadcast = !online && p.told != nil && p.h.CommitOffset <= 0
	if p.told != nil && (sub == nil || sub.Version < p.told.Version) {
		sub, online = p.told, true
	}
	p.Position.Unannounced = !online
	if broadcasting {
		p.Broadcaster = p.r.Conn.ID()
	}
	switch {
	case p.h.SysFlag&remoting.PullFlagSubscription != 0:
		return nil
	case !online:
		return answer.Refuse(remoting.ResponseSubscriptionNotExist,
			"the consumer's group info not exist"+answer.FAQHint)
	case broadcasting && !p.GroupConfig.ConsumeBroadcastEnable:
		return answer.Refuse(remoting.ResponseNoPermission, "the consumer group[%s] can not consume by broadcast way",
			p.Group)
	case sub == nil && p.checksTags && p.othersSubscribe():
		p.Filter = messaging.Filter{}
	case sub == nil:
		return answer.Refuse(remoting.ResponseSubscriptionNotExist,
			"the consumer's subscription not exist"+answer.FAQHint)
	case sub.Version < p.h.SubVersion && p.checksTags && messaging.IsTag(sub.ExpressionType):
		// Every rebalance gives the subscription a new version, which a Java 5.x client may announce only 30 s later.
		// RocketMQ's answer 25 would stop the client for that time. Unfiltered messages are always correct for it.
		p.Filter = messaging.Filter{}
	case sub.Version < p.h.SubVersion:
		return answer.Refuse(remoting.ResponseSubscriptionNotLatest, "the consumer's subscription not latest")
	case sub.Unreadable:
		return answer.Refuse(remoting.ResponseFilterDataNotExist,
			"The broker's consumer filter data is not exist!Your expression may be wrong!")
	case !messaging.IsTag(sub.ExpressionType) && !messaging.IsSQL(sub.ExpressionType):
		return &messaging.Error{Reason: messaging.ErrFilterType, Name: sub.ExpressionType}
	default:
		p.Filter = messaging.Filter{Tags: sub.Match, Properties: sub.MatchProperties}
	}
	return nil
}

// checkAgain is check for a pull that has waited. Its user may have lost the permission meanwhile.
func (p *pull) checkAgain() error {
	if err := p.b.cfg.Access.StillPulls(p.signer, p.Group, p.Topic); err != nil {
		return &messaging.Error{Reason: messaging.ErrForbidden, Cause: err}
	}
	return p.check()
}

// resume prepares a parked pull for its next read.
func (p *pull) resume() error {
	p.b.svc.Rollback.PullHasWaited(p.consumer(), p.Offset)
	return p.checkAgain()
}

// pullCodes are the response codes of the outcomes that are answered.
var pullCodes = [...]int32{
	messaging.Found:       remoting.ResponseSuccess,
	messaging.ReadAgain:   remoting.ResponsePullRetryImmediately,
	messaging.NothingNew:  remoting.ResponsePullNotFound,
	messaging.OffsetMoved: remoting.ResponsePullOffsetMoved,
	messaging.Released:    remoting.ResponsePullRetryImmediately,
}

// statusNames are the remarks of the answers (RocketMQ's GetMessageStatus).
var statusNames = [...]string{
	store.Found:               "FOUND",
	store.NoMatchedMessage:    "NO_MATCHED_MESSAGE",
	store.MessageWasRemoving:  "MESSAGE_WAS_REMOVING",
	store.OffsetFoundNull:     "OFFSET_FOUND_NULL",
	store.OffsetOverflowBadly: "OFFSET_OVERFLOW_BADLY",
	store.OffsetOverflowOne:   "OFFSET_OVERFLOW_ONE",
	store.OffsetTooSmall:      "OFFSET_TOO_SMALL",
	store.NoMatchedLogicQueue: "NO_MESSAGE_IN_QUEUE", // RocketMQ's lookup creates the queue
	store.NoMessageInQueue:    "NO_MESSAGE_IN_QUEUE",
	store.Fetching:            "OFFSET_FOUND_NULL",
}

// answer ends the pull, unless the leader has to be asked first. The records go to the socket as views.
func (p *pull) answer(err error) {
	switch res := &p.Result; {
	case err != nil:
		answer.ResultWithExt(p.r, err)
		p.free()
	case p.Outcome == messaging.Dropped:
		p.free()
	case p.Outcome == messaging.Deferred:
		p.deferToLeader(deferPause)
	case p.Outcome == messaging.Unconfirmed:
		if !p.b.leader.Go(p.askForEnd) {
			p.b.svc.ContinueRead(&p.Read, 0, false)
		}
	case len(res.Buffers) > 0:
		p.r.ReplyViews(p.head(), res.Buffers, p.release)
	default:
		p.r.Reply(p.head())
		p.free()
	}
}

// head fills in the answer without allocating.
func (p *pull) head() *remoting.Command {
	text := p.numbers[:0]
	field := func(i int, key string, n int64) {
		start := len(text)
		text = strconv.AppendInt(text, n, 10)
		p.ext[i] = remoting.Field{Key: key, Value: text[start:len(text):len(text)]}
	}
	field(0, "suggestWhichBrokerId", p.suggestedBroker())
	field(1, "nextBeginOffset", p.Next)
	field(2, "maxOffset", p.Result.MaxOffset)
	field(3, "minOffset", p.Result.MinOffset)
	p.resp = remoting.Command{Ext: p.ext[:]}
	switch p.Outcome {
	case messaging.OffsetReset:
		p.resp.Code, p.resp.Remark = p.resetCode(), "OFFSET_RESET"
	case messaging.Released:
		p.resp.Code = pullCodes[p.Outcome]
	default:
		p.resp.Code, p.resp.Remark = pullCodes[p.Outcome], statusNames[p.Result.Status]
	}
	return &p.resp
}

// suggestedBroker is the broker id at which the client should pull next. After a released pull it is the new leader's.
//
// A consumer that reads messages which have left the leader's memory displaces newer ones, which other consumers and
// followers need. So SlaveReadEnable sends it to the replica that its group names, or else to one by its queue's
// number. When it has caught up, it is sent back. Answers about the ends of a queue send it to the leader.
func (p *pull) suggestedBroker() int64 {
	b, status := p.b, p.Result.Status
	if p.suggestsMaster || b.Failover.WayIn(p.r.Conn) == failover.Gateway { // A gateway's routes name no replica.
		return 0
	}
	if p.Outcome == messaging.Released {
		if s := b.leader.State(); s.Role != raftnode.Leader && s.LeaderID != "" {
			return b.cfg.Peers.BrokerID(s.LeaderID)
		}
		return 0
	}
	if !b.cfg.SlaveReadEnable || p.ResetIsPending() || status != store.Found && status != store.NoMatchedMessage {
		return 0
	}
	if b.svc.Rollback.Doubts(p.consumer(), p.Next) { // Another node would move the consumer back.
		return 0
	}
	replicas, wanted := b.cfg.Peers.ReplicaIDs(), p.GroupConfig.BrokerID
	if p.Result.Lagging {
		wanted = p.GroupConfig.WhichBrokerWhenConsumeSlowly
	}
	switch {
	case slices.Contains(replicas, wanted):
		return wanted
	case p.Result.Lagging && len(replicas) > 0:
		return replicas[int(p.QueueID)%len(replicas)]
	}
	return 0
}

// askForEnd asks the leader where the pull's queue ends, and continues the pull.
func (p *pull) askForEnd() {
	b, topic := p.b, string(p.Topic)
	ctx, cancel := context.WithTimeout(b.ctx, messaging.BehindWait)
	defer cancel()
	ask := &remoting.Command{Code: remoting.RequestGetMaxOffset}
	ask.Set("topic", topic)
	ask.Set("queueId", strconv.Itoa(int(p.QueueID)))
	var end remoting.OffsetResponse
	resp, err := b.leader.Do(ctx, messaging.BehindWait, ask, func(ctx context.Context) bool {
		end.Offset = b.svc.Span(topic, p.QueueID).End
		return b.leader.Confirm(ctx) == nil
	})
	reached := err == nil && (resp == nil || resp.Code == remoting.ResponseSuccess && end.Decode(resp) == nil)
	b.svc.ContinueRead(&p.Read, end.Offset, reached)
}
