package grpc

import (
	"context"
	"crypto/rand"
	"net/netip"

	"raftmq/commitlog/record"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// A receive does not say that it is for lite topics. It is if its consumer group is bound to a parent topic, or if its
// client is known as a lite consumer. So such a client gets an error, and not the whole parent, if the binding is gone.

func isLite(kind pb.ClientType) bool {
	return kind == pb.ClientType_LITE_PUSH_CONSUMER || kind == pb.ClientType_LITE_SIMPLE_CONSUMER
}

// liteParent returns the topic to which a consumer group is bound, or "".
func (s *Server) liteParent(group string) string {
	return s.cfg.Tables.LiteParent(group)
}

// checkBinding refuses a consumer whose type does not fit its consumer group. It returns groupInfo.LiteQuota.
func (s *Server) checkBinding(ctx context.Context, c *consumer) (liteQuota *int32, err error) {
	settings := s.cfg.Tables.GroupExtensions(c.Group).LiteGroup
	switch {
	case isLite(c.Type):
		liteQuota = new(settings.ClientQuota())
		err = s.checkParents(c)
	case c.Type != pb.ClientType_CLIENT_TYPE_UNSPECIFIED && settings.LiteParent != "":
		err = fail(pb.Code_ILLEGAL_CONSUMER_GROUP, "consumer group %s has the lite-parent %s, so it takes only "+
			"lite consumers", c.Group, settings.LiteParent)
	}
	if err == nil {
		return liteQuota, nil
	}
	if unconfirmed := s.confirm(ctx); unconfirmed != nil {
		return nil, unconfirmed
	}
	return nil, err
}

func (s *Server) checkParents(c *consumer) error {
	if s.liteParent(c.Group) == "" {
		return errUnbound(c.Group)
	}
	for topic := range c.Filters {
		if _, err := s.messaging.Lite.Binding(inflight.Subscription{Topic: topic, Group: c.Group}); err != nil {
			return s.messaging.LiteError(err)
		}
	}
	return nil
}

func errUnbound(group string) error {
	return fail(pb.Code_ILLEGAL_CONSUMER_GROUP, "consumer group %s does not exist or has no lite-parent, which a "+
		"lite consumer needs", group)
}

// addLiteSettings completes the settings of a lite consumer.
func (g *groupInfo) addLiteSettings(settings *pb.Settings) error {
	subscription := settings.GetSubscription()
	if g.LiteQuota == nil { // The leader has a release without lite topics.
		return errUnbound(subscription.Group.GetName())
	}
	subscription.LiteSubscriptionQuota = g.LiteQuota
	subscription.MaxLiteTopicSize = new(int32(record.MaxLiteTopicLen))
	return nil
}

// markLite adds to a receive what the node that has the client knows about a lite consumer.
func (c *call) markLite(t *take) {
	kind := c.session.clientType()
	t.Lite = isLite(kind) || c.server.liteParent(t.Group) != ""
	if !t.Lite {
		return
	}
	// Only push consumers send an attempt id. That shows the type until a heartbeat has reached this node.
	t.Listener = kind == pb.ClientType_LITE_PUSH_CONSUMER || !isLite(kind) && t.AttemptID != ""
	if t.Listener {
		t.Arrived = c.session.arrived.UnixMilli()
		// Go alone asks for no renewal. It needs renewals all the same, because it retries a message by itself.
		// Meanwhile it continues with its batch.
		t.Concurrent = !t.Push || c.session.concurrent.Load()
		t.Push = true
		t.Invisible = lease
	}
	if t.AttemptID == "" { // With an id, the next leader repeats a batch whose response was lost.
		t.AttemptID = rand.Text()
	}
}

// isLite reports on the leader whether a receive is for lite topics.
func (s *Server) isLite(t *take) bool { return t.Lite || s.liteParent(t.Group) != "" }

// liteRequest is popRequest for lite topics. It creates no consumer group.
func (s *Server) liteRequest(ctx context.Context, from netip.AddrPort, t *take) (pop.Request, error) {
	member := &consumer{Group: t.Group, Type: pb.ClientType_LITE_PUSH_CONSUMER}
	if _, err := s.checkBinding(ctx, member); err != nil {
		return pop.Request{}, err
	}
	s.recoverLostBatch(t)
	request, err := s.popRequest(ctx, from, t)
	request.OneAtATime = t.hasListener() && (!request.Ordered || t.Concurrent)
	// Any other listener works through its batch in sequence, so a failing name would stop the names behind it.
	request.OneStream = t.hasListener() && !request.OneAtATime
	return request, err
}

func (s *Server) notifyLite(ctx context.Context, from netip.AddrPort, t *take) (*bool, error) {
	request, err := s.liteRequest(ctx, from, t)
	if err != nil {
		return nil, err
	}
	found, err := s.messaging.Pop.NotifyLite(ctx, request, t.User)
	return &found, err
}

// receiveBatch takes messages from queues or from lite topics.
func (s *Server) receiveBatch(ctx context.Context, from netip.AddrPort, t *take) (*pop.Batch, error) {
	lite, requestOf := s.isLite(t), s.popRequest
	if lite {
		requestOf = s.liteRequest
	}
	request, err := requestOf(ctx, from, t)
	if err != nil {
		return nil, err
	}
	s.called(clientKey{t.User, t.ClientID}, func(p *presence) { p.consumes(t.hasListener()) })
	if lite {
		return s.messaging.Pop.ReceiveLite(ctx, request, t.User)
	}
	return s.messaging.Pop.Receive(ctx, request)
}
