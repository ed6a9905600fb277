package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"golang.org/x/sync/errgroup"
)

const (
	popGroup = "backlog-pop"
	// Each receive waits for two commits, so it takes many to read as fast as a few pulls do.
	popConnections, popsPerConnection = 4, 12
)

// popBacklog receives batches of 32, and acknowledges each with one request.
func popBacklog(ctx context.Context, b broker) (float64, error) {
	leader, err := leaderOf(ctx, b.nameServer, backlogTopic)
	if err != nil {
		return 0, err
	}
	var received atomic.Int64
	consumers, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for range popConnections {
		c, err := client.Dial(ctx, leader)
		if err != nil {
			return 0, err
		}
		defer c.Close()
		for range popsPerConnection {
			consumers.Go(func() error {
				for time.Since(began) < b.duration {
					n, err := popAndAck(ctx, c)
					if err != nil {
						return err
					}
					received.Add(n)
				}
				return nil
			})
		}
	}
	err = consumers.Wait()
	return float64(received.Load()) / time.Since(began).Seconds(), err
}

func leaderOf(ctx context.Context, nameServer, topic string) (string, error) {
	c, err := client.Dial(ctx, nameServer)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ask := &remoting.Command{Code: remoting.RequestGetRouteInfoByTopic}
	ask.Set("topic", topic)
	answer, err := invoke(ctx, c, ask)
	if err != nil {
		return "", err
	}
	var route remoting.TopicRouteData
	if err := route.Decode(answer.Body); err != nil {
		return "", err
	}
	for _, q := range route.QueueDatas {
		if leader, ok := route.Leader(q.BrokerName); ok {
			return leader, nil
		}
	}
	return "", errors.New("the route has no leader")
}

func popAndAck(ctx context.Context, c *client.Client) (messages int64, err error) {
	h := remoting.PopHeader{ConsumerGroup: popGroup, Topic: backlogTopic, QueueID: -1, MaxMsgNums: 32, FromFirst: true}
	h.InvisibleTime, h.PollTime = time.Minute.Milliseconds(), time.Second.Milliseconds()
	pop := &remoting.Command{Code: remoting.RequestPopMessage}
	h.Encode(pop)
	answer, err := invoke(ctx, c, pop)
	if err != nil {
		return 0, err
	}
	var got remoting.PopResponseHeader
	if err := got.Decode(answer); err != nil {
		return 0, err
	}
	var acks []remoting.BatchAck
	for body := answer.Body; len(body) > 0; body = body[record.View(body).Size():] {
		v := record.View(body)
		if messages++; len(acks) == 0 || acks[len(acks)-1].QueueID != v.QueueID() {
			acks = append(acks, remoting.BatchAck{
				ConsumerGroup: popGroup,
				Topic:         backlogTopic,
				Retry:         "0",
				StartOffset:   v.QueueOffset(),
				QueueID:       v.QueueID(),
				PopTime:       got.PopTime,
				InvisibleTime: got.InvisibleTime,
			})
		}
		acks[len(acks)-1].Add(v.QueueOffset())
	}
	ack := &remoting.Command{Code: remoting.RequestBatchAckMessage, Body: (&remoting.BatchAcks{Acks: acks}).Encode()}
	_, err = invoke(ctx, c, ack)
	return messages, err
}

// invoke wants a success. A backlog that ends before the turn does is a failure too.
func invoke(ctx context.Context, c *client.Client, cmd *remoting.Command) (*remoting.Command, error) {
	answer, err := c.Invoke(ctx, cmd)
	if err == nil && answer.Code != remoting.ResponseSuccess {
		err = fmt.Errorf("request %d was answered with %d: %s", cmd.Code, answer.Code, answer.Remark)
	}
	return answer, err
}
