package replica

import (
	"context"
	"strings"

	"raftmq/fsm/backup"
	"raftmq/fsm/objects"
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
	var endpoint string
	if _, isFolder := r.bucket.(objects.Folder); !isFolder {
		endpoint = strings.TrimSuffix(r.cfg.BucketEndpoint, "/")
	}
	return &tier.Sweeper{
		Tables:   r.tables,
		Bucket:   r.bucket,
		Endpoint: endpoint,
		Backup:   r.services.backup,
		Commit:   r.messaging.Commit,
		Raft:     r.raft,
		Logger:   r.logger.Named("tier"),
	}
}

func (r *Replica) sweepTier(ctx context.Context) {
	if r.services.tierSweeper != nil {
		r.services.tierSweeper.Run(ctx)
	}
}
