// Command pop compares POP with pulling on three nodes of this machine. In each turn a new group reads the same
// messages in batches of 32, first by pulling with commits, then by popping with one acknowledgement per batch.
// At the end it measures how late messages come again.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	topic  = "popbench"
	queues = 8
	batch  = 32
)

func main() {
	binary := flag.String("binary", "bin/raftmq", "the raftmq executable")
	turns := flag.Int("turns", 7, "how often each way is measured")
	fill := flag.Duration("fill", 3*time.Second, "for how long messages of 1 KiB are sent before the first turn")
	consumers := flag.Int("consumers", 64, "how many consumers pop; each queue has one that pulls")
	flag.Parse()
	if err := run(context.Background(), *binary, *turns, *fill, *consumers); err != nil {
		fmt.Fprintln(os.Stderr, "pop:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, binary string, turns int, fill time.Duration, consumers int) error {
	dir, err := os.MkdirTemp("", "raftmq-popbench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := cluster.Start(ctx, cluster.Config{Dir: dir, Binary: binary})
	if err != nil {
		return err
	}
	defer c.Close()
	leader, err := c.WaitServing(ctx)
	if err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, binary, "bench", "-n", strings.Join(c.ClientAddrs(), ";"), "--create",
		"--topic", topic, "--batch", "32", "--in-flight", "8", "--warmup", "0s", "--duration",
		fill.String()).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	conns := make([]*client.Client, queues)
	for i := range conns {
		if conns[i], err = leader.Dial(ctx); err != nil {
			return err
		}
		defer conns[i].Close()
	}
	var ratios []float64
	for turn := range max(turns, 1) {
		pulled, pulls, pullErr := measure(queues, func(i int) (int, error) {
			return pullAll(ctx, conns[i], fmt.Sprint("pull", turn), i)
		})
		popped, pops, popErr := measure(consumers, func(i int) (int, error) {
			return popAll(ctx, conns[i%queues], fmt.Sprint("pop", turn))
		})
		if err := errors.Join(pullErr, popErr); err != nil || pulled != popped {
			return fmt.Errorf("%d messages were pulled and %d popped: %w", pulled, popped, err)
		}
		ratios = append(ratios, pops/pulls)
		fmt.Printf("%d messages: pull %.0f/s, POP %.0f/s, POP ÷ pull %.2f\n", pulled, pulls, pops, pops/pulls)
	}
	slices.Sort(ratios)
	fmt.Printf("median of POP ÷ pull: %.2f\n", ratios[len(ratios)/2])
	return redeliveries(ctx, c.ClientAddrs(), conns[0])
}

// measure runs consumers until each is done, and returns how many messages they have got, in all and per second.
func measure(consumers int, consume func(i int) (int, error)) (messages int64, rate float64, err error) {
	var total atomic.Int64
	var wg sync.WaitGroup
	errs, began := make([]error, consumers), time.Now()
	for i := range consumers {
		wg.Go(func() {
			var n int
			n, errs[i] = consume(i)
			total.Add(int64(n))
		})
	}
	wg.Wait()
	return total.Load(), float64(total.Load()) / time.Since(began).Seconds(), errors.Join(errs...)
}

// call returns nil at the code that ends the reading.
func call(ctx context.Context, c *client.Client, cmd *remoting.Command, end int32) (*remoting.Command, error) {
	resp, err := c.Invoke(ctx, cmd)
	switch {
	case err != nil || resp.Code == end:
		return nil, err
	case resp.Code != remoting.ResponseSuccess || resp.Remark == remoting.RemarkStaleAck:
		return nil, fmt.Errorf("request %d answered %d: %s", cmd.Code, resp.Code, resp.Remark)
	}
	return resp, nil
}

func records(body []byte) (all []record.View) {
	for len(body) > 0 {
		n := record.View(body).Size()
		all, body = append(all, body[:n]), body[n:]
	}
	return all
}

func pullAll(ctx context.Context, c *client.Client, group string, queue int) (n int, err error) {
	for {
		cmd := &remoting.Command{Code: remoting.RequestPullMessage}
		for _, kv := range [][2]string{{"consumerGroup", group}, {"topic", topic}, {"queueId", strconv.Itoa(queue)},
			{"queueOffset", strconv.Itoa(n)}, {"commitOffset", strconv.Itoa(n)}, {"maxMsgNums", strconv.Itoa(batch)},
			{"sysFlag", strconv.Itoa(int(remoting.PullFlagCommitOffset | remoting.PullFlagSubscription))},
			{"subscription", "*"}} {
			cmd.Set(kv[0], kv[1])
		}
		resp, err := call(ctx, c, cmd, remoting.ResponsePullNotFound)
		if resp == nil {
			return n, err
		}
		n += len(records(resp.Body))
	}
}

func popAll(ctx context.Context, c *client.Client, group string) (n int, err error) {
	h := remoting.PopHeader{ConsumerGroup: group, Topic: topic, QueueID: -1, MaxMsgNums: batch, FromFirst: true}
	h.InvisibleTime = time.Minute.Milliseconds()
	for {
		cmd := &remoting.Command{Code: remoting.RequestPopMessage}
		h.Encode(cmd)
		resp, err := call(ctx, c, cmd, remoting.ResponsePollingTimeout)
		if resp == nil {
			return n, err
		}
		var got remoting.PopResponseHeader
		if err := got.Decode(resp); err != nil {
			return n, err
		}
		var acks []remoting.BatchAck
		for _, v := range records(resp.Body) {
			if n++; len(acks) == 0 || acks[len(acks)-1].QueueID != v.QueueID() {
				acks = append(acks, remoting.BatchAck{
					ConsumerGroup: group,
					Topic:         topic,
					Retry:         "0",
					StartOffset:   v.QueueOffset(),
					QueueID:       v.QueueID(),
					PopTime:       got.PopTime,
					InvisibleTime: got.InvisibleTime,
				})
			}
			acks[len(acks)-1].Add(v.QueueOffset())
		}
		cmd = &remoting.Command{Code: remoting.RequestBatchAckMessage, Body: (&remoting.BatchAcks{Acks: acks}).Encode()}
		if _, err := call(ctx, c, cmd, -1); err != nil {
			return n, err
		}
	}
}
