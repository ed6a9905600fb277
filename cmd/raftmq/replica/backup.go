package replica

import (
	"context"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/backup"
)

// newBackup prepares the continuous backup, if the node has a bucket.
func (r *Replica) newBackup() error {
	cfg := r.cfg
	if cfg.Bucket == "" {
		return nil
	}
	to, err := cfg.BucketConfig().Open(backup.PlaceOf(cfg.Bucket, cfg.BrokerName, cfg.HomeGroup))
	if err != nil {
		return err
	}
	var keep time.Duration
	if cfg.BackupKeepGiven {
		keep = cfg.BackupKeep
	}
	r.services.backup = backup.NewContinuous(backup.Config{
		From:       backup.Node{ID: cfg.NodeID, Version: config.Build(), FSM: r.fsm, Store: r.store, Now: cfg.Now},
		Applied:    r.fsm.Applied,
		To:         to,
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
	return nil
}

func (r *Replica) backUp(ctx context.Context) {
	if r.services.backup != nil {
		r.services.backup.Run(ctx)
	}
}
