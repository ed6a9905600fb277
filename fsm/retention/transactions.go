package retention

import (
	"context"
	"errors"

	"raftmq/fsm/transaction"
)

// Open transactions are no Holder, for two reasons. They move to the bucket with their segment, so an offload must not
// give them up. And a forced deletion waits for their copies only for a limited time.

// heldUp counts the rounds in which open transactions have prevented a forced deletion. Each cause has its own time.
type heldUp struct{ byFailure, byRoom int }

// giveUpTransactions has the open transactions in the segments [low, to) copied. It returns the boundary up to which
// the deletion may follow, and why the rest waits. Only a forced deletion gets a segment without all its copies.
func (l *Loop) giveUpTransactions(ctx context.Context, trigger trigger, low, expiredTo, to int64) (int64, error) {
	if l.cfg.GiveUpTransactions == nil || to <= low {
		return to, nil
	}
	safe, err := l.cfg.GiveUpTransactions(ctx, expiredTo, to)
	switch {
	case safe > low:
		l.heldUp = heldUp{}
	case trigger.segments == 0:
	case errors.Is(err, transaction.ErrNoRoom):
		l.heldUp.byRoom++
	default:
		l.heldUp.byFailure++
	}
	switch {
	case err == nil || ctx.Err() != nil:
		return safe, nil
	case l.heldUp.byFailure > grace || l.heldUp.byRoom > grace:
		l.logger.Warn("could not give up all open transactions before their deletion", "error", err)
		l.heldUp = heldUp{}
		return low + l.cfg.Store.SegmentSize(), nil
	}
	l.logger.Warn("could not give up the open transactions, so their deletion waits", "at", safe, "error", err)
	return safe, err
}
