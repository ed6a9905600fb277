package grpc

import (
	"context"
	"math"
	"net/netip"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	// maxAddresses bounds the addresses that a client is configured with, and maxHost the length of each.
	maxAddresses = 32
	maxHost      = 255
	// maxRouteQueues bounds the queues that a route lists. The leader chooses the queue of a send or a receive.
	maxRouteQueues = 256
)

// topicInfo is what a route says about a topic.
type topicInfo struct {
	Name     string `json:"name"`
	Queues   int32  `json:"queues,omitempty"`
	Readable bool   `json:"readable,omitempty"`
	Writable bool   `json:"writable,omitempty"`
	// Type is the only type of message that the topic takes, or MESSAGE_TYPE_UNSPECIFIED if it takes all.
	Type pb.MessageType `json:"type,omitempty"`
	// Shares is empty in a cluster of one broker group.
	Shares    []share `json:"shares,omitempty"`
	placement messaging.Placement
}

// share is a topic's queues in one broker group.
type share struct {
	BrokerGroup string `json:"brokerGroup"`
	Readable    bool   `json:"readable,omitempty"`
	Write       int32  `json:"write,omitempty"` // the queues that take sends
}

func errNotWritable(topic string) error {
	return fail(pb.Code_FORBIDDEN, "topic %s may not be written", topic)
}

// routed looks a topic up in this node's tables, with its queues in all broker groups.
func (s *Server) routed(name string) (*topicInfo, bool) {
	if !s.several() {
		return s.topic(name)
	}
	t := &topicInfo{Name: name}
	for _, in := range s.cfg.Tables.AppendShares(make([]command.Share, 0, 4), name) {
		one := share{BrokerGroup: in.BrokerGroup, Readable: in.Perm&metadata.PermRead != 0 && in.Read > 0}
		if in.Perm&metadata.PermWrite != 0 {
			one.Write = min(max(in.Write, 0), math.MaxInt32/command.MaxBrokerGroups)
		}
		if !t.Writable { // the first open share decides
			t.Type = pb.MessageType(pb.MessageType_value[in.MessageType])
		}
		t.Queues += min(max(in.Read, in.Write), maxRouteQueues)
		// A client that saw a paused topic as read-only would not send until its next route.
		t.Writable = t.Writable || one.Write > 0 || in.State == command.SharePaused
		t.Readable = t.Readable || one.Readable
		t.Shares = append(t.Shares, one)
	}
	return t, len(t.Shares) > 0
}

// shares returns the shares of a topic that this node knows, in a cluster with several broker groups.
func (s *Server) shares(topic string) []share {
	t, _ := s.routed(topic)
	return t.Shares
}

// shares returns the shares of a topic, sorted by group, or an error instead of none.
func (c *call) shares(ctx context.Context, topic string) ([]share, error) {
	t, err := c.describe(ctx, topic)
	if err != nil {
		return nil, err
	} else if len(t.Shares) == 0 { // the last other group has just been retired
		return []share{{BrokerGroup: c.server.own()}}, nil
	}
	return t.Shares, nil
}

// topic looks a topic up in this broker group.
func (s *Server) topic(name string) (*topicInfo, bool) {
	t, ok := s.cfg.Tables.Topic(name)
	placement := messaging.Placement{Topic: name, MessageType: s.cfg.Tables.MessageType(name), Queues: t.WriteQueueNums}
	return &topicInfo{
		Name:      name,
		Queues:    max(t.ReadQueueNums, t.WriteQueueNums),
		Readable:  t.Perm&metadata.PermRead != 0 && t.ReadQueueNums > 0,
		Writable:  t.Perm&metadata.PermWrite != 0 && t.WriteQueueNums > 0,
		Type:      pb.MessageType(pb.MessageType_value[placement.MessageType]),
		placement: placement,
	}, ok
}

// existingTopic is topic on the leader, which alone can say that a topic does not exist (Lease-Before-Answer).
func (s *Server) existingTopic(ctx context.Context, name string) (*topicInfo, error) {
	if t, ok := s.topic(name); ok {
		return t, nil
	}
	if err := s.confirm(ctx); err != nil {
		return nil, err
	}
	if len(s.shares(name)) > 0 {
		return nil, fail(pb.Code_HA_NOT_AVAILABLE, "topic %s is not in broker group %s; retry", name, s.own())
	}
	return nil, fail(pb.Code_TOPIC_NOT_FOUND, `topic %s does not exist: create it with "%s"`, name,
		suggest.Command("topic create", name))
}

var describeTopic = operation[topicInfo, topicInfo]{
	name: "DescribeTopic",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, wanted *topicInfo) (*topicInfo, error) {
		if t, ok := s.routed(wanted.Name); ok {
			return t, nil
		}
		return s.existingTopic(ctx, wanted.Name)
	},
}

// describe asks the leader only about a topic that this node does not know, so routes are answered during elections.
func (c *call) describe(ctx context.Context, name string) (*topicInfo, error) {
	if t, ok := c.server.routed(name); ok && c.server.cfg.Tables.Level() >= level {
		return t, nil
	}
	return describeTopic.ask(ctx, c.server, c.server.own(), c.from(), &topicInfo{Name: name})
}

// describeWhole is describe, but refuses a topic that is partly on RocketMQ.
func (c *call) describeWhole(ctx context.Context, name string) (*topicInfo, error) {
	if err := c.server.cfg.Guest.AdmitDirect(name, c.from().Addr()); err != nil {
		return nil, fail(pb.Code_FORBIDDEN, "%v", err)
	}
	return c.describe(ctx, name)
}

// queryRoute answers one broker at the addresses that the client has asked with. So the client needs no address that
// it does not know already, and keeps its connection when the leader changes.
func (c *call) queryRoute(ctx context.Context, request *pb.QueryRouteRequest) (*pb.QueryRouteResponse, error) {
	name, err := topicName(request.GetTopic())
	if err != nil {
		return nil, err
	}
	if err := c.access.Describes(name); err != nil {
		return nil, err
	}
	broker, err := c.brokerAt(request.GetEndpoints())
	if err != nil {
		return nil, err
	}
	t, err := c.describeWhole(ctx, name)
	if err != nil {
		return nil, err
	}
	response := &pb.QueryRouteResponse{}
	for id := range min(max(t.Queues, 1), maxRouteQueues) {
		response.MessageQueues = append(response.MessageQueues, t.queue(request.Topic, id, broker))
	}
	return response, nil
}

// queryAssignment gives every push consumer the whole topic: the members of a group share messages, not queues.
func (c *call) queryAssignment(
	ctx context.Context, request *pb.QueryAssignmentRequest,
) (*pb.QueryAssignmentResponse, error) {
	_, name, err := c.consumes(request.GetGroup(), request.GetTopic())
	if err != nil {
		return nil, err
	}
	broker, err := c.brokerAt(request.GetEndpoints())
	if err != nil {
		return nil, err
	}
	t, err := c.describeWhole(ctx, name)
	if err != nil {
		return nil, err
	}
	if !t.Readable {
		return nil, fail(pb.Code_FORBIDDEN, "topic %s may not be read", name)
	}
	return &pb.QueryAssignmentResponse{
		Assignments: []*pb.Assignment{{MessageQueue: t.queue(request.Topic, pop.AllQueues, broker)}},
	}, nil
}

func (t *topicInfo) queue(topic *pb.Resource, id int32, broker *pb.Broker) *pb.MessageQueue {
	q := &pb.MessageQueue{Topic: topic, Id: id, Permission: pb.Permission_READ_WRITE, Broker: broker}
	switch {
	case !t.Writable && !t.Readable: // an error instead would keep a client from starting, with all its topics
		q.Permission = pb.Permission_NONE
	case !t.Writable:
		q.Permission = pb.Permission_READ
	case !t.Readable:
		q.Permission = pb.Permission_WRITE
	}
	q.AcceptMessageTypes = []pb.MessageType{t.Type}
	if t.Type == pb.MessageType_MESSAGE_TYPE_UNSPECIFIED {
		q.AcceptMessageTypes = []pb.MessageType{
			pb.MessageType_NORMAL, pb.MessageType_FIFO, pb.MessageType_DELAY, pb.MessageType_TRANSACTION,
		}
	}
	return q
}

// brokerAt returns the broker at the client's addresses, or at that of the connection if the client names none.
func (c *call) brokerAt(endpoints *pb.Endpoints) (*pb.Broker, error) {
	addresses := endpoints.GetAddresses()
	if len(addresses) > maxAddresses {
		return nil, fail(pb.Code_ILLEGAL_ACCESS_POINT, "the client has %d addresses, allowed are %d", len(addresses),
			maxAddresses)
	}
	for _, a := range addresses {
		if len(a.GetHost()) > maxHost {
			return nil, fail(pb.Code_ILLEGAL_ACCESS_POINT, "the host name %s has more than %d characters",
				shown(a.Host), maxHost)
		}
	}
	if len(addresses) == 0 {
		local := c.connection.conn.LocalAddr()
		endpoints = &pb.Endpoints{
			Scheme:    pb.AddressScheme_IPv4,
			Addresses: []*pb.Address{{Host: local.Addr().String(), Port: int32(local.Port())}},
		}
		if local.Addr().Is6() {
			endpoints.Scheme = pb.AddressScheme_IPv6
		}
	}
	return &pb.Broker{Name: c.server.cfg.Home, Endpoints: endpoints}, nil
}
