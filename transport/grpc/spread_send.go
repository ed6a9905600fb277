package grpc

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// otherShareAfter is how long a call that any share could serve looks for the leader of one.
const otherShareAfter = 50 * time.Millisecond

// store has the leader of one of the topic's shares store the messages of a request.
func (c *call) store(
	ctx context.Context, topic string, request *pb.SendMessageRequest,
) (*pb.SendMessageResponse, error) {
	s := c.server
	if !s.several() {
		return storeMessages.ask(ctx, s, s.own(), c.from(), request)
	}
	shares, err := c.shares(ctx, topic)
	if err != nil {
		return nil, err
	} else if len(shares) == 1 {
		return storeMessages.ask(ctx, s, shares[0].BrokerGroup, c.from(), request)
	}
	if shares = slices.DeleteFunc(shares, func(s share) bool { return s.Write == 0 }); len(shares) == 0 {
		return nil, errNotWritable(topic)
	}
	key := orderKey(request.Messages[0])
	switch {
	case len(shares) == 1:
		return storeMessages.ask(ctx, s, shares[0].BrokerGroup, c.from(), request)
	case slices.ContainsFunc(request.Messages, func(m *pb.Message) bool { return orderKey(m) != key }):
		return nil, fail(pb.Code_MESSAGE_CORRUPTED, "topic %s lies in several broker groups, so the messages of one "+
			"request must have the same message group or lite topic", topic)
	case key == "":
		return c.storeAnywhere(ctx, shares, request)
	}
	name, queueID := place(shares, key, 0)
	for _, m := range request.Messages {
		m.SystemProperties.QueueId = queueID
	}
	return storePlaced.ask(ctx, s, name, c.from(), request)
}

// place returns the queue of a message group among those of all shares, or for "" the queue that random chooses.
func place(shares []share, messageGroup string, random int32) (brokerGroup string, queueID int32) {
	var all messaging.Placement
	for _, s := range shares {
		all.Queues += s.Write
	}
	for queueID = all.Queue(messageGroup, random); queueID >= shares[0].Write; shares = shares[1:] {
		queueID -= shares[0].Write
	}
	return shares[0].BrokerGroup, queueID
}

// storeAnywhere tries another share if one cannot be reached, or answers with one of refusalsOfAShare. A request whose
// outcome is unknown stays with its share, because only that can recognize the repeat.
func (c *call) storeAnywhere(
	ctx context.Context, shares []share, request *pb.SendMessageRequest,
) (*pb.SendMessageResponse, error) {
	random := c.server.bursts.begin()
	defer c.server.bursts.end()
	for op := storeMessages; ; random = rand.Int32() {
		if op.patience = 0; len(shares) > 1 {
			op.patience = otherShareAfter
		}
		name, _ := place(c.server.answering(shares), "", random)
		response, err := op.ask(ctx, c.server, name, c.from(), request)
		switch {
		case err == nil, ctx.Err() != nil, errors.Is(err, leader.ErrNoLeader):
			return response, err
		case err == leader.ErrNotSent:
		case len(shares) > 1 && slices.Contains(refusalsOfAShare, failureOf(err).code):
			shares = slices.DeleteFunc(shares, func(s share) bool { return s.BrokerGroup == name })
		default:
			return nil, err
		}
	}
}

// refusalsOfAShare are the answers of a share that was closed or deleted a moment ago, or whose group is full.
var refusalsOfAShare = []pb.Code{pb.Code_FORBIDDEN, pb.Code_TOPIC_NOT_FOUND, pb.Code_HA_NOT_AVAILABLE}

// answering returns the shares whose groups answer. If none does, as under overload, it returns the one that has been
// silent for the shortest time.
func (s *Server) answering(shares []share) []share {
	some := slices.DeleteFunc(slices.Clone(shares), func(one share) bool { return !s.answers(one.BrokerGroup) })
	if len(some) > 0 {
		return some
	}
	return append(some, slices.MinFunc(shares, func(x, y share) int {
		return cmp.Compare(s.brokerGroup(x.BrokerGroup).Silence(), s.brokerGroup(y.BrokerGroup).Silence())
	}))
}
