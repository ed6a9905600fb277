package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftmq/jepsen/workload"
)

// calm prints how long after their times single messages reach a consumer that waits, while nothing else happens.
func (b *bench) calm(ctx context.Context) error {
	const name, messages = "calm", 200
	addrs := b.cluster.ClientAddrs()
	if err := workload.CreateTopic(ctx, addrs, name, 1); err != nil {
		return err
	}
	var due sync.Map
	came := make(chan time.Duration, messages)
	first := b.leader.Index - 1
	consumer := workload.NewRawConsumer(ctx, addrs, first, name, name, []int32{0}, func(d workload.Delivery) {
		if at, ok := due.LoadAndDelete(d.Value); ok {
			came <- time.Since(at.(time.Time))
		}
	})
	defer consumer.Close()
	sender := workload.NewRawSender(addrs, name, name, 0)
	defer sender.Close()
	for i := range messages {
		m := workload.NewMessage(strconv.Itoa(i), b.size)
		m.Delay = 2*time.Second + rand.N(3*time.Second)
		due.Store(m.Value, time.Now().Add(m.Delay))
		if _, err := sender.Send(ctx, m); err != nil {
			return err
		}
	}
	late := make([]time.Duration, messages)
	for i := range late {
		select {
		case late[i] = <-came:
		case <-time.After(time.Minute):
			return fmt.Errorf("%d of %d single messages came", i, messages)
		}
	}
	slices.Sort(late)
	fmt.Printf("%d single messages were late by a median of %v, and at most by %v\n", messages,
		late[messages/2].Round(time.Millisecond), slices.Max(late).Round(time.Millisecond))
	return nil
}
