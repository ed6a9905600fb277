package retention

import (
	"cmp"
	"context"
	"slices"

	"raftmq/fsm/command"
)

// GiveUp commits the loss of tiered messages, and records who has not consumed them. They are gone before their time,
// so they count like messages that a full disk has deleted.
func (t *Topics) GiveUp(ctx context.Context, drop command.TierDrop) error {
	defer t.Counter.lock()()
	n := count{Counter: t.Counter, holes: drop.Holes}
	if len(drop.Holes) > 0 {
		n.groups()
		n.waiting()
	}
	slices.SortStableFunc(n.losses, func(a, b command.Loss) int { return cmp.Compare(b.Messages(), a.Messages()) })
	drop.Losses, drop.Millis = n.losses[:min(len(n.losses), mostLosses)], t.Now().UnixMilli()
	if err := t.Commit(ctx, drop); err != nil {
		return err
	}
	who, unread := describeLosses(drop.Losses)
	t.Logger.Warn("gave up tiered messages whose objects are lost", "unread", unread, "unread-by", who)
	return nil
}
