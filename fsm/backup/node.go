package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
)

// Node is the Source of a node's own state.
type Node struct {
	ID, Version string
	FSM         *fsm.FSM
	Store       *store.Store
	Now         func() time.Time
}

// Start implements Source.
func (n Node) Start(ctx context.Context) (*Moment, error) {
	saved, encode, err := n.FSM.Capture(ctx)
	if err != nil {
		return nil, err
	}
	s, now := saved.Settings, n.Now()
	head, err := encode()
	m := &Manifest{
		BrokerGroupID: s.BrokerGroupID,
		ClusterName:   s.ClusterName,
		BrokerName:    s.BrokerName,
		SegmentSize:   s.SegmentSize,
		Time:          now.UTC().Truncate(time.Millisecond),
		Node:          n.ID,
		RaftmqVersion: n.Version,
		Level:         saved.Level,
		RaftIndex:     saved.Applied,
		RaftTerm:      saved.Term,
		LogMin:        saved.LogMin,
		LogEnd:        saved.Position.LogEnd,
	}
	return &Moment{m, head, saved}, err
}

// Read implements Source. It pins nothing, so the backup never holds up the deletion of messages.
func (n Node) Read(_ context.Context, p []byte, offset int64) (done int, err error) {
	log, err := n.Store.LogBytes(offset, len(p))
	if err == nil && log.Len == 0 {
		err = fmt.Errorf("%w: the log ends at %d", store.ErrRange, offset)
	}
	defer log.Release()
	if err != nil {
		return 0, expiredOr(err)
	}
	return log.CopyTo(p)
}

// Sum implements Source.
func (n Node) Sum(ctx context.Context, from, to int64) (uint32, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	sum, err := n.Store.LogSum(from, to)
	return sum, expiredOr(err)
}

func expiredOr(err error) error {
	if errors.Is(err, store.ErrRange) {
		return fmt.Errorf("%w: %w", ErrExpired, err)
	}
	return err
}
