package replica

import (
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/transport/tiering"
)

// newTiering builds what tells operators about tiered storage.
func (r *Replica) newTiering() {
	r.tiering = &tiering.Reporter{
		Tables:    r.tables,
		Bounds:    r.store,
		HasBucket: r.bucket != nil,
		Leads:     func() bool { return r.raft.State().Ready },
		Limits:    func() retention.Limits { return r.running().Retention() },
		Outlook:   r.services.retention.Watch.Outlook,
		Stalled:   r.services.retention.Stalled,
		Reads:     r.source.ReadStats,
		Size:      tier.NewSizes(r.source).Of,
	}
}
