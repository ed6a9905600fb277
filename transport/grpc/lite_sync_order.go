package grpc

import (
	"context"
	"math"
	"slices"
	"sync"

	"raftmq/fsm/command"

	"golang.org/x/sync/semaphore"
)

// syncOrder keeps a client's complete set from undoing its partial changes in one broker group. The SDKs change their
// own set only after the response, and send that set without waiting for their other calls. Node.js does so at every
// start. So a complete set runs alone, and includes the partial changes that have succeeded while it waited.
type syncOrder struct {
	turns *semaphore.Weighted

	mu      sync.Mutex
	waiting map[*liteSync]struct{} // complete sets; mu also guards their names
}

// allTurns is the weight of a complete set. A partial change has the weight 1.
const allTurns = math.MaxInt32

func newSyncOrder() *syncOrder {
	return &syncOrder{turns: semaphore.NewWeighted(allTurns), waiting: map[*liteSync]struct{}{}}
}

// syncIn has the leader of a broker group change the client's set.
func (c *call) syncIn(ctx context.Context, brokerGroup string, change *liteSync) error {
	order, _ := c.session.syncOrders.LoadOrStore(brokerGroup, newSyncOrder())
	return order.(*syncOrder).run(ctx, *change, func(change *liteSync) error {
		_, err := changeLiteSet.ask(ctx, c.server, brokerGroup, c.from(), change)
		return err
	})
}

func (o *syncOrder) run(ctx context.Context, change liteSync, send func(*liteSync) error) error {
	weight := int64(1)
	if change.Action == command.LiteReplace {
		weight = allTurns
		change.Names = slices.Clone(change.Names)
		o.setWaiting(&change, true)
		defer o.setWaiting(&change, false)
	}
	if err := o.turns.Acquire(ctx, weight); err != nil {
		return err
	}
	defer o.turns.Release(weight)
	err := send(&change)
	if err == nil && change.Action != command.LiteReplace {
		o.include(&change)
	}
	return err
}

func (o *syncOrder) setWaiting(complete *liteSync, waits bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if waits {
		o.waiting[complete] = struct{}{}
	} else {
		delete(o.waiting, complete)
	}
}

func (o *syncOrder) include(partial *liteSync) {
	names := slices.Sorted(slices.Values(partial.Names))
	isChanged := func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for complete := range o.waiting {
		if complete.Group != partial.Group {
			continue
		}
		complete.Names = slices.DeleteFunc(complete.Names, isChanged)
		if partial.Action == command.LiteAdd {
			complete.Names = append(complete.Names, names...)
		}
	}
}
