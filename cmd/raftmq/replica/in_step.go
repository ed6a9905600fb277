package replica

import (
	"context"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport/api"
)

const (
	// outOfTouchAfter is how long a node may be without a leader, or paused, before it may have missed much. An
	// election takes less.
	outOfTouchAfter = 4 * time.Second
	// backlogTime is how long a follower that was out of touch is given to get the entries that it has missed.
	backlogTime = 3 * time.Second
	// Times between two looks: while the node is about to be in step, and otherwise.
	stepSoonEvery = 50 * time.Millisecond
	stepEvery     = time.Second
)

// stepWatch decides whether this node is in step: whether the messages that reach its queues were stored a moment
// ago. Their age then needs no wall clock (package arrivals). A wrong yes only makes delayed messages late.
type stepWatch struct {
	until atomic.Pointer[time.Time] // it is in step until then; nil: it is not

	// Only look uses these.
	touched time.Time // when it was last in touch; zero: never
	settled time.Time // from when on a follower has no backlog
	target  int64     // the log's end when it had no backlog; -1: not known yet
}

// stepState is what a node knows of itself at one moment.
type stepState struct {
	inTouch              bool // it knows a leader, and has caught up since its start
	leads, fetches       bool
	logEnd, dispatchedTo int64
}

func (w *stepWatch) inStep(now time.Time) bool {
	until := w.until.Load()
	return until != nil && now.Before(*until)
}

// look takes in the node's state and returns when to look again.
func (w *stepWatch) look(now time.Time, s stepState) time.Duration {
	switch {
	case w.touched.IsZero():
		w.target = -1
	case s.fetches || now.Sub(w.touched) > outOfTouchAfter:
		w.until.Store(nil)
		w.target, w.settled = -1, now.Add(backlogTime)
	}
	if !s.inTouch {
		return stepSoonEvery
	}
	w.touched = now
	if w.target < 0 && (s.leads || now.After(w.settled)) {
		w.target = s.logEnd
	}
	if w.target < 0 || s.dispatchedTo < w.target {
		return stepSoonEvery
	}
	until := now.Add(outOfTouchAfter)
	w.until.Store(&until)
	return stepEvery
}

// watchStep keeps r.step up to date.
func (r *Replica) watchStep(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-next.C:
		case <-ctx.Done():
			return
		}
		state := r.raft.State()
		_, end := r.store.LogRange()
		next.Reset(r.step.look(time.Now(), stepState{
			inTouch:      state.LeaderID != "" && r.peers.CaughtUp(),
			leads:        state.Ready,
			fetches:      r.catchUp.Status().State != "",
			logEnd:       end,
			dispatchedTo: r.store.DispatchedTo(),
		}))
	}
}

// catchUpWithLeader asks once how far the leader is, and waits until this node has applied as much. It returns false if
// ctx ends first.
func (r *Replica) catchUpWithLeader(ctx context.Context) bool {
	var target *api.NodeStatus
	if !await(ctx, 50*time.Millisecond, func() bool {
		s := r.raft.State()
		if target == nil && s.LeaderID != "" && s.Role != raftnode.Leader {
			if leader, err := r.calls.status(ctx, s.LeaderID, time.Second); err == nil && leader.Ready {
				target = leader
			}
		}
		// A ready leader has applied its barrier.
		return s.Ready || target != nil && r.fsm.Applied() >= target.AppliedIndex
	}) {
		return false
	}
	r.peers.SetCaughtUp()
	r.logger.Info("caught up with the cluster", "applied-index", r.fsm.Applied())
	return true
}
