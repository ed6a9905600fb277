// Package prefetch lets a remoting request wait for tiered messages before its handler runs. The request then holds
// neither the goroutine of its connection nor a worker, so local topics go on while the bucket is slow or away.
//
// The handler runs in every case, and decides what a client gets if the fetch has not ended.
package prefetch

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

const (
	// mostWaiting leaves most of the Router's goroutines to requests that do not need the bucket.
	mostWaiting = 1024
	// wait ends before a node that has forwarded the request gives up on the leader.
	wait = leader.Patience - 500*time.Millisecond
)

// Waiter holds the waiting requests of one front end. All fields are required.
type Waiter struct {
	Queues *queues.Reader
	Tables *metadata.Tables
	Leader *leader.Router

	waiting atomic.Int64
}

// Before wraps a handler. Requests that need nothing from the bucket reach the handler at once and in order.
func (w *Waiter) Before(h transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if len(w.Tables.Tier().Segments) == 0 || !w.Leader.Leads() || w.waiting.Load() >= mostWaiting {
			h(r, cmd)
			return
		}
		if err := w.fetch(cmd); !errors.Is(err, queues.ErrFetching) {
			h(r, cmd)
			return
		}
		owned := cmd.Clone()
		w.waiting.Add(1)
		started := w.Leader.Go(func() {
			defer w.waiting.Add(-1)
			ctx, cancel := context.WithTimeout(w.Leader.Context(), wait)
			defer cancel()
			_ = queues.Await(ctx, func() error { return w.fetch(owned) }) // The handler meets the same error.
			h(r, owned)
		})
		if !started {
			w.waiting.Add(-1)
			h(r, cmd)
		}
	}
}
