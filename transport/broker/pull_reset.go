package broker

import (
	"math/rand/v2"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/resets"
	"raftmq/fsm/rollback"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// deferPause keeps a consumer whose pulls are deferred from repeating them at full speed.
const deferPause = 200 * time.Millisecond

// position reads the pull's header. A push consumer names its consumed offset even where it does not commit that
// offset, as at a replica.
func (p *pull) position() resets.Position {
	hasSubscription := p.h.SysFlag&remoting.PullFlagSubscription != 0
	return resets.Position{
		Consumed: p.h.CommitOffset,
		Chosen:   hasSubscription && p.h.CommitOffset <= 0,
		Lite:     p.h.SysFlag&remoting.PullFlagLitePull != 0,
	}
}

// resetCode returns the response code that moves the consumer to the offset of a reset. PULL_OFFSET_MOVED also makes
// it drop its cache and lower its own offset. But an old broadcasting consumer would then begin at the queue's end.
func (p *pull) resetCode() int32 {
	_, online, broadcasting := p.b.cfg.Clients.Lookup(p.Group, p.Topic)
	mayBroadcast := broadcasting || !online && p.h.CommitOffset <= 0
	if mayBroadcast && !remoting.StoresMovedOffset(remoting.LanguageName(p.language), p.r.Version) {
		return remoting.ResponsePullRetryImmediately
	}
	return remoting.ResponsePullOffsetMoved
}

// deferToLeader ends the pull after a pause, and names the leader. An outdated route has the leader under its own
// broker id, and a current route has it under 0. For an id that its route lacks, a Java client takes the next id, which
// may be this follower's again. The follower does not know the client's route, so it names both ids by chance.
func (p *pull) deferToLeader(pause time.Duration) {
	p.Outcome = messaging.Released
	p.suggestsMaster = rand.IntN(2) == 0
	later := func() {
		p.b.sleep(pause)
		p.answer(nil)
	}
	if !p.b.leader.Go(later) {
		p.answer(nil)
	}
}

// isTool reports whether a commit is an operator's choice. Consumers commit one-way, or on the connection of their
// heartbeats. The stock Go client does not mark its one-way requests, and only its consumers commit.
func (b *Broker) isTool(c rollback.Consumer, commit *remoting.Command) bool {
	_, isMember := b.cfg.Clients.Member(string(c.Group), c.ConnID)
	isStockGo := commit.Language == remoting.LanguageGo && commit.Version == remoting.Version4_5_2
	return c.Sender == rollback.Tool && !isMember && !isStockGo
}

// movesReset reports whether a tool's commit moves a pending reset that waits for members. While members are online, a
// tool can only move the reset back, which skips nothing.
func (b *Broker) movesReset(c rollback.Consumer, offset int64) bool {
	if !b.svc.Resets.AwaitsMembers(c.Group, c.Topic, c.QueueID) {
		return false
	}
	reset, _ := b.cfg.Tables.PendingReset(c.Group, c.Topic, c.QueueID)
	return offset < reset.Offset || !b.membersRead(c.Group, c.Topic)
}

// besideMembers implements messaging.Read.BesideMembers.
func (p *pull) besideMembers() bool {
	_, isMember := p.b.cfg.Clients.Member(string(p.Group), p.r.Conn.ID())
	return !isMember && (p.b.membersRead(p.Group, p.Topic) || p.b.svc.Resets.AwaitsMembers(p.Group, p.Topic, p.QueueID))
}

// member implements messaging.Read.Member.
func (p *pull) member() resets.Member {
	member, _ := p.b.cfg.Clients.Member(string(p.Group), p.r.Conn.ID())
	return resets.Member{Joined: member.Joined(), IsPush: member.IsPushConsumer()}
}

// membersRead reports whether online members of a consumer group subscribe to a topic.
func (b *Broker) membersRead(group, topic []byte) bool {
	subscription, _, _ := b.cfg.Clients.Lookup(group, topic)
	return subscription != nil
}

// finishReminder serves a commit of resets.Placeholder. The consumer asks for the stored offset next.
func (b *Broker) finishReminder(r transport.Responder, c rollback.Consumer) {
	q := metadata.GroupQueue{Group: string(c.Group), Topic: string(c.Topic), QueueID: c.QueueID}
	offset, mustRepeat := b.svc.Resets.ReminderHasRun(q)
	if mustRepeat {
		b.moveReset(r, c, offset)
		return
	}
	answer.EmptyExt(r, remoting.ResponseSuccess, "")
}

// moveReset stores a commit as a pending reset for the members: a tool's commit while a reset waits for them, or the
// offset to which a late reminder returns.
func (b *Broker) moveReset(r transport.Responder, c rollback.Consumer, offset int64) {
	to := command.ConsumerOffset{Group: string(c.Group), Topic: string(c.Topic), QueueID: c.QueueID, Offset: offset}
	started := b.leader.Go(func() { answer.ResultWithExt(r, b.svc.Offsets.MoveReset(r.Conn.Context(), to)) })
	if !started {
		answer.Busy(r)
	}
}
