package jepsen

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/jepsen/workload"
)

var errStalled = errors.New("nothing has been acknowledged or consumed")

// whileProgressing returns a context that ends with errStalled when progress has not changed for some time.
func whileProgressing(
	ctx context.Context, patience time.Duration, progress func() int,
) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for last, since := progress(), time.Now(); pause(ctx, time.Second) == nil; {
			if now := progress(); now != last {
				last, since = now, time.Now()
			} else if time.Since(since) >= patience {
				cancel(fmt.Errorf("%w for %v", errStalled, patience))
			}
		}
	})
	return ctx, func() { cancel(nil); watch.Wait() }
}

// awaitConsumers waits for what is still on its way, at most for the limit. With a limit of 0 it waits until nothing
// has arrived for deliverTimeout: each message that an orderly consumer leaves unanswered holds up its message group
// for 10 s, so a correct cluster can need minutes.
func awaitConsumers(ctx context.Context, w workload.Workload, limit time.Duration) {
	var stop func()
	if limit > 0 {
		ctx, stop = context.WithTimeout(ctx, limit)
	} else {
		ctx, stop = whileProgressing(ctx, deliverTimeout, func() (delivered int) {
			if counting, ok := w.(interface{ Progress() (int, int) }); ok {
				_, delivered = counting.Progress()
			}
			return delivered
		})
	}
	defer stop()
	w.AwaitDelivered(ctx)
}
