package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/tier"
	"raftmq/transport/api"
)

// confirmTimeout is how long the voters may take to read an index.
const confirmTimeout = 15 * time.Second

// openBucket prepares the bucket and the reading of tiered messages. It sends no request (Bucket-Never-Stalls).
func (r *Replica) openBucket() (err error) {
	cfg := r.cfg
	if cfg.Bucket != "" {
		r.bucket, err = cfg.BucketConfig().Open(backup.PlaceOf(cfg.Bucket, cfg.BrokerName, cfg.HomeGroup))
	}
	r.source = tier.NewSource(tier.SourceConfig{
		Store:      r.store,
		Tables:     r.tables,
		Bucket:     r.bucket,
		CacheBytes: cfg.Memory().TierCache,
		Logger:     r.logger.Named("tier"),
	})
	return err
}

func (r *Replica) newOffloader() *tier.Offloader {
	return &tier.Offloader{
		Store:      r.store,
		Tables:     r.tables,
		Bucket:     r.bucket,
		Generation: r.services.backup.Generation,
		Confirm:    r.confirmIndex,
	}
}

// readTierIndex serves api.ReadTierIndex.
func (r *Replica) readTierIndex(ctx context.Context, segment command.TieredSegment) (api.Empty, error) {
	return api.Empty{}, tier.CheckIndex(ctx, r.bucket, segment)
}

// confirmIndex returns nil as soon as a majority of the voters has read an index. This node has just read it back.
func (r *Replica) confirmIndex(ctx context.Context, segment command.TieredSegment) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	voters := r.peers.Voters()
	results := make(chan error, len(voters))
	for _, id := range voters {
		asking.Go(func() { results <- r.askToReadIndex(ctx, id, segment) })
	}
	var failures []error
	for responses := 1; responses <= len(voters); responses++ {
		if err := <-results; err != nil {
			failures = append(failures, err)
		} else if responses-len(failures) > len(voters)/2 {
			return nil
		}
	}
	return fmt.Errorf("too few voters can read what the leader has written to %s; all nodes need the same bucket or a "+
		"shared folder: %w", r.bucket.Where(""), errors.Join(failures...))
}

func (r *Replica) askToReadIndex(ctx context.Context, nodeID string, segment command.TieredSegment) error {
	if nodeID == r.cfg.NodeID {
		return nil
	}
	if err := operate(ctx, r.calls, nodeID, api.ReadTierIndex, segment, nil); err != nil {
		return fmt.Errorf("%s: %w", nodeID, err)
	}
	return nil
}
