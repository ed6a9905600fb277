package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	remoting "github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// startGoRemoting starts a push consumer of Go's remoting client, which begins at the first message.
func (m *member) startGoRemoting() (stop, cut func()) {
	r := m.run
	model, later := remoting.Clustering, remoting.ConsumeRetryLater
	if m.broadcasts {
		model = remoting.BroadCasting
	}
	if m.kind == goRemotingOrderly {
		later = remoting.SuspendCurrentQueueAMoment
	}
	client, err := remoting.NewPushConsumer(
		remoting.WithNameServer(strings.Split(m.nameServers(), ";")),
		remoting.WithGroupName(r.full(m.group)),
		remoting.WithInstance(fmt.Sprint("go", r.java.numbers.Add(1))),
		remoting.WithConsumerModel(model),
		remoting.WithConsumerOrder(m.kind == goRemotingOrderly),
		remoting.WithConsumeFromWhere(remoting.ConsumeFromFirstOffset),
	)
	r.must(err, "a consumer of Go's remoting client")
	listen := func(_ context.Context, batch ...*primitive.MessageExt) (remoting.ConsumeResult, error) {
		if m.handle(&delivery{}, batch[0].Topic, string(batch[0].Body)) != succeed {
			time.Sleep(time.Second) // An orderly consumer would repeat the message at once.
			return later, nil
		}
		return remoting.ConsumeSuccess, nil
	}
	for _, topic := range m.topics {
		selector := remoting.MessageSelector{Type: remoting.TAG, Expression: m.tag}
		r.must(client.Subscribe(r.full(topic), selector, listen), "a subscription")
	}
	r.must(client.Start(), "the start of a consumer")
	return func() { _ = client.Shutdown() }, func() {}
}
