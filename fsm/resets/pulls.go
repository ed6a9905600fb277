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
}

// Pull is a pull of a queue with a pending reset.
type Pull struct {
	Position
	Queue  metadata.GroupQueue
	Offset int64
	// Conn identifies the consumer's connection.
	Conn <-chan struct{}
	// AtLeader says that this node leads.
	AtLeader bool
	// Broadcasting says that the consumer has a position of its own. Earlier says that this node has served that
	// consumer before the reset, and not since.
	Broadcasting, Earlier bool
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
)

// Judge decides about a pull. Call it again for a pull that has waited.
func (g *Gate) Judge(pull Pull, reset metadata.PendingReset) Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.openLocked(pull.Queue, reset)
	switch {
	case p == nil:
		return Serve
	case !p.reminded.IsZero() && g.now().Sub(p.reminded).Abs() < reminderTime:
		return Defer
	case pull.Broadcasting:
		p.broadcast = true
		if !pull.Earlier {
			return Serve
		}
	case reset.Consumers == metadata.Broadcasting: // This node has no heartbeat of the consumer, so it is new here.
		return Serve
	case !pull.AtLeader:
		return Defer
	case p.isFollowedBy(pull, reset):
		p.followed = true
		return Serve
	}
	p.moved, p.movedConn = true, pull.Conn
	return Move
}

// isFollowedBy reports whether a pull's consumer has nothing left from before the reset. The pull's offset alone does
// not show that: a consumer that is stuck at its last message pulls just where a dead letter moves it.
func (p *progress) isFollowedBy(pull Pull, reset metadata.PendingReset) bool {
	if pull.Chosen && (reset.Consumers == metadata.Stopped || p.moved && p.movedConn == pull.Conn) {
		return true // The application has chosen its offset after the reset.
	}
	return pull.Offset == reset.Offset && (pull.Consumed == reset.Offset || pull.Consumed <= 0 && p.moved)
}
