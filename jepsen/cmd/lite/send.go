package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// produce sends to the active streams in turn for as long as a call runs, and then waits for the listeners. A rate of 0
// stands for as many messages per second as possible.
func (a *application) produce(ctx context.Context, rate int, meanwhile func() error) error {
	sending, stop := context.WithCancel(ctx)
	start, sent := time.Now(), make(chan error, 1)
	go func() {
		sent <- inParallel(a.senders, func(sender int) error { return a.sendFrom(sending, ctx, sender, start, rate) })
	}()
	err := meanwhile()
	stop()
	if err = errors.Join(err, <-sent); err != nil {
		return err
	}
	return a.drain(ctx)
}

// sendFrom is one sender, which has its own streams. It finishes its last send even when it is stopped.
func (a *application) sendFrom(sending, ctx context.Context, sender int, start time.Time, rate int) error {
	c, padding := client{a, a.name.Name + "-producer"}, make([]byte, max(a.size-headSize, 0))
	_, _ = rand.Read(padding) // It never fails.
	for n := sender; ; n += a.senders {
		due := time.Now()
		if rate > 0 {
			due = start.Add(time.Duration(n) * time.Second / time.Duration(rate))
			sleep(sending, time.Until(due))
		}
		if sending.Err() != nil {
			return nil
		}
		if sender+a.cursors[sender] >= a.active {
			a.cursors[sender] = 0
		}
		stream := sender + a.cursors[sender]
		a.cursors[sender] += a.senders
		if err := c.send(ctx, nameOf(stream), bodyOf(a.ledger.Next(stream), due, padding)); err != nil {
			return fmt.Errorf("a send to %s: %w", a.name.Name, err)
		}
		a.ledger.Acknowledge(stream)
	}
}

// fill sends one small message to each lite topic of the nodes, in batches over remoting, and waits for the listeners.
func (a *application) fill(ctx context.Context) error {
	const batchSize, inFlight = 250, 2
	leader, err := a.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	a.current.Store(int64(leader.Index - 1))
	conn, err := leader.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	err = inParallel(inFlight, func(sender int) error {
		for from := sender * batchSize; from < a.names; from += inFlight * batchSize {
			to := min(from+batchSize, a.names)
			resp, err := conn.Invoke(ctx, a.batch(from, to, from/batchSize%queues))
			if err != nil {
				return err
			}
			if resp.Code != remoting.ResponseSuccess {
				return fmt.Errorf("a batch got code %d: %s", resp.Code, resp.Remark)
			}
			for stream := from; stream < to; stream++ {
				a.ledger.Acknowledge(stream)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return a.drain(ctx)
}

func (a *application) batch(from, to, queue int) *remoting.Command {
	cmd := &remoting.Command{Code: remoting.RequestSendBatchMessage}
	for _, f := range [][2]string{{"a", "bench"}, {"b", a.name.Name}, {"c", record.AutoCreateTopic}, {"d", "4"},
		{"e", strconv.Itoa(queue)}, {"f", "0"}, {"g", "1"}, {"h", "0"}, {"m", "true"}} {
		cmd.Set(f[0], f[1])
	}
	for stream := from; stream < to; stream++ {
		entry := record.BatchEntry{Body: bodyOf(a.ledger.Next(stream), time.Now(), nil)}
		entry.Properties = record.AppendProperty(nil, record.PropertyLiteTopic, nameOf(stream))
		cmd.Body = record.AppendBatchEntry(cmd.Body, entry)
	}
	return cmd
}
