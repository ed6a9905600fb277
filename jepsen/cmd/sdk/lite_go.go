package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
)

// goDriver is the driver of the SDK for Go.
type goDriver struct {
	endpoints string
	producers map[string]rocketmq.Producer
	consumers map[string]rocketmq.LitePushConsumer
}

func driveGo(endpoints string) {
	d := goDriver{endpoints, map[string]rocketmq.Producer{}, map[string]rocketmq.LitePushConsumer{}}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := d.run(strings.Fields(lines.Text())); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok")
		}
	}
}

func (d goDriver) run(words []string) error {
	switch id := words[1]; words[0] {
	case "send":
		if d.producers[id] == nil {
			d.producers[id] = started(rocketmq.NewProducer(config(d.endpoints, ""), rocketmq.WithTopics(id)))
		}
		m := &rocketmq.Message{Topic: id, Body: []byte(words[3])}
		m.SetLiteTopic(words[2])
		_, err := d.producers[id].Send(context.Background(), m)
		return err
	case "push":
		d.consumers[id] = started(rocketmq.NewLitePushConsumer(config(d.endpoints, words[3]),
			rocketmq.NewLitePushConsumerConfig(words[2], 30*time.Second),
			rocketmq.WithPushMessageListener(liteListener(id))))
		return nil
	case "subscribe":
		return d.consumers[id].SubscribeLite(words[2])
	case "unsubscribe":
		return d.consumers[id].UnSubscribeLite(words[2])
	}
	return errors.ErrUnsupported
}

func liteListener(consumer string) *rocketmq.FuncMessageListener {
	var suspensions atomic.Int32
	return &rocketmq.FuncMessageListener{Consume: func(m *rocketmq.MessageView) rocketmq.ConsumerResult {
		body := string(m.GetBody())
		fmt.Println("got", consumer, m.GetLiteTopic(), body, m.GetDeliveryAttempt(), len(m.GetProperties()))
		switch body {
		case "fail":
			return rocketmq.FAILURE
		case "suspend":
			if suspensions.Add(1) == 1 {
				return rocketmq.NewConsumerResultSuspend(300 * time.Millisecond)
			}
		}
		return rocketmq.SUCCESS
	}}
}
