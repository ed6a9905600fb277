package jepsen

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/jepsen/history"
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

// limitedOrProgressing returns a context that ends after the limit. With a limit of 0 it is whileProgressing.
func limitedOrProgressing(
	ctx context.Context, limit, patience time.Duration, progress func() int,
) (_ context.Context, stop func()) {
	if limit > 0 {
		return context.WithTimeout(ctx, limit)
	}
	return whileProgressing(ctx, patience, progress)
}

// awaitConsumers waits for what is still on its way, at most for the limit. With a limit of 0 it waits until nothing
// has arrived for deliverTimeout: each message that an orderly consumer leaves unanswered holds up its message group
// for 10 s, so a correct cluster can need minutes.
func awaitConsumers(ctx context.Context, w workload.Workload, limit time.Duration) {
	ctx, stop := limitedOrProgressing(ctx, limit, deliverTimeout, func() (delivered int) {
		if counting, ok := w.(interface{ Progress() (int, int) }); ok {
			_, delivered = counting.Progress()
		}
		return delivered
	})
	defer stop()
	w.AwaitDelivered(ctx)
}

// drain reads every node, at most for the limit. With a limit of 0 it goes on until no queue has been finished for
// drainTimeout: a long run has millions of messages, and those that are not read count as lost.
func drain(ctx context.Context, w workload.Workload, rec *history.Recorder, limit time.Duration) {
	ctx, stop := limitedOrProgressing(ctx, limit, drainTimeout, func() int { return drainedQueues(rec) })
	defer stop()
	w.Drain(ctx)
}

func drainedQueues(rec *history.Recorder) int {
	return len(rec.Select(func(op *history.Op) bool { return op.Kind == history.Drained }))
}
