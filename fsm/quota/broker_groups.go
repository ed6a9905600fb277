package quota

import "sync"

// Report is what a broker group uses of each quota, by the quota's name. Broker groups send it to each other as JSON.
type Report map[string]Part

// Part is one broker group's use of a quota.
type Part struct {
	Stored int64 `json:"stored,omitempty"`
	// SendRate is in bytes per second, over about the last second.
	SendRate   int64 `json:"sendRate,omitempty"`
	LiteTopics int64 `json:"liteTopics,omitempty"`
}

// reports has the last Report of each other broker group.
type reports struct {
	mu sync.Mutex
	of map[string]Report
}

// Report returns this broker group's use. It includes the sends that are on their way.
func (s *Service) Report() Report {
	a, report := s.accounts(), Report{}
	liteTopics := a.sumByQuota(s.LiteTopics())
	for i, account := range a.of {
		part := Part{Stored: account.base.Load() + account.admitted.Load(), SendRate: account.recentRate.Load()}
		part.LiteTopics = liteTopics[i]
		if part != (Part{}) {
			report[a.All[i].Name] = part
		}
	}
	return report
}

// Hear takes another broker group's Report. nil stands for a broker group that has not responded: it still stores what
// it has last reported, but its part of the rates is free.
func (s *Service) Hear(brokerGroup string, report Report) {
	s.reports.mu.Lock()
	if report == nil {
		report = Report{}
		for name, last := range s.reports.of[brokerGroup] {
			report[name] = Part{Stored: last.Stored, LiteTopics: last.LiteTopics}
		}
	}
	s.reports.of[brokerGroup] = report
	s.reports.mu.Unlock()
	s.addUpReports(s.accounts())
}

// addUpReports gives each account the use in the other broker groups. A retired broker group no longer counts.
func (s *Service) addUpReports(a *accounts) {
	s.reports.mu.Lock()
	defer s.reports.mu.Unlock()
	names := s.tables.Directory().Names()
	for i, account := range a.of {
		var stored, rate, senders, liteTopics int64
		for _, name := range names {
			part := s.reports.of[name][a.All[i].Name]
			stored += part.Stored
			liteTopics += part.LiteTopics
			if part.SendRate > 0 {
				rate += part.SendRate
				senders++
			}
		}
		account.elsewhere.stored.Store(stored)
		account.elsewhere.liteTopics.Store(liteTopics)
		account.elsewhere.rate.Store(rate)
		account.elsewhere.senders.Store(senders)
	}
}

// ownRate returns how much of a rate this broker group may use: all that the others leave, and at least an equal part.
func (a *account) ownRate(limit int64) int64 {
	senders := a.elsewhere.senders.Load()
	if senders == 0 {
		return limit
	}
	return max(limit-a.elsewhere.rate.Load(), limit/(senders+1), 1)
}
