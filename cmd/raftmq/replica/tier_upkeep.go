package replica

import (
	"context"

	"raftmq/fsm/backup"
	"raftmq/fsm/tier"
)

func (r *Replica) newTierVerifier() *tier.Verifier {
	return &tier.Verifier{
		Inspector:  tier.NewInspector(r.bucket, r.tables),
		Commit:     r.messaging.Commit,
		GiveUp:     r.services.topics.GiveUp,
		Generation: r.services.backup.Generation,
		Every:      backup.ReviewPause(r.cfg.BackupInterval),
		Logger:     r.logger.Named("tier"),
	}
}

func (r *Replica) verifyTier(ctx context.Context) {
	if r.bucket != nil {
		r.services.tierVerifier.Run(ctx)
	}
}

func (r *Replica) newTierSweeper() *tier.Sweeper {
	if r.bucket == nil {
		return nil
	}
	return &tier.Sweeper{
		Tables: r.tables,
		Bucket: r.bucket,
		Backup: r.services.backup,
		Commit: r.messaging.Commit,
		Raft:   r.raft,
		Logger: r.logger.Named("tier"),
	}
}

func (r *Replica) sweepTier(ctx context.Context) {
	if r.services.tierSweeper != nil {
		r.services.tierSweeper.Run(ctx)
	}
}
