package node

import (
	"sync/atomic"
	"time"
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

// watchStep keeps n.step up to date.
func (n *node) watchStep() {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-next.C:
		case <-n.ctx.Done():
			return
		}
		state := n.raft.State()
		_, end := n.store.LogRange()
		next.Reset(n.step.look(time.Now(), stepState{
			inTouch:      state.LeaderID != "" && n.caughtUp(),
			leads:        state.Ready,
			fetches:      n.catchUp.Status().State != "",
			logEnd:       end,
			dispatchedTo: n.store.DispatchedTo(),
		}))
	}
}
