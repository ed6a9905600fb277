package replica

import (
	"context"
	"time"

	"raftmq/transport/api"
)

// A leader that cannot serve everything first tries to transfer leadership after leaveAfter, and then every leaveAgain.
const (
	leaveAfter = 2 * time.Second
	leaveAgain = 10 * time.Second
)

// whileUnfit calls leave at those times, until ctx ends.
func whileUnfit(ctx context.Context, isUnfit func() bool, leave func()) {
	var next time.Time // of the next attempt; zero while the node is fit
	await(ctx, time.Second, func() bool {
		switch {
		case !isUnfit():
			next = time.Time{}
		case next.IsZero():
			next = time.Now().Add(leaveAfter)
		case !time.Now().Before(next):
			next = time.Now().Add(leaveAgain)
			leave()
		}
		return false
	})
}

// transferTo transfers leadership to a wanted voter, if there is one, and logs a message. The voter's store must accept
// messages, or that voter would pass the leadership back. It reports whether the transfer has succeeded.
func (r *Replica) transferTo(
	ctx context.Context, wanted func(*api.NodeStatus) bool, message string, facts ...any,
) bool {
	to := r.calls.findFollower(ctx, func(s *api.NodeStatus) bool {
		return s.RunningFlags == "" && wanted(s) && r.raft.CanTakeOver(s.NodeID) == nil
	})
	if to == "" {
		return false
	}
	r.logger.Warn(message, append([]any{"to", to}, facts...)...)
	err := r.raft.TransferLeadershipTo(to)
	if err != nil && ctx.Err() == nil {
		r.logger.Warn("could not transfer leadership", "to", to, "error", err)
	}
	return err == nil
}
