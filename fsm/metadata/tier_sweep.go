package metadata

import (
	"errors"

	"raftmq/fsm/command"
)

var errSweepOutdated = errors.New("metadata: another sweep was recorded meanwhile")

// recordSweep applies a command.TierSweep.
func (t *BrokerGroup) recordSweep(s command.TierSweep) error {
	next := *t.Tier()
	if s.Version != next.Sweep.Version+1 {
		return errSweepOutdated
	}
	next.Sweep = s
	t.tier.current.Store(&next)
	return nil
}
