package grpc

import (
	"context"
	"math/rand/v2"
	"net/netip"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/timer"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// maxSendMessages bounds the messages of one request.
const maxSendMessages = 1024

// send answers one entry per message. A request with an invalid message is refused as a whole.
func (c *call) send(ctx context.Context, request *pb.SendMessageRequest) (*pb.SendMessageResponse, error) {
	topic, err := topicOfAll(request.Messages)
	if err != nil {
		return nil, err
	}
	if err := c.access.Publishes(topic); err != nil {
		return nil, err
	}
	for _, m := range request.Messages { // the leader recognizes this node's repeat by the born time too
		if system := m.GetSystemProperties(); system != nil && !system.BornTimestamp.IsValid() {
			system.BornTimestamp = timestamppb.New(c.server.messaging.Now())
		}
	}
	setSender(request, c.session.clientID)
	response, err := c.store(ctx, topic, request)
	if err != nil {
		return nil, err
	}
	if len(response.Entries) > 0 && response.Entries[0].TransactionId != "" {
		c.session.publishes(topic) // the Java client names a new topic only in its next settings, after minutes
	}
	for _, entry := range response.Entries {
		if entry.Status.GetCode() != response.Entries[0].Status.GetCode() {
			return response, fail(pb.Code_MULTIPLE_RESULTS, "only some of the messages were stored")
		}
	}
	return response, nil
}

// topicOfAll returns the topic of a request's messages.
func topicOfAll(messages []*pb.Message) (string, error) {
	switch {
	case len(messages) == 0:
		return "", fail(pb.Code_MESSAGE_CORRUPTED, "the request has no message")
	case len(messages) > maxSendMessages:
		return "", fail(pb.Code_PAYLOAD_TOO_LARGE, "the request has %d messages, allowed are %d", len(messages),
			maxSendMessages)
	}
	for _, m := range messages[1:] {
		if m.GetTopic().GetName() != messages[0].GetTopic().GetName() {
			return "", fail(pb.Code_MESSAGE_CORRUPTED, "the messages of one request must have the same topic")
		}
	}
	return topicName(messages[0].GetTopic())
}

type sendOperation = operation[pb.SendMessageRequest, pb.SendMessageResponse]

// When a node repeats a send, the leader looks for its first copy. A placed send names the queue of its message group.
var (
	storeMessages    = storing("Send", false, messaging.FirstTry, &storeAgain)
	storeAgain       = storing("SendAgain", false, messaging.RepeatToAnyQueue, nil)
	storePlaced      = storing("SendPlaced", true, messaging.FirstTry, &storePlacedAgain)
	storePlacedAgain = storing("SendPlacedAgain", true, messaging.RepeatToAnyQueue, nil)
)

func storing(name string, placed bool, repeat messaging.Repeat, again *sendOperation) sendOperation {
	run := func(
		s *Server, ctx context.Context, from netip.AddrPort, request *pb.SendMessageRequest,
	) (*pb.SendMessageResponse, error) {
		return s.store(ctx, from, request, placed, repeat)
	}
	return sendOperation{name: name, run: run, again: again}
}

// store proposes the messages of a request in their order, and waits for all. It fails if none was stored.
func (s *Server) store(
	ctx context.Context, from netip.AddrPort, request *pb.SendMessageRequest, placed bool, repeat messaging.Repeat,
) (*pb.SendMessageResponse, error) {
	sends, err := s.prepare(ctx, from, senderOf(request), request.Messages, placed)
	if err != nil {
		return nil, err
	}
	errs, done := make([]error, len(sends)), make(chan struct{}, len(sends))
	proposed := 0
	var refused error
	for i := range sends {
		sends[i].Options.Repeat, sends[i].Options.MayRepeat = repeat, messaging.RepeatToAnyQueue
		sends[i].Options.ForwardedIn = leader.ForwardedIn(ctx)
		sends[i].Done = func(err error) {
			errs[i] = err
			done <- struct{}{}
		}
		if refused == nil { // no message may overtake one that was refused
			refused = s.messaging.Send(&sends[i])
		}
		if refused != nil {
			errs[i] = refused
		} else {
			proposed++
		}
	}
	for range proposed {
		select {
		case <-done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	response, stored := &pb.SendMessageResponse{}, false
	for i, err := range errs {
		if messaging.ForNextLeader(err) {
			return nil, err
		}
		stored = stored || err == nil
		response.Entries = append(response.Entries, s.resultOf(request.Messages[i], &sends[i], err))
	}
	if !stored {
		return nil, errs[0]
	}
	return response, nil
}

// prepare checks the messages of a request and chooses their queues.
func (s *Server) prepare(
	ctx context.Context, from netip.AddrPort, clientID string, messages []*pb.Message, placed bool,
) ([]messaging.Send, error) {
	name, err := topicOfAll(messages)
	if err != nil {
		return nil, err
	}
	topic, err := s.existingTopic(ctx, name)
	if err != nil {
		return nil, err
	}
	if !topic.Writable {
		return nil, errNotWritable(name)
	}
	if topic.Type == pb.MessageType_LITE {
		if err := s.messaging.Lite.AwaitReady(ctx); err != nil {
			return nil, s.messaging.LiteError(err)
		}
	}
	cfg := &s.messaging.Config
	sends, random, total := make([]messaging.Send, len(messages)), rand.Int32(), 0
	for i, m := range messages {
		send := &sends[i]
		if send.Message, err = toRecord(m, cfg.MaxMessageSize, cfg.Now()); err != nil {
			return nil, err
		}
		if total += len(send.Message.Body); total > maxRequestBytes {
			return nil, fail(pb.Code_PAYLOAD_TOO_LARGE, "the decompressed bodies of the request have more than %d MiB",
				maxRequestBytes>>20)
		}
		kind := typeOf(m.SystemProperties)
		if err := topic.checkType(kind); err != nil {
			return nil, err
		}
		if clientID != "" && s.cfg.Tables.Level() >= command.LevelSenders &&
			(kind == pb.MessageType_TRANSACTION || s.cfg.Tables.DedupWindow(name) > 0) {
			mark := record.SenderMark(clientID)
			send.Message.Properties = record.AppendProperty(send.Message.Properties, record.PropertySender, mark)
		}
		// The client's choice of a queue is ignored, because each language has its own hash.
		send.Message.QueueID = topic.placement.Queue(orderKey(m), random)
		if placed {
			send.Message.QueueID = m.SystemProperties.QueueId
		}
		send.Message.BornHost, send.Options.BacksOff = from, true
		if i > 0 {
			send.Options.Follows = &sends[i-1]
		}
		send.Options.LongestDelay = s.messaging.LongestDelay(timer.DefaultLongestGRPC)
	}
	return sends, nil
}

func (s *Server) resultOf(m *pb.Message, send *messaging.Send, err error) *pb.SendResultEntry {
	entry := &pb.SendResultEntry{Status: statusOf(err), MessageId: m.SystemProperties.MessageId}
	if err != nil {
		return entry
	}
	entry.Offset, entry.RecallHandle = send.QueueOffset, send.RecallHandle
	if typeOf(m.SystemProperties) == pb.MessageType_TRANSACTION {
		entry.TransactionId = s.transactionID(s.own(), send.QueueOffset, send.PhyOffset)
	}
	return entry
}

func (c *call) recall(ctx context.Context, request *pb.RecallMessageRequest) (*pb.RecallMessageResponse, error) {
	if _, err := c.publishes(request.GetTopic()); err != nil {
		return nil, err
	}
	brokerGroup := c.server.own()
	if c.server.several() {
		handle, err := timer.ParseHandle(request.RecallHandle)
		if brokerGroup = handle.BrokerName; err != nil || !c.server.listed(brokerGroup) {
			return nil, messaging.ErrRecallHandle
		}
	}
	return recallTimer.ask(ctx, c.server, brokerGroup, c.from(), request)
}

var recallTimer = operation[pb.RecallMessageRequest, pb.RecallMessageResponse]{
	name: "Recall",
	run: func(
		s *Server, ctx context.Context, from netip.AddrPort, request *pb.RecallMessageRequest,
	) (*pb.RecallMessageResponse, error) {
		topic, response := request.GetTopic().GetName(), &pb.RecallMessageResponse{}
		if err := await(ctx, func(done func(error)) {
			s.messaging.Recall(topic, request.RecallHandle, topic, from, func(id string, err error) {
				response.MessageId = text(id)
				done(err)
			})
		}); err != nil {
			return nil, err
		}
		return response, nil
	},
}
