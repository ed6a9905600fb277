package peers

import (
	"slices"
	"time"

	"raftmq/membership"
)

// clockWarnAgain is the time between two warnings about clocks that differ.
const clockWarnAgain = 10 * time.Minute

// ClockError returns how far the clock of a former leader may have differed from this node's; 0 if all clocks agree.
func (p *Peers) ClockError() time.Duration { return time.Duration(p.clockError.Load()) }

// unknownClockError is longer than any time for which something is kept.
const unknownClockError = 100 * 365 * 24 * time.Hour

// WorstClockError is ClockError for those who delete or give up something. A node may have started with a wrong clock,
// so the error has no useful bound until the node has compared its clock with another node's clock, if there is any.
func (p *Peers) WorstClockError() time.Duration {
	if !p.clockCompared.Load() && !p.Alone() {
		return unknownClockError
	}
	return p.ClockError()
}

// clockError returns the largest difference to this node's clock. Nodes that are down count too: they may have led.
func clockError(members []membership.Member, tolerance time.Duration) (most time.Duration) {
	for _, m := range members {
		most = max(most, m.ClockAhead.Abs())
	}
	if most <= tolerance {
		return 0
	}
	return most
}

// CheckClocks updates ClockError and warns when clocks differ, because store times, delays and the age of messages come
// from the leader's clock.
func (p *Peers) CheckClocks() {
	members := p.cfg.Members.Members()
	p.clockError.Store(int64(clockError(members, p.cfg.ClockTolerance)))
	if slices.ContainsFunc(members, func(m membership.Member) bool { return m.ClockAhead != 0 }) {
		p.clockCompared.Store(true)
	}
	switch differ := p.cfg.Members.ClockDifference() > p.cfg.ClockTolerance; {
	case differ && time.Since(p.clockWarned) > clockWarnAgain:
		p.clockWarned = time.Now()
		for _, m := range members {
			if m.State == membership.Alive && m.ClockAhead.Abs() > p.cfg.ClockTolerance {
				p.cfg.Logger.Warn("the clocks of two nodes differ, synchronize them: delayed messages may come early "+
					"or late", "node", m.NodeID, "ahead-of-this-node", m.ClockAhead.Round(time.Millisecond))
			}
		}
	case !differ && !p.clockWarned.IsZero():
		p.clockWarned = time.Time{}
		p.cfg.Logger.Info("the clocks of the nodes agree again")
	}
}
