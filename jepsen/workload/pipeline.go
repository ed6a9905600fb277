package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/jepsen/history"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// pipelineDepth is how many sends of one connection may wait for their responses.
	pipelineDepth = 256
	// gatewayResponds is longer than a pull may wait at a leader, through a fault, and then in a gateway.
	gatewayResponds = 20 * time.Second
)

// pipeline is the i-th producer that does not wait for responses. Each of its connections is a process in the history,
// because only the sends of one connection have an order.
func (w *Queue) pipeline(ctx context.Context, i int) {
	addrs := w.cluster.BrokerAddrs()
	for n := 1; sleep(ctx, w.cfg.Pause); n++ {
		conn, err := client.Dial(ctx, addrs[i%len(addrs)])
		if err != nil {
			continue
		}
		process, queue := fmt.Sprint(producerName(i), ".", n), int32(i%w.cfg.Queues)
		var pulling sync.WaitGroup
		pulling.Go(func() { w.keepPulling(ctx, conn, process, queue) })
		w.keepSending(ctx, conn, process, queue)
		pulling.Wait()
		_ = conn.Close()
	}
}

// keepSending sends each message once, without waiting for the responses to earlier messages.
func (w *Queue) keepSending(ctx context.Context, conn *client.Client, process string, queue int32) {
	var open sync.WaitGroup
	places := make(chan struct{}, pipelineDepth)
	every := time.Duration(float64(w.cfg.Producers) / w.cfg.Rate * float64(time.Second))
	for n := 1; conn.Err() == nil && sleep(ctx, every); n++ {
		select {
		case places <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		m := NewMessage(fmt.Sprint(process, "-", n), w.cfg.BodySize)
		m.UniqKey = m.Value
		ops := w.begin(process, []*Message{m})
		ops[0].Attempts, ops[0].UniqKey = 1, m.UniqKey
		open.Add(1)
		conn.Go(sendRequest(w.cfg.Topic, "jepsen-pipeline", queue, m), func(resp *remoting.Command, err error) {
			defer open.Done()
			<-places
			w.endSend(ops[0], resp, err)
		})
	}
	giveUp := time.AfterFunc(gatewayResponds, func() { _ = conn.Close() })
	defer giveUp.Stop()
	open.Wait()
}

func (w *Queue) endSend(op *history.Op, resp *remoting.Command, err error) {
	defer w.rec.End(op)
	var ack Ack
	if err == nil {
		ack, err = sendAnswer(resp, "")
	}
	if err == nil {
		w.acknowledged([]*history.Op{op}, ack)
		return
	}
	op.Error = err.Error()
	if errors.Is(err, ErrRefused) {
		op.Outcome, op.Refused = history.Fail, 1
	}
}

// keepPulling keeps a pull waiting at the end of a queue, and records whether each pull gets any response.
func (w *Queue) keepPulling(ctx context.Context, conn *client.Client, process string, queue int32) {
	for offset := int64(0); ctx.Err() == nil && conn.Err() == nil; {
		op := w.rec.Begin(history.Op{Kind: history.Pull, Process: process, Queue: queue, Offset: offset})
		waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), gatewayResponds)
		p, err := pullUntil(waiting, conn, "jepsen-pipeline", w.cfg.Topic, queue, offset, true)
		switch {
		case err == nil:
			op.Outcome, offset = history.OK, p.max
		case waiting.Err() == nil:
			op.Outcome, op.Error = history.Fail, err.Error()
			sleep(ctx, w.cfg.Pause)
		}
		cancel()
		w.rec.End(op)
	}
}
