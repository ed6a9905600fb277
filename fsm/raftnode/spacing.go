package raftnode

import "time"

// When commands arrive steadily, a new entry would leave as soon as the entry before it is committed, however few
// commands it has. The nodes would then be as busy with 2,000 messages/s as with 10,000. So small entries keep a
// distance. That would only slow down senders that wait for their responses. They are easy to detect: after the
// delay all of them are in the entry, and no command arrives while it is in flight.
const (
	// entryDistance is the time from one small entry to the next, unless two commits take less.
	entryDistance = time.Second / 700
	// largeEntry is the number of commands from which an entry is worth its cost.
	largeEntry = 32

	// A delayed entry earns one credit if commands arrive during its commit, and otherwise loses missCost. When the
	// credit is used up, no entry is delayed for spacingPause.
	maxCredit, missCost = 16, 2
	spacingPause        = 500 * time.Millisecond
)

// spacing decides whether a small entry is delayed. It has no clock and no lock of its own.
type spacing struct {
	lastLeft time.Time // when the latest entry was handed to Raft
	until    time.Time // the next entry waits until then; zero if it does not wait
	delayed  bool      // the latest entry has waited
	credit   int
	resumes  time.Time // the end of the pause
}

// settled notes that the only entry in flight was committed, and that so many commands wait. It returns how long the
// next entry is delayed.
func (s *spacing) settled(now time.Time, waiting int) time.Duration {
	switch {
	case !s.delayed:
	case waiting > 0:
		s.credit = min(s.credit+1, maxCredit)
	case s.credit >= missCost:
		s.credit -= missCost
	default:
		s.resumes = now.Add(spacingPause)
	}
	took := now.Sub(s.lastLeft)
	delay := min(took, entryDistance-took)
	if delay <= 0 || waiting == 0 || waiting >= largeEntry || now.Before(s.resumes) {
		return 0
	}
	s.until = now.Add(delay)
	return delay
}

// holds reports whether the next entry must still wait when it has so many commands. Timers are up to a millisecond
// late, so it is usually an arriving command that ends the delay.
func (s *spacing) holds(now func() time.Time, commands int) bool {
	return !s.until.IsZero() && commands < largeEntry && now().Before(s.until)
}

// left notes that an entry was handed to Raft.
func (s *spacing) left(now time.Time) {
	s.lastLeft = now
	s.delayed = !s.until.IsZero()
	s.until = time.Time{}
}
