package main

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"raftmq/jepsen/workload"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

// startGo starts Go's remoting clients and Go's gRPC SDK on both sides.
func (s *site) startGo(ctx context.Context) error {
	err := errors.Join(workload.StockLog(filepath.Join(s.dir, "go-client.log")), os.Setenv(sdk.CLIENT_LOG_ROOT, s.dir))
	sdk.ResetLogger()
	for _, side := range s.sides() {
		side.consumers = append(side.consumers, "go", "grpc")
		err = errors.Join(err, side.startProducers(ctx), side.startConsumer(), side.startGRPCProducer(ctx),
			side.startGRPCConsumer(ctx, homeTopic), side.startGRPCConsumer(ctx, spreadTopic))
	}
	return err
}

// randomBody returns bytes that no client can compress.
func randomBody(bytes int) []byte {
	body := make([]byte, bytes)
	_, _ = rand.Read(body) // It never fails.
	return body
}

func (s *side) newProducer(name string) (rocketmq.Producer, error) {
	p, err := rocketmq.NewProducer(producer.WithNameServer(s.nameServers),
		producer.WithGroupName(s.own(name)), producer.WithInstanceName(s.own(name)))
	if err != nil {
		return nil, err
	}
	return p, p.Start()
}

func (s *side) startProducers(ctx context.Context) error {
	p, err := s.newProducer("go-producer")
	message := func(topic, key string, bytes int) *primitive.Message {
		return primitive.NewMessage(topic, randomBody(bytes)).WithKeys([]string{key})
	}
	s.producers["go-sync"] = func(topic, key string, bytes int) {
		_, err := p.SendSync(ctx, message(topic, key, bytes))
		s.ended(key, err)
	}
	s.producers["go-new"] = func(topic, key string, bytes int) {
		fresh, err := s.newProducer(key)
		if err == nil {
			defer fresh.Shutdown()
			_, err = fresh.SendSync(ctx, message(topic, key, bytes))
		}
		s.ended(key, err)
	}
	oneWay, oneWayErr := s.newProducer("go-one-way")
	s.producers["go-one-way"] = func(topic, key string, bytes int) {
		s.ended(key, oneWay.SendOneWay(ctx, message(topic, key, bytes)))
	}
	return errors.Join(err, oneWayErr)
}

func (s *side) startConsumer() error {
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(s.nameServers), consumer.WithGroupName(s.own("go")),
		consumer.WithInstance(s.own("go")))
	if err != nil {
		return err
	}
	listener := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, m := range messages {
			s.received("go", strings.TrimSpace(m.GetKeys()))
		}
		return consumer.ConsumeSuccess, nil
	}
	for _, topic := range []string{homeTopic, spreadTopic} {
		if err := c.Subscribe(s.own(topic), consumer.MessageSelector{}, listener); err != nil {
			return err
		}
	}
	return c.Start()
}

func (s *side) grpcConfig(group string) *sdk.Config {
	return &sdk.Config{Endpoint: s.nameServers[0], ConsumerGroup: group, Credentials: &credentials.SessionCredentials{}}
}

func (s *side) startGRPCProducer(ctx context.Context) error {
	p, err := sdk.NewProducer(s.grpcConfig(""), sdk.WithTopics(s.own(homeTopic), s.own(spreadTopic)))
	if err != nil {
		return err
	}
	s.producers["grpc"] = func(topic, key string, bytes int) {
		m := &sdk.Message{Topic: topic, Body: randomBody(bytes)}
		m.SetKeys(key)
		_, err := p.Send(ctx, m)
		s.ended(key, err)
	}
	return p.Start()
}

func (s *side) startGRPCConsumer(ctx context.Context, topic string) error {
	const pollTime, invisibleTime = 30 * time.Second, 20 * time.Second
	c, err := sdk.NewSimpleConsumer(s.grpcConfig(s.own("grpc-"+topic)), sdk.WithSimpleAwaitDuration(pollTime),
		sdk.WithSimpleSubscriptionExpressions(map[string]*sdk.FilterExpression{s.own(topic): sdk.SUB_ALL}))
	if err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	go func() {
		for sleep(ctx, 50*time.Millisecond) {
			messages, _ := c.Receive(ctx, 32, invisibleTime) // An error shows as a missing message.
			for _, m := range messages {
				s.received("grpc", strings.Join(m.GetKeys(), ""))
				go c.Ack(ctx, m)
			}
		}
	}()
	return nil
}
