package lite

// Stats has gauges, and counters since the start.
type Stats struct {
	// Begun says that the log has had a lite message.
	Begun bool
	// Ready is Service.IsReady. BehindBytes is how much of the log the index has not read, and Failure may say why.
	Ready       bool
	BehindBytes int64
	Failure     error

	Names, MaxNames, Subscriptions, InFlight, Rows int
	// Refused counts the calls that a limit has refused, Expired the lite topics that this node has ended as leader,
	// and Overlooked the ready streams that only the audit has found.
	Refused, Expired, Overlooked, Rebuilds uint64
}

// Stats returns the present figures.
func (s *Service) Stats() Stats {
	first, begun := s.state.First()
	stats := Stats{
		Begun:         begun,
		Ready:         s.IsReady(),
		Failure:       s.index.Failure(),
		Names:         s.index.Count(),
		MaxNames:      s.cfg.MaxNames(),
		Subscriptions: s.sets.Count(),
		InFlight:      s.entries.StreamCount(),
		Rows:          s.state.Rows(),
		Refused:       s.refused.Load(),
		Expired:       s.expired.Load(),
		Overlooked:    s.overlooked.Load(),
		Rebuilds:      s.index.Rebuilds(),
	}
	if low, end := s.cfg.Store.LogRange(); begun {
		stats.BehindBytes = max(end-max(low, first, s.index.To()), 0)
	}
	return stats
}

// Counts returns the number of lite topics in each parent topic.
func (s *Service) Counts() map[string]int { return s.index.Counts() }
