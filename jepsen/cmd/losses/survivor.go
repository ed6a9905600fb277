package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftmq/jepsen/workload"
)

// survivorPatience is how long the stock consumer may need for a new route, a rebalance, and to be moved back.
const survivorPatience = 150 * time.Second

// survivor is a stock push consumer that keeps running while its cluster is lost and restored. Its offsets are then
// ahead of the restored queues.
type survivor struct {
	workload.Consumer
	received sync.Map // values
}

func (r *run) startSurvivor() (*survivor, error) {
	s := new(survivor)
	var err error
	s.Consumer, err = workload.NewStockConsumer(r.cluster.ClientAddrs(), r.name+"-survivor", "survivor", topic,
		func(d workload.Delivery) { s.received.Store(d.Value, true) })
	return s, err
}

// sendAfterRestore returns the values of so many acknowledged messages.
func (r *run) sendAfterRestore(ctx context.Context, count int) (values []string) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	n := 0
	r.repeat(ctx, "after", time.Millisecond, func(ctx context.Context, c *workload.Caller) bool {
		n++
		m := workload.NewMessage(fmt.Sprint(c.Name, "-", n), 100)
		_, ok := c.Send(ctx, r.rec, topic, int32(n%queues), m, nil)
		if ok {
			values = append(values, m.Value)
		}
		if len(values) == count {
			done()
		}
		return ok
	})
	return values
}

// awaitAll returns the values that the consumer does not get.
func (s *survivor) awaitAll(ctx context.Context, values []string) (missing []string) {
	ctx, cancel := context.WithTimeout(ctx, survivorPatience)
	defer cancel()
	for missing = slices.Clone(values); len(missing) > 0 && sleep(ctx, 200*time.Millisecond); {
		missing = slices.DeleteFunc(missing, func(value string) bool {
			_, received := s.received.Load(value)
			return received
		})
	}
	return missing
}
