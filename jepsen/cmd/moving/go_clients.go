package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

// started is where the times in the bodies begin.
var started = time.Now()

// startGoClients starts a stock producer, a push consumer and a broadcasting consumer of the Go client.
func (s *site) startGoClients(topic string) {
	rlog.SetLogLevel("warn")
	s.must(rlog.SetOutputPath("go-clients.log"))
	s.startGoConsumer(topic, topic+"-go", consumer.Clustering)
	s.startGoConsumer(topic, topic+"-go-broadcasting", consumer.BroadCasting)
	p, err := producer.NewDefaultProducer(producer.WithNameServer(s.host.nameServers),
		producer.WithInstanceName("go-producer"), producer.WithSendMsgTimeout(20*time.Second))
	s.must(err)
	s.must(p.Start())
	ctx, stop := context.WithCancel(s.ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		for number := 0; ctx.Err() == nil; number++ {
			body := fmt.Append(nil, number, time.Since(started).Nanoseconds())
			if _, err := p.SendSync(s.ctx, primitive.NewMessage(topic, body)); err != nil {
				s.ledger.failed(failure{topic, time.Now(), 1, err.Error()})
			} else {
				s.ledger.sent(topic, number, 1, acknowledged)
			}
			time.Sleep(200 * time.Millisecond)
		}
	})
	s.apps.stopGo = func() {
		stop()
		sending.Wait()
	}
}

func (s *site) startGoConsumer(topic, group string, model consumer.MessageModel) {
	s.ledger.subscribe(group, topic, false)
	c, err := consumer.NewPushConsumer(consumer.WithNameServer(s.host.nameServers), consumer.WithGroupName(group),
		consumer.WithInstance(group), consumer.WithConsumerModel(model))
	s.must(err)
	take := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, m := range messages {
			var number int
			var due int64
			_, err := fmt.Sscan(string(m.Body), &number, &due)
			s.must(err)
			s.ledger.got(group, number, time.Since(started)-time.Duration(due))
		}
		return consumer.ConsumeSuccess, nil
	}
	s.must(c.Subscribe(topic, consumer.MessageSelector{}, take))
	s.must(c.Start())
}
