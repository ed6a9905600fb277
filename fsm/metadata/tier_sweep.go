package metadata

import (
	"encoding/json"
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

const sweepPermitKey = "sweep"

// SweepPermit lets the leader of one Raft term sweep in one generation and place.
type SweepPermit struct {
	Generation string `json:"generation"`
	Place      string `json:"place"`
	Term       uint64 `json:"term"`
	// Endpoints are those by which leaders may reach the place, separated by spaces. A folder has no endpoints.
	Endpoints string `json:"endpoints,omitempty"`
}

// SweepPermit returns the zero value if no leader has had a permit.
func (t *catalog) SweepPermit() SweepPermit {
	var permit SweepPermit
	text, _ := t.own.get(BackupNamespace, sweepPermitKey)
	if json.Unmarshal([]byte(text), &permit) != nil {
		return SweepPermit{}
	}
	return permit
}

// Put returns the change that stores the permit.
func (p SweepPermit) Put() command.KVPut {
	text, _ := json.Marshal(p) // Strings and a number cannot fail.
	return command.KVPut{Namespace: BackupNamespace, Key: sweepPermitKey, Value: string(text)}
}
