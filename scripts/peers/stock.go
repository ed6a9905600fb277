package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"

	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

// sendStock sends synchronously with Apache's Go client, from one goroutine for each message in flight.
func sendStock(ctx context.Context, nameServer string, l load) (result, error) {
	rlog.SetLogLevel("fatal")
	p, err := producer.NewDefaultProducer(producer.WithNameServer([]string{nameServer}),
		producer.WithInstanceName(rand.Text())) // a client of its own, without the routes of the turn before
	if err != nil {
		return result{}, err
	}
	if err := p.Start(); err != nil {
		return result{}, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	send := func(fill func([]byte)) {
		body := make([]byte, l.size)
		fill(body)
		if _, err := p.SendSync(ctx, primitive.NewMessage(benchTopic, body)); err != nil {
			fail(fmt.Errorf("send: %w", err))
		}
	}
	send(payload.New(l.body)) // else each goroutine asks for the route, one after the other
	var senders sync.WaitGroup
	var sent atomic.Int64
	begin := time.Now()
	for range l.connections * l.inFlight {
		senders.Go(func() {
			for fill := payload.New(l.body); time.Since(begin) < l.duration && ctx.Err() == nil; sent.Add(1) {
				send(fill)
			}
		})
	}
	senders.Wait()
	r := result{rate: float64(sent.Load()) / time.Since(begin).Seconds()}
	return r, errors.Join(context.Cause(ctx), p.Shutdown())
}
