package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/metadata"
)

// The bucket cannot show whether a silent cluster is gone, and data folders cannot show whether they are a copy. But a
// copy begins with new processes. So the permit to sweep passes only between processes that have run together.

const pausedNote = "the sweep is paused, so expired tiered messages stay in the bucket: all nodes were restarted, or " +
	"the backup has a new generation, place or endpoint. If no other copy of this cluster needs the bucket, run: " +
	"raftmq bucket resume-sweep"

// Terms is what the sweep needs of Raft.
type Terms interface {
	// Terms returns the first term in which this process has known a leader, or 0, and the present term.
	Terms() (first, present uint64)
}

// Notes returns what the leader's status says about the sweep. s may be nil.
func (s *Sweeper) Notes() []string {
	if s == nil || !s.paused.Load() {
		return nil
	}
	return []string{pausedNote}
}

// Metrics reports whether the sweep is paused. s may be nil.
func (s *Sweeper) Metrics(gauge, _ func(name, help string, value float64)) {
	var paused float64
	if s != nil && s.paused.Load() {
		paused = 1
	}
	gauge("tier_sweep_paused", "1 on the leader while the sweep waits for raftmq bucket resume-sweep", paused)
}

// Resume records an operator's statement that no other copy of the cluster needs the bucket. s may be nil.
func (s *Sweeper) Resume(ctx context.Context) error {
	if s == nil {
		return ErrNoBucket
	}
	if !s.hasTier() {
		return errors.New("tiered storage is off, so there is no sweep")
	}
	authority, err := s.Backup.Authority(ctx)
	if err != nil {
		return fmt.Errorf("the sweep is not resumed: %w", err)
	}
	s.permitMu.Lock()
	defer s.permitMu.Unlock()
	if err := s.Commit(ctx, s.permitFor(authority.Generation).Put()); err != nil {
		return err
	}
	s.paused.Store(false)
	return nil
}

// hasTier reports whether the broker group has ever used tiered storage.
func (s *Sweeper) hasTier() bool {
	return s.Tables.NeedsOffload() || s.Tables.SweepPermit() != metadata.SweepPermit{}
}

// permitFor returns the permit that this leader needs in a generation. It keeps the endpoints that are permitted for
// the same place, because the nodes may reach one store by different endpoints.
func (s *Sweeper) permitFor(generation string) metadata.SweepPermit {
	_, term := s.Raft.Terms()
	permit := metadata.SweepPermit{Generation: generation, Place: s.Bucket.Where(""), Term: term}
	if stored := s.Tables.SweepPermit(); stored.Place == permit.Place {
		permit.Endpoints = stored.Endpoints
	}
	if !slices.Contains(strings.Fields(permit.Endpoints), s.Endpoint) {
		permit.Endpoints = strings.TrimSpace(permit.Endpoints + " " + s.Endpoint)
	}
	return permit
}

// takePermit records the permit for this leader's term, if this process has run beside the permit's last holder. A
// broker group that begins its tier gives itself a permit for the first generation, which inherits no objects.
func (w *sweeping) takePermit(ctx context.Context) error {
	w.permitMu.Lock()
	defer w.permitMu.Unlock()
	permit := w.Tables.SweepPermit()
	first, present := w.Raft.Terms()
	switch {
	case permit == metadata.SweepPermit{} && w.beganEmpty:
		settings, _ := w.Tables.Settings()
		permit = w.permitFor(clusterid.First(settings.BrokerGroupID))
	case first > 0 && first <= permit.Term && permit.Term < present:
		permit.Term = present
	default:
		return nil
	}
	return w.Commit(ctx, permit.Put())
}

// checkPermit is condition 5. It tells the operator when the sweep is paused.
func (w *sweeping) checkPermit() bool {
	w.permitMu.Lock()
	defer w.permitMu.Unlock()
	permitted := w.Tables.SweepPermit() == w.permitFor(w.authority.Generation)
	wasPaused := w.paused.Swap(!permitted)
	if !permitted && !wasPaused {
		w.Logger.Warn(pausedNote)
	}
	return permitted
}
