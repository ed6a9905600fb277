package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftmq/jepsen/workload"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// redeliveries prints how long after its invisible time a message reaches a receive that waits. Each of some groups
// takes the only message of a topic and does not acknowledge it.
func redeliveries(ctx context.Context, addrs []string, c *client.Client) error {
	const lateTopic = "late"
	if err := workload.CreateTopic(ctx, addrs, lateTopic, 1); err != nil {
		return err
	}
	sender := workload.NewRawSender(addrs, lateTopic, lateTopic, 0)
	defer sender.Close()
	if _, err := sender.Send(ctx, workload.NewMessage("m", 1024)); err != nil {
		return err
	}
	late := make([]time.Duration, 100)
	_, _, err := measure(len(late), func(i int) (int, error) {
		time.Sleep(rand.N(3 * time.Second))
		h := remoting.PopHeader{ConsumerGroup: fmt.Sprint("late", i), Topic: lateTopic, MaxMsgNums: 1, FromFirst: true}
		h.InvisibleTime, h.PollTime = 1000, 15_000
		var due time.Time
		for range 2 {
			cmd := &remoting.Command{Code: remoting.RequestPopMessage}
			h.Encode(cmd)
			resp, err := call(ctx, c, cmd, remoting.ResponsePollingTimeout)
			var got remoting.PopResponseHeader
			if resp == nil || got.Decode(resp) != nil {
				return 0, errors.Join(errors.New("a message did not come again"), err)
			}
			late[i], due = time.Since(due), time.UnixMilli(got.PopTime+got.InvisibleTime)
			h.InvisibleTime = time.Hour.Milliseconds()
		}
		return 1, nil
	})
	if slices.Sort(late); err == nil {
		fmt.Printf("%d redeliveries were late by a median of %v, and at most by %v\n", len(late),
			late[len(late)/2].Round(time.Millisecond), slices.Max(late).Round(time.Millisecond))
	}
	return err
}
