package pop

import (
	"context"
	"errors"
	"math"
	"slices"

	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// ErrNotHeld refuses the release of a message that only waits.
var ErrNotHeld = errors.New("no consumer holds the message: it waits for one, or behind its message group")

// ReleaseClient lets the messages that Selection.Client has come again now, and returns them, also with an error.
func (e *Engine) ReleaseClient(ctx context.Context, s Selection) (released []Unfinished, err error) {
	for _, k := range e.keys(s.Group) {
		held, err := e.items(ctx, s, k, 0, math.MaxInt, s.matches(e.cfg.Now().UnixMilli()))
		if err != nil {
			return released, err
		}
		some, err := e.giveBack(ctx, k, held)
		if released = append(released, some...); err != nil {
			return released, err
		}
	}
	return released, nil
}

// ReleaseMessage lets a message come again now. The later ones of its chain that a consumer has are released with it,
// because they would keep the chain blocked. It returns nothing for a message that is not unfinished.
func (e *Engine) ReleaseMessage(ctx context.Context, s Selection, k inflight.Key, offset int64) ([]Unfinished, error) {
	it, ok, err := e.item(ctx, s, k, offset)
	if !ok {
		return nil, err
	}
	held, err := e.heldBehind(ctx, s, it)
	if err != nil {
		return nil, err
	}
	if it.State != Waiting {
		held = slices.Insert(held, 0, it)
	}
	if len(held) == 0 {
		return nil, ErrNotHeld
	}
	return e.giveBack(ctx, k, held)
}

// DeadLetterAt makes an unfinished message a dead letter, whoever has it. If it was the first of its chain, it releases
// the later ones that a consumer has. It returns nothing for a message that is not unfinished.
func (e *Engine) DeadLetterAt(
	ctx context.Context, s Selection, k inflight.Key, offset int64,
) (dead, released []Unfinished, err error) {
	it, ok, err := e.item(ctx, s, k, offset)
	if !ok {
		return nil, nil, err
	}
	first := e.state.Select(k, e.first(k), 1, it.inChain)
	behind, err := e.heldBehind(ctx, s, it)
	if err != nil {
		return nil, nil, err
	}
	x := inflight.Expire{Head: e.head(k.Group, k.Topic), Place: k.Place, Forced: true}
	entry := it.entry
	if entry.Flags = inflight.Last; entry.PopTime == 0 {
		entry.PopTime = x.Now
	}
	if err := e.expire(ctx, x, []inflight.Entry{entry}); errors.Is(err, inflight.ErrOutdated) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	if len(first) == 1 && first[0].Offset == offset {
		released, err = e.giveBack(ctx, k, behind)
	}
	return []Unfinished{it.Unfinished}, released, err
}

func (it *item) inChain(e *inflight.Entry) bool {
	return it.entry.Chained() && e.Chained() && e.Chain == it.entry.Chain
}

func (e *Engine) heldBehind(ctx context.Context, s Selection, it item) ([]item, error) {
	now := e.cfg.Now().UnixMilli()
	return e.items(ctx, s, it.key, it.entry.Offset+1, math.MaxInt, func(x *inflight.Entry) bool {
		return it.inChain(x) && x.Held(now)
	})
}

func (e *Engine) item(ctx context.Context, s Selection, k inflight.Key, offset int64) (item, bool, error) {
	found, err := e.items(ctx, s, k, offset, 1, func(*inflight.Entry) bool { return true })
	if len(found) == 0 || found[0].entry.Offset != offset {
		return item{}, false, err
	}
	return found[0], true, nil
}

// items is inflight.State.Select without the messages that the operator does not see.
func (e *Engine) items(
	ctx context.Context, s Selection, k inflight.Key, from int64, limit int, match func(*inflight.Entry) bool,
) (found []item, _ error) {
	for _, entry := range e.state.Select(k, max(from, e.first(k)), limit, match) {
		var it item
		err := queues.Await(ctx, func() (err error) {
			it, err = e.read(s, k, entry)
			return err
		})
		if err != nil {
			return nil, err
		}
		if it.shown {
			found = append(found, it)
		}
	}
	return found, nil
}

// giveBack ends the deliveries of messages now, so that they use no attempt. A failure that its consumer has reported
// still counts: only its retry comes earlier. It leaves out the deliveries that have ended meanwhile.
func (e *Engine) giveBack(ctx context.Context, k inflight.Key, items []item) (released []Unfinished, err error) {
	for _, why := range []inflight.Reason{inflight.Suspended, inflight.Renewed} {
		others := func(it item) bool { return (it.State == Retrying) != (why == inflight.Renewed) }
		for some := range slices.Chunk(slices.DeleteFunc(slices.Clone(items), others), MaxHandles) {
			handles := make([]Handle, len(some))
			for i, it := range some {
				handles[i] = Handle{Retry: k.Retry, QueueID: k.QueueID, Stream: k.Stream}
				handles[i].Offset, handles[i].PopTime = it.entry.Offset, it.entry.PopTime
			}
			stale, err := Await(ctx, func(done func([]bool, error)) {
				e.change(inflight.Change{Head: e.head(k.Group, k.Topic), Why: why}, handles, 0, done)
			})
			if err != nil {
				return released, err
			}
			for i, it := range some {
				if !stale[i] {
					released = append(released, it.Unfinished)
				}
			}
		}
	}
	return released, nil
}
