package replica

import (
	"context"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/backup"
)

// newBackup prepares the continuous backup, if the node has a bucket.
func (r *Replica) newBackup() {
	cfg := r.cfg
	if r.bucket == nil {
		return
	}
	var keep time.Duration
	if cfg.BackupKeepGiven {
		keep = cfg.BackupKeep
	}
	r.services.backup = backup.NewContinuous(backup.Config{
		From:       backup.Node{ID: cfg.NodeID, Version: config.Build(), FSM: r.fsm, Store: r.store, Now: cfg.Now},
		Applied:    r.fsm.Applied,
		To:         r.bucket,
		Interval:   cfg.BackupInterval,
		Keep:       keep,
		Remedy:     cfg.BucketConfig().Remedy(cfg.Bucket),
		Commit:     r.messaging.Commit,
		Compared:   r.messaging.Rollback.HistoryChecked,
		Uploads:    cfg.Memory().Uploads,
		ClockError: r.peers.WorstClockError,
		Now:        cfg.Now,
		Logger:     r.logger.Named("backup"),
	})
}

func (r *Replica) backUp(ctx context.Context) {
	if r.services.backup != nil {
		r.services.backup.Run(ctx)
	}
}
