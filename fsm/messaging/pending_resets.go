package messaging

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/resets"
)

// announceTime is the time within which a running consumer sends a heartbeat. Stock clients do so every 30 s.
const announceTime = 35 * time.Second

// checkMovable refuses a reset under pull consumers. Their applications commit what they have taken from a cache that
// no response empties, so a commit from before the reset can arrive at any later time.
func (co *ConsumerOffsets) checkMovable(m Move) error {
	for topic := range m.Offsets {
		if err := co.CheckHasQueueOffsets(m.Group, topic); err != nil {
			return err
		}
	}
	hasNewLiteConsumer := func(o command.ConsumerOffset) bool {
		end, found := co.s.pulled.unannounced(o)
		return found && end.position.Lite && time.Since(end.at) < announceTime
	}
	if m.HasPullConsumers || slices.ContainsFunc(m.Offsets.of(m.Group).Offsets, hasNewLiteConsumer) {
		return fmt.Errorf(
			"the consumers of %s pull by themselves and cannot be notified of new offsets: stop them first", m.Group)
	}
	return nil
}

// storeReset stores offsets together with their pending resets, and ends the pulls that wait at the old offsets.
func (co *ConsumerOffsets) storeReset(ctx context.Context, c command.OffsetsCommit, m Move) error {
	isPulled := func(o command.ConsumerOffset) bool {
		_, found := co.s.pulled.unannounced(o)
		return found
	}
	consumers := metadata.Stopped
	switch {
	case m.Broadcasts:
		consumers = metadata.Broadcasting
	case m.Unchanged:
		// Every other kind can move a broadcasting consumer, whose position is unrelated to the offsets. An earlier
		// reset that will still move the members stays as it is.
		consumers = metadata.Stopped
		c.Offsets = slices.DeleteFunc(c.Offsets, co.willMoveMembers)
	case m.Online || co.hasJustRestarted() || slices.ContainsFunc(c.Offsets, co.awaitsMembers):
		consumers = metadata.Members
	case slices.ContainsFunc(c.Offsets, isPulled):
		consumers = metadata.Running
	}
	pending, done := co.s.Resets.Begin(c.Offsets, consumers)
	defer done()
	if m.Broadcasts {
		c.Offsets = nil
	}
	if err := co.awaitGathered(ctx, c.Offsets); err != nil {
		return err
	}
	changes := slices.Concat([]command.Change{c}, co.s.Rollback.NoteReset(c.Offsets), pending)
	if err := co.s.Commit(ctx, changes...); err != nil {
		return err
	}
	co.s.wakeResetReads()
	return nil
}

// awaitsMembers reports whether an earlier reset still waits for members, which may be running although no node has
// their heartbeats (Facts-Only).
func (co *ConsumerOffsets) awaitsMembers(o command.ConsumerOffset) bool {
	return co.s.Resets.AwaitsMembers([]byte(o.Group), []byte(o.Topic), o.QueueID)
}

// willMoveMembers reports whether an earlier reset waits for members, and whether no member has followed it yet.
func (co *ConsumerOffsets) willMoveMembers(o command.ConsumerOffset) bool {
	q := metadata.GroupQueue{Group: o.Group, Topic: o.Topic, QueueID: o.QueueID}
	return co.awaitsMembers(o) && !co.s.Resets.IsFollowed(q)
}

// hasJustRestarted reports whether running members may not have sent this node a heartbeat yet.
func (co *ConsumerOffsets) hasJustRestarted() bool { return time.Since(co.restarted) < announceTime }

// MoveReset stores a tool's offset as a new pending reset. The offset takes effect at once, and the old commits of
// members that reconnect are still ignored.
func (co *ConsumerOffsets) MoveReset(ctx context.Context, to command.ConsumerOffset) error {
	return co.store(ctx, Move{Group: to.Group, Offsets: Offsets{to.Topic: {to.QueueID: to.Offset}}, Online: true})
}

// awaitGathered waits for the commits that were accepted before a reset, so that none is applied after the reset.
func (co *ConsumerOffsets) awaitGathered(ctx context.Context, offsets []command.ConsumerOffset) error {
	for _, o := range offsets {
		ended := make(chan struct{})
		if !co.AfterCommits(o.Group, o.Topic, o.QueueID, func(error) { close(ended) }) {
			continue
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return co.s.typed(ctx.Err())
		}
	}
	return nil
}

// meetsReset reports whether a pending reset ends a read, and sets the read's outcome if so.
func (s *Service) meetsReset(r *Read) bool {
	reset, pending := s.tables.PendingReset(r.Group, r.Topic, r.QueueID)
	r.resetID = reset.ID
	if !pending {
		return false
	}
	q := metadata.GroupQueue{Group: string(r.Group), Topic: string(r.Topic), QueueID: r.QueueID}
	last, found := s.pulled.find(pullerKey{offsetKey{q.Group, q.Topic, q.QueueID}, r.Broadcaster})
	var member resets.Member
	if r.Member != nil {
		member = r.Member()
	}
	switch s.Resets.Judge(resets.Pull{
		Position:      r.Position,
		Queue:         q,
		Offset:        r.Offset,
		AtLeader:      s.raft.State().Ready,
		Broadcaster:   r.Broadcaster,
		Member:        member,
		Earlier:       found && last.gone == r.Gone && last.resetID != reset.ID,
		Continues:     last.offset == r.Offset,
		BesideMembers: r.BesideMembers != nil && r.BesideMembers(),
	}, reset) {
	case resets.Serve:
		return false
	case resets.ServeBriefly:
		if time.Until(r.Deadline) > resets.BriefWait {
			r.Deadline = time.Now().Add(resets.BriefWait)
		}
		return false
	case resets.Move:
		r.Outcome, r.Next = OffsetReset, reset.Offset
		s.pulled.note(&r.Query, r.Next, time.Now())
	case resets.Defer:
		r.Outcome, r.Next = Deferred, r.Offset
		r.Keep()
	}
	span := s.Span(q.Topic, q.QueueID)
	r.Result.MinOffset, r.Result.MaxOffset = span.First, span.End
	return true
}

// ResetIsPending reports whether the queue had a pending reset when it was read. Only the leader serves such a queue.
func (r *Read) ResetIsPending() bool { return r.resetID != 0 }

// wakeResetReads serves the reads again that were parked before a reset of their queue.
func (s *Service) wakeResetReads() {
	l := &s.parked
	for q, reset := range s.tables.PendingResets() {
		l.mu.Lock()
		if parked := l.topics[q.Topic][q.QueueID]; parked != nil {
			l.wakeLocked(parked, func(r *Read) bool { return r.resetID != reset.ID && string(r.Group) == q.Group })
		}
		l.mu.Unlock()
	}
}

// sweepResets runs every second on every node.
func (s *Service) sweepResets() {
	s.wakeResetReads()
	leads := s.raft.State().Ready
	s.Resets.Sweep(func(end command.Change) {
		if leads {
			_ = s.proposeChange(end.Kind(), end, func(error) {}) // The next sweep repeats a failed proposal.
		}
	})
}
