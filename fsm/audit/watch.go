package audit

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"raftmq/fsm"
)

const (
	// lookEvery is the time between two comparisons of the running sums, and how long a member may take to answer.
	lookEvery = time.Second
	// A full comparison that is not urgent waits for leastPause after the last one, and for costFactor times
	// as long as that one took: tables may be large.
	leastPause = 5 * time.Second
	costFactor = 100
)

// watch decides when the replicas are compared in full:
//
//   - at once, when a member is seen for the first time in this leadership, has restarted or has
//     installed a snapshot, or when its running sums have moved away from the leader's;
//   - after a pause, when tables have changed, when there is an alarm, or when the last comparison
//     missed a member that answers;
//   - after Interval in any case, and then with the members that are slow too.
type watch struct {
	*Auditor
	distances map[string]fsm.Distance // of each member from this node
	compared  int64                   // the log is equal up to here; -1 before the first comparison
	tables    uint64                  // this node's running sum of tables at the last comparison
	at        time.Time               // when the last comparison ended
	pause     time.Duration
	owed      bool // the last comparison has left a question open
}

func newWatch(a *Auditor) *watch {
	return &watch{Auditor: a, distances: map[string]fsm.Distance{}, compared: -1, at: time.Now(), pause: leastPause}
}

// compareReplicas compares until ctx ends.
func (a *Auditor) compareReplicas(ctx context.Context) {
	w := newWatch(a)
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := w.step(ctx); err != nil && ctx.Err() == nil {
			a.logger.Warn("could not compare the replicas", "error", err)
		}
	}
}

// step compares the running sums, and all state if that is due.
func (w *watch) step(ctx context.Context) error {
	members, err := w.cfg.Members()
	if err != nil || len(members) < 2 {
		return err
	}
	own, _ := w.cfg.Progress(math.MaxUint64)
	silent, news := w.look(ctx, members, own.Index)
	since, alarm := time.Since(w.at), w.Differing() > 0
	switch {
	case since >= w.cfg.Interval:
		clear(silent) // a member that is always slow is compared too
	case news == newRun, news == moved && !alarm: // the distance of a node that differs moves all the time
	case since >= leastPause && w.owed:
	case since >= w.pause && (alarm || own.Tables != w.tables):
	default:
		return nil
	}
	for id := range silent {
		delete(w.distances, id) // it misses this comparison, so it counts as new when it is back
	}
	began := time.Now()
	v, err := w.compareOnce(ctx, members, silent, w.compared)
	w.at, w.tables = time.Now(), own.Tables
	if w.owed = err != nil || len(v.result.Unasked) > len(silent); w.owed {
		return err
	}
	w.pause = max(leastPause, costFactor*w.at.Sub(began))
	w.owed = len(v.differ) > 0 && v.majority // to see what the repair has done
	if v.allEqual() {
		w.compared = v.logEnd
	}
	return nil
}

// finding is what the running sums show; a later one includes the earlier ones.
type finding int

const (
	moved  finding = iota + 1 // a member's distance from this node has changed
	newRun                    // a member is new, or has restarted or installed a snapshot
)

// look asks the other members for their running sums. silent are those that do not answer or are far
// behind: a full comparison would wait for them in vain.
func (w *watch) look(ctx context.Context, members []Member, index uint64) (silent map[string]bool, news finding) {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	theirs, errs := make([]fsm.Progress, len(members)), make([]error, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if m.ID != w.cfg.NodeID {
			wg.Go(func() { theirs[i], errs[i] = w.cfg.Replicas.Progress(ctx, m.ID, index) })
		}
	}
	wg.Wait()
	silent = map[string]bool{}
	for i, m := range members {
		var distance fsm.Distance
		own, recent := w.cfg.Progress(theirs[i].Index)
		switch {
		case m.ID == w.cfg.NodeID:
			continue
		case errors.Is(errs[i], ErrNoProgress): // its distance never changes
		case errs[i] != nil || theirs[i].Run == "" || !recent:
			silent[m.ID] = true
			continue
		default:
			distance = theirs[i].DistanceFrom(own)
		}
		if before, seen := w.distances[m.ID]; !seen || before.Runs != distance.Runs {
			news = newRun
		} else if before != distance {
			news = max(news, moved)
		}
		w.distances[m.ID] = distance
	}
	return silent, news
}
