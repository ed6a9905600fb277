package messaging

import (
	"time"
)

const (
	AnnounceTime       = announceTime
	GatherKept         = gatherKept
	MaxScanned         = maxScanned
	PartMessages       = partMessages
	RefusalsPerWarning = refusalsPerWarning
	ReplicatedLocks    = replicatedLocks
	SlowSend           = slowSend
)

func (s *Service) Sweep()  { s.parked.sweep() }
func (s *Service) Expire() { s.parked.expire(time.Now()) }

func (s *Service) GatheredQueues() int {
	s.Offsets.gatherer.mu.Lock()
	defer s.Offsets.gatherer.mu.Unlock()
	return len(s.Offsets.gatherer.queues)
}

// FinishLate ends a send again, as if its flush had failed.
func (m *Send) FinishLate(err error) { m.finish(err) }

// RememberedHalves counts the half messages whose duplicates or proposed ends are in this node's memory.
func (s *Service) RememberedHalves() int {
	s.duplicates.mu.Lock()
	defer s.duplicates.mu.Unlock()
	return len(s.duplicates.shared) + len(s.duplicates.ending)
}
