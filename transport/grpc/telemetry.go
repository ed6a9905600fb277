package grpc

import (
	"errors"
	"io"
	"time"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// maxQueuedCommands bounds the commands that wait for a client to read them.
	maxQueuedCommands = 1024
	// settingsSilence is how long a connection may be idle after a client's settings. A balancer of calls gives the
	// stream a connection of its own, on which nothing moves until the next settings, five minutes later. If it were
	// closed, Go's producer could not be asked about transactions until then.
	settingsSilence = 6 * time.Minute
)

// errMisbound marks the refusal of a consumer that does not fit the lite-parent of its consumer group.
var errMisbound = errors.New("the consumer does not fit its consumer group")

// telemetry serves the stream on which a client gets its settings, and is asked about transactions.
func (c *call) telemetry() (pb.Code, error) {
	err := c.begin()
	if err == nil {
		err = c.access.Wait(0)
	}
	if err != nil {
		return c.endTelemetry(err)
	}
	q := &commandQueue{commands: make(chan *pb.TelemetryCommand, maxQueuedCommands)}
	c.session.attach(q)
	defer c.session.detach(q)
	settings, ended := make(chan *pb.Settings), make(chan error, 1)
	go func() { ended <- c.readSettings(settings) }()
	for {
		select {
		case asked := <-settings:
			answer, err := c.settings(asked)
			if err != nil {
				return c.endTelemetry(err)
			}
			c.connection.conn.AllowSilence(settingsSilence)
			// The Python client takes settings only together with a status.
			command := &pb.TelemetryCommand{
				Status:  statusOf(nil),
				Command: &pb.TelemetryCommand_Settings{Settings: answer},
			}
			if err := c.answer(command); err != nil {
				return pb.Code_OK, err
			}
		case command := <-q.commands:
			q.bytes.Add(-int64(proto.Size(command)))
			if err := c.stream.SendMsg(command); err != nil {
				return pb.Code_OK, err
			}
		case err := <-ended:
			return pb.Code_OK, err
		case <-c.connection.generation.leaving.Done():
			return pb.Code_OK, status.Error(codes.Unavailable, "this node is draining or stopping")
		}
	}
}

// readSettings reads the stream to its end. All else that clients send answers commands which this server never sends.
func (c *call) readSettings(settings chan<- *pb.Settings) error {
	for {
		var command pb.TelemetryCommand
		if _, err := c.read(&command); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if command.GetSettings() == nil {
			continue
		}
		select {
		case settings <- command.GetSettings():
		case <-c.stream.Context().Done():
			return nil
		}
	}
}

// endTelemetry ends the stream with an error of gRPC, since clients look at no other one there.
func (c *call) endTelemetry(err error) (pb.Code, error) {
	result := c.statusOf(err)
	code := codes.InvalidArgument
	switch {
	case result.Code == pb.Code_UNRECOGNIZED_CLIENT_TYPE, errors.Is(err, errMisbound):
		// The client for Node.js opens a failed stream again for ever, and gives up its start only for a status.
		_ = c.stream.SendMsg(&pb.TelemetryCommand{Status: result})
	case result.Code == pb.Code_UNAUTHORIZED:
		code = codes.PermissionDenied
	case result.Code == pb.Code_TOO_MANY_REQUESTS:
		code = codes.ResourceExhausted
	case result.Code >= pb.Code_INTERNAL_ERROR:
		code = codes.Unavailable
	}
	return result.Code, status.Error(code, result.Message)
}

// attach makes a stream the one on which the client gets commands.
func (s *session) attach(q *commandQueue) {
	s.mu.Lock()
	s.commands = q
	s.mu.Unlock()
	s.registerProducer()
}

func (s *session) detach(q *commandQueue) {
	s.mu.Lock()
	if s.commands == q {
		s.commands = nil
	}
	s.mu.Unlock()
	s.registerProducer()
}

// settings completes a client's settings with those of the server.
func (c *call) settings(settings *pb.Settings) (_ *pb.Settings, err error) {
	switch kind := settings.GetClientType(); {
	case kind >= pb.ClientType_PULL_CONSUMER && !isLite(kind):
		err = fail(pb.Code_UNRECOGNIZED_CLIENT_TYPE, "clients of type %s are not supported", kind)
	case settings.GetPublishing() != nil:
		err = c.producerSettings(settings)
	case settings.GetSubscription() != nil:
		err = c.consumerSettings(settings)
	default:
		err = fail(pb.Code_UNRECOGNIZED_CLIENT_TYPE, "the settings are neither a producer's nor a consumer's")
	}
	settings.Metric = &pb.Metric{}
	return settings, err
}

func (c *call) producerSettings(settings *pb.Settings) error {
	publishing := settings.GetPublishing()
	if len(publishing.Topics) > maxTopics {
		return fail(pb.Code_BAD_REQUEST, "the producer has %d topics, allowed are %d", len(publishing.Topics),
			maxTopics)
	}
	topics := make([]string, len(publishing.Topics))
	for i, topic := range publishing.Topics {
		var err error
		if topics[i], err = topicName(topic); err != nil {
			return err
		}
	}
	c.session.publishes(topics...)
	publishing.MaxBodySize, publishing.ValidateMessageType = int32(c.server.messaging.MaxMessageSize), true
	// Producers for Java and Node.js accept no other strategy.
	attempts := settings.GetBackoffPolicy().GetMaxAttempts()
	if attempts <= 0 {
		attempts = sendAttempts
	}
	settings.BackoffPolicy = exponential(attempts, 10*time.Millisecond, time.Second, 2)
	return nil
}

// sendAttempts is how often a producer tries a send unless its application says otherwise.
const sendAttempts = 3

func (c *call) consumerSettings(settings *pb.Settings) error {
	subscription := settings.GetSubscription()
	group, err := groupName(subscription.Group)
	if err != nil {
		return err
	}
	subscriptions, err := c.subscriptions(group, subscription.Subscriptions)
	if err != nil {
		return err
	}
	kind := settings.GetClientType()
	c.session.setClientType(kind)
	push := kind == pb.ClientType_PUSH_CONSUMER || kind == pb.ClientType_LITE_PUSH_CONSUMER
	undo := c.session.subscribes(c.connection, group, push, subscriptions)
	if undo == nil {
		return fail(pb.Code_TOO_MANY_REQUESTS, "the subscriptions on this connection would have more than %d MiB",
			maxFilterBytes>>20)
	}
	ctx, cancel := holding(c.stream.Context())
	defer cancel()
	info, err := c.session.join(ctx, c.from(), "", true)
	if err != nil {
		undo()
		if code := failureOf(err).code; code == pb.Code_ILLEGAL_CONSUMER_GROUP || code == pb.Code_ILLEGAL_TOPIC {
			return errors.Join(failureOf(err), errMisbound) // The names themselves are valid.
		}
		return err
	}
	subscription.Fifo = proto.Bool(info.Orderly)
	subscription.ReceiveBatchSize = proto.Int32(maxReceiveMessages)
	if subscription.LongPollingTimeout.AsDuration() <= 0 {
		subscription.LongPollingTimeout = durationpb.New(defaultWait)
	}
	settings.BackoffPolicy = info.retryPolicy(settings.GetUserAgent().GetLanguage())
	if isLite(kind) {
		if !info.Orderly {
			c.session.concurrent.Store(true)
		}
		return info.addLiteSettings(settings)
	}
	return nil
}
