package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"
)

// timedShare is the share of a round's messages that gives the rate of receives. The last messages keep only a few
// threads busy, and RocketMQ may deliver them only after a long poll.
const timedShare = 0.9

// threads send synchronously for a time, and then receive and acknowledge all messages.
type threads struct {
	application
	load
	sent, confirmed atomic.Int64 // in all rounds
	// claimed is confirmed, plus what the open receives may still bring. So no receive waits for the next round.
	claimed atomic.Int64

	failed      atomic.Int64
	lastFailure atomic.Pointer[error]
}

// round measures the rates of sending and of receiving.
func (t *threads) round(ctx context.Context, d time.Duration) (r grpcResult, err error) {
	before, began := t.sent.Load(), time.Now()
	var senders sync.WaitGroup
	for range t.connections {
		senders.Go(func() { t.sendUntil(ctx, began.Add(d)) })
	}
	senders.Wait()
	sent := t.sent.Load()
	if sent == before {
		return r, t.explain(errors.New("no message was stored"))
	}
	r.messages = float64(sent - before)
	r.sends = r.messages / time.Since(began).Seconds()

	before, began = t.confirmed.Load(), time.Now()
	for range t.connections {
		go t.receiveUntil(ctx, sent)
	}
	if err := t.awaitConfirmed(ctx, before+int64(timedShare*float64(sent-before))); err != nil {
		return r, err
	}
	r.receives = float64(t.confirmed.Load()-before) / time.Since(began).Seconds()
	err = t.awaitConfirmed(ctx, sent)
	r.failed = float64(t.failed.Swap(0))
	return r, err
}

func (t *threads) sendUntil(ctx context.Context, end time.Time) {
	fill, body := payload.New(t.body), make([]byte, t.size)
	for time.Now().Before(end) && ctx.Err() == nil {
		fill(body)
		if err := t.send(ctx, body); err != nil {
			t.fail(err)
		} else {
			t.sent.Add(1)
		}
	}
}

func (t *threads) receiveUntil(ctx context.Context, sent int64) {
	for ctx.Err() == nil {
		claimed := t.claimed.Load()
		if claimed >= sent {
			return
		}
		wanted := min(sent-claimed, receiveBatch)
		if !t.claimed.CompareAndSwap(claimed, claimed+wanted) {
			continue
		}
		err := t.receive(ctx, int(wanted), func() {
			wanted--
			t.confirmed.Add(1)
		})
		t.claimed.Add(-wanted)
		if err != nil {
			t.fail(err)
		}
	}
}

func (t *threads) awaitConfirmed(ctx context.Context, count int64) error {
	const limit = 3 * stallLimit // A message whose receive has failed is redelivered after a minute.
	for began := time.Now(); t.confirmed.Load() < count && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > limit+t.duration {
			return t.explain(fmt.Errorf("only %d of %d messages were received", t.confirmed.Load(), t.sent.Load()))
		}
	}
	return ctx.Err()
}

func (t *threads) fail(err error) {
	t.failed.Add(1)
	t.lastFailure.Store(&err)
	time.Sleep(retryPause)
}

func (t *threads) explain(err error) error {
	if last := t.lastFailure.Load(); last != nil {
		return fmt.Errorf("%w; the last failed call: %w", err, *last)
	}
	return err
}
