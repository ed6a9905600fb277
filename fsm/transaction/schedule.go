package transaction

import (
	"sync/atomic"
	"time"
)

// schedule is this leader's record of an open half message. The next leader starts over. Only the passes use its
// fields, except for answered.
type schedule struct {
	visit      time.Time   // before which no pass reads the message
	asked      time.Time   // of the last check
	answered   atomic.Bool // with "unknown" since the last check
	unanswered int         // checks in a row before the last one; -1 before the first check
	unreadable bool        // at the last visit
	orphan     *orphan     // nil until no producer could be asked
}

// Unknown records that a producer answered a check without an outcome: it is alive, and is asked again after one
// interval.
func (s *Service) Unknown(half int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if plan := s.waiting[half]; plan != nil {
		plan.answered.Store(true)
	}
}

func (s *Service) scheduleOf(half int64) *schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[half] == nil {
		s.waiting[half] = &schedule{unanswered: -1}
	}
	return s.waiting[half]
}

// forgetEnded drops the records of half messages that have ended.
func (s *Service) forgetEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for half := range s.waiting {
		if s.cfg.Tables.HalfEnded(half) {
			delete(s.waiting, half)
		}
	}
}

// visitAll makes the next pass read every open half message.
func (s *Service) visitAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, plan := range s.waiting {
		plan.visit = time.Time{}
	}
}

// nextCheck returns when a check is due. Each one that is not answered doubles the time to the next, up to a limit.
func (s *Service) nextCheck(plan *schedule) time.Time {
	intervals := 1
	if !plan.answered.Load() && plan.unanswered > 0 {
		intervals = min(1<<min(plan.unanswered, 8), longestBackOff)
	}
	return plan.asked.Add(time.Duration(intervals) * s.limits.Interval)
}

// noteAsked notes a check. answered says whether the one before it was answered.
func (plan *schedule) noteAsked(now time.Time, answered bool) {
	if plan.asked, plan.unanswered = now, plan.unanswered+1; answered {
		plan.unanswered = 0
	}
}
