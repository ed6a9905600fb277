package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

const (
	// receiveWait is the shortest wait of a receive that RocketMQ's proxy accepts.
	receiveWait  = 5 * time.Second
	receiveBatch = 32
)

// application is a producer and a consumer of a new topic. Each message is sent and acknowledged by its own call.
type application interface {
	send(ctx context.Context, body []byte) error
	// receive waits for one batch, and reports each acknowledgement that the server has confirmed.
	receive(ctx context.Context, most int, confirmed func()) error
	// listen starts a consumer that acknowledges each message after its listener has returned.
	listen(listener func(body []byte)) error
	close()
}

// opener creates a topic, and connects an application to the leader or to a follower.
type opener func(ctx context.Context, topic string, follower bool) (application, error)

// sdkApplication uses Apache's gRPC SDK for Go. Its consumer groups are named after the topic.
type sdkApplication struct {
	endpoint, topic string
	producer        rocketmq.Producer
	simple          rocketmq.SimpleConsumer
	push            rocketmq.PushConsumer // nil until listen
}

// checkAcknowledgements makes a refused acknowledgement an error. The SDK's simple consumer ignores the status.
func checkAcknowledgements() {
	dial := rocketmq.NewRpcClient
	checking := rocketmq.WithRpcClientConnOption(rocketmq.WithDialOptions(grpc.WithChainUnaryInterceptor(checkStatus)))
	rocketmq.NewRpcClient = func(target string, options ...rocketmq.RpcClientOption) (rocketmq.RpcClient, error) {
		return dial(target, append(options, checking)...)
	}
}

func checkStatus(
	ctx context.Context, method string, request, response any, conn *grpc.ClientConn, call grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	err := call(ctx, method, request, response, conn, options...)
	if ack, ok := response.(*pb.AckMessageResponse); ok && err == nil && ack.GetStatus().GetCode() != pb.Code_OK {
		return fmt.Errorf("an acknowledgement was refused: %v", ack.GetStatus())
	}
	return err
}

func openSDK(endpoint, topic string) (_ application, err error) {
	a := &sdkApplication{endpoint: endpoint, topic: topic}
	if a.producer, err = rocketmq.NewProducer(a.config(""), rocketmq.WithTopics(topic)); err != nil {
		return nil, err
	}
	const unlimited = 1 << 16 // By default, the SDK lets only 20 threads receive at once.
	a.simple, err = rocketmq.NewSimpleConsumer(a.config(topic+"-simple"), rocketmq.WithSimpleAwaitDuration(receiveWait),
		rocketmq.WithSimpleReceiveRateLimit(unlimited), rocketmq.WithSimpleSubscriptionExpressions(a.subscriptions()))
	if err != nil {
		return nil, err
	}
	var starting errgroup.Group
	starting.Go(a.producer.Start)
	starting.Go(a.simple.Start)
	return a, starting.Wait()
}

func (a *sdkApplication) config(group string) *rocketmq.Config {
	return &rocketmq.Config{Endpoint: a.endpoint, ConsumerGroup: group, Credentials: &credentials.SessionCredentials{}}
}

func (a *sdkApplication) subscriptions() map[string]*rocketmq.FilterExpression {
	return map[string]*rocketmq.FilterExpression{a.topic: rocketmq.SUB_ALL}
}

func (a *sdkApplication) send(ctx context.Context, body []byte) error {
	_, err := a.producer.Send(ctx, &rocketmq.Message{Topic: a.topic, Body: body})
	return err
}

func (a *sdkApplication) receive(ctx context.Context, most int, confirmed func()) error {
	messages, err := a.simple.Receive(ctx, int32(most), time.Minute)
	if status, ok := errors.AsType[*rocketmq.ErrRpcStatus](err); ok && status.Code == int32(pb.Code_MESSAGE_NOT_FOUND) {
		return nil
	}
	for _, message := range messages {
		if err := a.simple.Ack(ctx, message); err != nil {
			return err
		}
		confirmed()
	}
	return err
}

func (a *sdkApplication) listen(listener func([]byte)) (err error) {
	consume := func(message *rocketmq.MessageView) rocketmq.ConsumerResult {
		listener(message.GetBody())
		return rocketmq.SUCCESS
	}
	a.push, err = rocketmq.NewPushConsumer(a.config(a.topic),
		rocketmq.WithPushSubscriptionExpressions(a.subscriptions()),
		rocketmq.WithPushMessageListener(&rocketmq.FuncMessageListener{Consume: consume}))
	if err != nil {
		return err
	}
	return a.push.Start()
}

// close ignores errors, because the turn has its figures already.
func (a *sdkApplication) close() {
	_ = a.producer.GracefulStop()
	_ = a.simple.GracefulStop()
	if a.push != nil {
		go func() { _ = a.push.GracefulStop() }() // It waits for the end of a long poll.
	}
}

// natsApplication has a stream and a durable consumer, each with three replicas.
type natsApplication struct {
	topic     string
	client    jetstream.JetStream
	consumer  jetstream.Consumer
	consuming jetstream.ConsumeContext // nil until listen
}

// openNATS connects to the leader of a stream.
func openNATS(ctx context.Context, url, topic string) (application, error) {
	connection, err := nats.Connect(url)
	if err != nil {
		return nil, err
	}
	a := &natsApplication{topic: topic, client: must(jetstream.New(connection))}
	a.consumer, err = a.client.CreateConsumer(ctx, topic, jetstream.ConsumerConfig{
		Durable:       topic,
		AckPolicy:     jetstream.AckExplicitPolicy,
		MaxAckPending: -1,
	})
	if err != nil {
		connection.Close()
	}
	return a, err
}

func (a *natsApplication) send(ctx context.Context, body []byte) error {
	_, err := a.client.Publish(ctx, a.topic, body)
	return err
}

func (a *natsApplication) receive(ctx context.Context, most int, confirmed func()) error {
	batch, err := a.consumer.Fetch(most, jetstream.FetchMaxWait(receiveWait))
	if err != nil {
		return err
	}
	for message := range batch.Messages() {
		if err := message.DoubleAck(ctx); err != nil {
			return err
		}
		confirmed()
	}
	return batch.Error()
}

func (a *natsApplication) listen(listener func([]byte)) (err error) {
	a.consuming, err = a.consumer.Consume(func(message jetstream.Msg) {
		listener(message.Data())
		_ = message.Ack() // It fails only without a connection, and the sends then fail too.
	})
	return err
}

func (a *natsApplication) close() {
	if a.consuming != nil {
		a.consuming.Stop()
	}
	a.client.Conn().Close()
}
