package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// The clients use Apache's generated code. Its SDK subscribes to one name in a call, and acknowledges one message in a
// call, which would take too long for a million names.

const (
	callTimeout = 3 * time.Second
	pollTime    = 5 * time.Second
	invisible   = 10 * time.Second
)

// endpoints has a connection to each node. All calls go to one node, until a call to that node fails.
type endpoints struct {
	conns     []*grpc.ClientConn
	current   atomic.Int64
	lastError atomic.Pointer[error]
}

func dial(addrs []string, first int) (*endpoints, error) {
	e := &endpoints{}
	e.current.Store(int64(first))
	e.lastError.Store(new(error))
	again := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: callTimeout}
	again.Backoff.MaxDelay = time.Second
	for _, addr := range addrs {
		conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithNoProxy(), grpc.WithConnectParams(again),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			e.close()
			return nil, err
		}
		e.conns = append(e.conns, conn)
	}
	return e, nil
}

func (e *endpoints) close() {
	for _, conn := range e.conns {
		_ = conn.Close() // It fails only if it is closed already.
	}
}

// client is a producer or a consumer.
type client struct {
	*application
	id string
}

type service = pb.MessagingServiceClient

// response is what all responses have.
type response interface{ GetStatus() *pb.Status }

func (c client) signed(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", c.id, "x-mq-language", "GO",
		"x-mq-client-version", "5.1.4")
}

// call repeats a request until it succeeds. A message whose handle has become void comes again.
func (c client) call(
	ctx context.Context, wait time.Duration, f func(context.Context, service) (response, error),
) error {
	return persist(ctx, func() error {
		try, cancel := context.WithTimeout(c.signed(ctx), wait+callTimeout)
		defer cancel()
		at := c.current.Load()
		r, err := f(try, pb.NewMessagingServiceClient(c.conns[at]))
		if err == nil {
			err = errorOf(r.GetStatus())
		} else if ctx.Err() == nil {
			c.current.CompareAndSwap(at, (at+1)%int64(len(c.conns)))
		}
		if err != nil && ctx.Err() == nil {
			c.lastError.Store(&err)
		}
		return err
	})
}

func errorOf(status *pb.Status) error {
	switch status.GetCode() {
	case pb.Code_OK, pb.Code_MESSAGE_NOT_FOUND, pb.Code_INVALID_RECEIPT_HANDLE, pb.Code_MULTIPLE_RESULTS:
		return nil
	}
	return fmt.Errorf("%s: %s", status.GetCode(), status.GetMessage())
}

func (c client) send(ctx context.Context, name string, body []byte) error {
	system := &pb.SystemProperties{MessageId: rand.Text(), BornTimestamp: timestamppb.Now()}
	if c.fifo {
		system.MessageGroup = &name
	} else {
		system.LiteTopic = &name
	}
	request := &pb.SendMessageRequest{Messages: []*pb.Message{{Topic: c.name, SystemProperties: system, Body: body}}}
	return c.call(ctx, 0, func(ctx context.Context, s service) (response, error) { return s.SendMessage(ctx, request) })
}

func (c client) kind() pb.ClientType {
	if c.fifo {
		return pb.ClientType_PUSH_CONSUMER
	}
	return pb.ClientType_LITE_PUSH_CONSUMER
}

var everything = &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: "*"}

// introduce reports a consumer's settings, on a stream that stays open until ctx ends.
func (c client) introduce(ctx context.Context) error {
	subscription := &pb.Subscription{Group: c.name, LongPollingTimeout: durationpb.New(pollTime)}
	subscription.Subscriptions = []*pb.SubscriptionEntry{{Topic: c.name, Expression: everything}}
	settings := &pb.Settings{ClientType: new(c.kind()), RequestTimeout: durationpb.New(callTimeout)}
	settings.PubSub = &pb.Settings_Subscription{Subscription: subscription}
	return c.call(ctx, 0, func(_ context.Context, s service) (response, error) {
		stream, err := s.Telemetry(c.signed(ctx))
		if err != nil {
			return nil, err
		}
		err = stream.Send(&pb.TelemetryCommand{Command: &pb.TelemetryCommand_Settings{Settings: settings}})
		if err != nil {
			return nil, err
		}
		return stream.Recv()
	})
}

// sync sends a heartbeat, and the whole set of names if the consumer has names.
func (c client) sync(ctx context.Context, names []string) error {
	err := c.call(ctx, 0, func(ctx context.Context, s service) (response, error) {
		return s.Heartbeat(ctx, &pb.HeartbeatRequest{Group: c.name, ClientType: c.kind()})
	})
	if err != nil || len(names) == 0 {
		return err
	}
	request := &pb.SyncLiteSubscriptionRequest{Topic: c.name, Group: c.name, LiteTopicSet: names}
	request.Action = pb.LiteSubscriptionAction_COMPLETE_ADD
	return c.call(ctx, pollTime, func(ctx context.Context, s service) (response, error) {
		return s.SyncLiteSubscription(ctx, request)
	})
}

func (c client) receive(ctx context.Context) (batch []*pb.Message, _ error) {
	request := &pb.ReceiveMessageRequest{
		Group:              c.name,
		MessageQueue:       &pb.MessageQueue{Topic: c.name, Id: -1, Broker: &pb.Broker{Name: c.brokerName}},
		FilterExpression:   everything,
		BatchSize:          32,
		InvisibleDuration:  durationpb.New(invisible),
		LongPollingTimeout: durationpb.New(pollTime),
		AttemptId:          new(rand.Text()),
	}
	err := c.call(ctx, pollTime, func(ctx context.Context, s service) (response, error) {
		batch = nil
		var status *pb.Status
		stream, err := s.ReceiveMessage(ctx, request)
		for err == nil {
			var part *pb.ReceiveMessageResponse
			part, err = stream.Recv()
			if m := part.GetMessage(); m != nil {
				batch = append(batch, m)
			}
			status = cmp.Or(status, part.GetStatus())
		}
		if !errors.Is(err, io.EOF) {
			return nil, err
		}
		return &pb.ReceiveMessageResponse{Content: &pb.ReceiveMessageResponse_Status{Status: status}}, nil
	})
	return batch, err
}

func (c client) acknowledge(ctx context.Context, batch []*pb.Message) error {
	request := &pb.AckMessageRequest{Group: c.name, Topic: c.name}
	for _, m := range batch {
		p := m.SystemProperties
		entry := &pb.AckMessageEntry{MessageId: p.MessageId, ReceiptHandle: p.GetReceiptHandle()}
		entry.LiteTopic = p.LiteTopic
		request.Entries = append(request.Entries, entry)
	}
	return c.call(ctx, 0, func(ctx context.Context, s service) (response, error) { return s.AckMessage(ctx, request) })
}
