package resets

import (
	"time"

	"raftmq/fsm/metadata"
)

// broadcastTime is how long a reset stays pending for broadcasting consumers, since no single pull can end it.
const broadcastTime = time.Minute

// Position is what a pull says about its consumer, besides the offset at which it reads.
type Position struct {
	// Consumed is the offset that the consumer would commit, or 0 if the pull names none.
	Consumed int64
	// Chosen says that the application may have chosen the pull's offset, as with a seek or from a checkpoint.
	Chosen bool
	// Lite says that it is a lite pull consumer, whose application commits independently of its pulls.
	Lite bool
	// Unannounced says that this node has no heartbeat of the consumer group.
	Unannounced bool
	// MayBroadcast says that it is a push consumer, and that neither a heartbeat nor the pull shows whether it
	// broadcasts.
	MayBroadcast bool
}

// Member is what a node knows of a consumer's connection from its heartbeats.
type Member struct {
	// Joined is the time of the first heartbeat.
	Joined time.Time
	// IsPush says that it is a push consumer, whose application cannot choose offsets.
	IsPush bool
}

// Pull is a pull of a queue with a pending reset.
type Pull struct {
	Position
	Queue  metadata.GroupQueue
	Offset int64
	// AtLeader says that this node leads.
	AtLeader bool
	// Broadcaster is the connection of a consumer that has a position of its own. It is 0 for other consumers.
	Broadcaster uint64
	// Member is zero if this node has no heartbeat from the pull's connection.
	Member Member
	// Earlier says that this node has served the pull's connection before the reset, and not since.
	Earlier bool
	// Continues says that the pull begins where the last pull has ended.
	Continues bool
	// BesideMembers says that the consumer group has members that read the topic, and that the pull is not theirs.
	BesideMembers bool
}

// Verdict says what becomes of a pull.
type Verdict uint8

const (
	// Serve means that the reset does not concern the pull.
	Serve Verdict = iota
	// Move means that the consumer must drop its messages, and begin again at the reset's offset.
	Move
	// Defer means that the consumer must pull again in a moment, at the leader.
	Defer
	// ServeBriefly is Serve, but the pull may wait only for BriefWait.
	ServeBriefly
)

// BriefWait lets a pull end within the pause of a reminder. If an empty response came after that pause, the consumer
// would take the pull's offset for its consumed offset, because the cache of that pull is empty.
const BriefWait = reminderTime / 5

// Judge decides about a pull. Call it again for a pull that has waited.
func (g *Gate) Judge(pull Pull, reset metadata.PendingReset) Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.openLocked(pull.Queue, reset)
	if p == nil {
		return Serve
	}
	if p.followed {
		return ServeBriefly
	}
	consumer := p.noticeOf(pull.Broadcaster)
	g.noteRestart(p, pull)
	switch {
	case g.awaitsReminder(p, pull.Broadcaster):
		return Defer
	case pull.Broadcaster != 0:
		p.broadcast = true
		if !g.concernsBroadcaster(p, pull, reset) || !pull.Member.IsPush && pull.isChoiceAfter(reset) {
			consumer.pulled = true
			return Serve
		}
	case reset.Consumers == metadata.Broadcasting: // This node has no heartbeat of the consumer, so it is new here.
		return Serve
	case !pull.AtLeader:
		return Defer
	case pull.MayBroadcast: // A move would drop its backlog, so the pull waits for the heartbeat (Facts-Only).
		return Defer
	case pull.Chosen && !pull.Lite && pull.BesideMembers: // A tool's pull does not show that the members have moved.
		return Serve
	case pull.isChoiceAfter(reset) || pull.beginsAt(reset.Offset, consumer.pulled):
		p.followed = true
		return Serve
	}
	consumer.pulled = true
	p.noteMove()
	return Move
}

// concernsBroadcaster reports whether a broadcasting consumer has yet to follow the reset. A new connection does not
// show whether its consumer has started or only reconnected. It is therefore moved back, which skips nothing, but it is
// not moved forward (Facts-Only).
func (g *Gate) concernsBroadcaster(p *progress, pull Pull, reset metadata.PendingReset) bool {
	consumer := p.noticeOf(pull.Broadcaster)
	if pull.Earlier || consumer.postponed && consumer.isMissing() {
		return true
	}
	if consumer.pulled || reset.Consumers == metadata.Stopped || g.age(p.broadcastSince) > broadcastTime {
		return false
	}
	wasMember := !pull.Member.Joined.IsZero() && pull.Member.Joined.Before(p.since)
	return pull.Offset > reset.Offset || pull.Offset < reset.Offset && wasMember
}

// isChoiceAfter reports whether the application may have chosen the pull's offset after the reset. A reset is refused
// under a lite pull consumer, so such a consumer has started later.
func (pull Pull) isChoiceAfter(reset metadata.PendingReset) bool {
	keptRunning := reset.Consumers != metadata.Stopped && pull.Earlier && pull.Continues
	return pull.Lite || pull.Chosen && !keptRunning
}

// beginsAt reports whether a pull's consumer is at an offset, and has nothing left from before. The pull's offset alone
// does not show that: a consumer that is stuck at its last message pulls just where a dead letter moves it.
func (pull Pull) beginsAt(offset int64, wasMoved bool) bool {
	return pull.Offset == offset && (pull.Consumed == offset || pull.Consumed <= 0 && wasMoved)
}
