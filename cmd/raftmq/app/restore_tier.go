package app

import (
	"context"
	"fmt"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/backup"
	"raftmq/fsm/tier"
)

// checkTier returns an error unless the restored node will find the tiered messages of a restore point. A restore does
// not copy them. With --accept-loss, it returns a warning instead.
func (f *restoreFlags) checkTier(
	ctx context.Context, cfg *config.Node, place string, b *backup.Backup,
) (warnings []string, _ error) {
	if len(b.Saved.Tables.Tier().Segments) == 0 {
		return nil, nil
	}
	problem, err := tierProblem(ctx, cfg, f.tierPlace(cfg, place, b), b)
	switch {
	case err != nil:
		problem = "they cannot be checked: " + err.Error()
	case problem == "":
		return nil, nil
	}
	problem = "the restore point has tiered messages, which only the cluster's bucket holds, and " + problem
	if !f.acceptLoss {
		return nil, fmt.Errorf("%s\ngive a --bucket with the folder tier/ of the original cluster, or continue "+
			"without these messages with --accept-loss", problem)
	}
	return []string{problem + "; consumers wait for these messages until the objects are back, or until you start " +
		"the cluster with its own --bucket and run raftmq bucket verify --accept-loss"}, nil
}

// tierPlace returns where the tiered messages must be, or "" for a node without a bucket.
func (f *restoreFlags) tierPlace(cfg *config.Node, place string, b *backup.Backup) string {
	switch {
	case f.check && cfg.Bucket == "":
		return place
	case f.check: // The flags may be those of another broker group.
		return backup.PlaceOf(cfg.Bucket, b.BrokerName, b.Saved.Tables.Directory().Home)
	case cfg.Bucket == "":
		return ""
	}
	return backup.PlaceOf(cfg.Bucket, cfg.BrokerName, cfg.HomeGroup)
}

func tierProblem(ctx context.Context, cfg *config.Node, place string, b *backup.Backup) (string, error) {
	if place == "" {
		return tier.ErrNoBucket.Error(), nil
	}
	bucket, err := cfg.BucketConfig().Open(place)
	if err != nil {
		return "", err
	}
	faults, err := tier.NewInspector(bucket, b.Saved.Tables).Missing(ctx)
	if err != nil || len(faults) == 0 {
		return "", err
	}
	return fmt.Sprintf("%s lacks %s: %s", place, result.Counted(len(faults), "object"), faults[0]), nil
}
