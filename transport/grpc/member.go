package grpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/transport/auth"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"golang.org/x/sync/errgroup"
)

// The nodes that a gRPC consumer calls announce it to the leader, which tools ask about groups.

const (
	// announceTime is how long an announcement waits for a leader. The next heartbeat repeats it.
	announceTime = time.Second
	// announcers is how many consumers are announced to a new leader at once.
	announcers = 16
	// maxFilterBytes bounds the subscriptions of all clients on one connection. Each counts with its topic, its
	// expression and filterOverhead.
	maxFilterBytes = 8 << 20
	filterOverhead = 64
)

// consumer is a member of a group, as the leader is told about it.
type consumer struct {
	Group    string            `json:"group"`
	Push     bool              `json:"push,omitempty"`
	Filters  map[string]filter `json:"filters,omitempty"` // by topic; the map is replaced, and never changed
	ClientID string            `json:"clientId"`
	Language uint8             `json:"language"`
	User     string            `json:"user,omitempty"`
	Limit    int               `json:"limit,omitempty"`
	// Partial means that the node does not have the consumer's telemetry stream. It knows only the subscriptions that
	// receives have shown to it, and only that of the topic Receiving is sure to be the present one.
	Partial   bool   `json:"partial,omitempty"`
	Receiving string `json:"receiving,omitempty"`
	// Type is not set if the node does not know it.
	Type pb.ClientType `json:"type,omitempty"`
}

func (c *consumer) key() clientKey { return clientKey{c.User, c.ClientID} }

// completedBy returns a partial announcement with the subscriptions of an earlier one, which may be nil.
func (c *consumer) completedBy(earlier *consumer) *consumer {
	if !c.Partial || earlier == nil || earlier.Group != c.Group {
		return c
	}
	whole := *c
	whole.Partial, whole.Filters = earlier.Partial, map[string]filter{}
	maps.Copy(whole.Filters, earlier.Filters)
	for topic, f := range c.Filters {
		_, known := whole.Filters[topic]
		if (topic == c.Receiving || earlier.Partial && !known) && (known || len(whole.Filters) < maxTopics) {
			whole.Filters[topic] = f
		}
	}
	if whole.filterBytes() > maxFilterBytes {
		return c
	}
	return &whole
}

func (c *consumer) topics() []string { return slices.Sorted(maps.Keys(c.Filters)) }

func (c *consumer) filterBytes() (n int64) {
	for topic, f := range c.Filters {
		n += int64(len(topic) + len(f.Expression) + filterOverhead)
	}
	return n
}

// groupInfo is what a consumer must know about its group.
type groupInfo struct {
	Orderly    bool                `json:"orderly"`
	Deliveries int32               `json:"deliveries"`
	Retry      command.RetryPolicy `json:"retry,omitzero"` // empty means the default
	// LiteQuota is set for a lite consumer. It is the most lite topics to which that consumer may subscribe.
	LiteQuota *int32 `json:"liteQuota,omitempty"`
}

// subscriptions checks the subscriptions in a consumer's settings.
func (c *call) subscriptions(group string, entries []*pb.SubscriptionEntry) (map[string]filter, error) {
	if len(entries) > maxTopics {
		return nil, fail(pb.Code_BAD_REQUEST, "the consumer has %d topics, allowed are %d", len(entries), maxTopics)
	}
	filters := make(map[string]filter, len(entries))
	for _, entry := range entries {
		topic, err := topicName(entry.GetTopic())
		if err != nil {
			return nil, err
		}
		if filters[topic], err = filterOf(entry.GetExpression()); err != nil {
			return nil, err
		}
	}
	return filters, c.subscribes(group, slices.Collect(maps.Keys(filters))...)
}

// setConsumer replaces the subscriptions, and reports whether the payer has room for them. The caller holds mu.
func (s *session) setConsumer(c consumer, payer *atomic.Int64) bool {
	if s.left {
		c.Filters = nil // nothing would give their room back
	}
	had, more := s.consumer.filterBytes(), c.filterBytes()
	if payer == s.payer {
		had, more = 0, more-had
	}
	if payer.Add(more) > maxFilterBytes && more > 0 {
		payer.Add(-more)
		return false
	}
	s.payer.Add(-had)
	s.consumer, s.payer = c, payer
	s.changes++
	return true
}

// tryConsumer is setConsumer for subscriptions that the leader may still refuse. It returns nil if there is no room,
// and otherwise a function that restores the earlier ones unless there are newer ones. The caller holds mu.
func (s *session) tryConsumer(c consumer, payer *atomic.Int64) (undo func()) {
	earlier := s.consumer
	if !s.setConsumer(c, payer) {
		return nil
	}
	change := s.changes
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.changes == change && !s.setConsumer(earlier, payer) {
			s.setConsumer(consumer{}, payer)
		}
	}
}

// subscribes notes all subscriptions of a consumer; see tryConsumer.
func (s *session) subscribes(over *connection, group string, push bool, filters map[string]filter) (undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tryConsumer(consumer{Group: group, Push: push, Filters: filters}, over.filterBytes)
}

// receives notes the subscription that a receive shows; see tryConsumer. It also returns nil if that is not new. After
// a change of node, some clients send their settings only minutes later, and others never.
func (s *session) receives(over *connection, group, topic string, push bool, f filter) (undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.consumer
	if c.Group != group {
		c = consumer{Group: group, Push: push}
	}
	known, ok := c.Filters[topic]
	if ok && known == f || !ok && len(c.Filters) >= maxTopics {
		return nil
	}
	filters := map[string]filter{}
	maps.Copy(filters, c.Filters)
	filters[topic], c.Filters = f, filters
	return s.tryConsumer(c, over.filterBytes)
}

// asConsumer returns the client as a member of its group; false if none is known.
func (s *session) asConsumer() (*consumer, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.consumer
	c.ClientID, c.Language, c.User, c.Limit = s.clientID, s.language, s.user, s.limit
	c.Partial = s.commands == nil
	c.Type = s.kind
	return &c, c.Group != ""
}

// stillConsumes reports whether the client's user has the permissions for its subscriptions now.
func (s *session) stillConsumes(group string, topics ...string) bool {
	access, signer := s.server.cfg.Access, s.Signer()
	if len(topics) == 0 {
		c, _ := s.asConsumer()
		return access.Consumes(c.User, s.RemoteAddr().Addr().Unmap(), group, nil)
	}
	return !slices.ContainsFunc(topics, func(topic string) bool {
		return access.StillPulls(signer, []byte(group), []byte(topic)) != nil
	})
}

// readsIn returns the broker groups that have a topic of the consumer, and those to which it was announced before.
func (s *session) readsIn() (now, before []string) {
	s.mu.Lock()
	filters, before := s.consumer.Filters, s.announcedTo
	s.mu.Unlock()
	now = slices.DeleteFunc(slices.Clone(before), func(name string) bool { return !s.server.listed(name) })
	for topic := range filters {
		for _, one := range s.server.shares(topic) {
			now = append(now, one.BrokerGroup)
		}
	}
	slices.Sort(now)
	return slices.Compact(now), before
}

// unknownIn reports whether a broker group must be told about the consumer, because it has a new leader or a new share.
func (s *session) unknownIn(elected []string) bool {
	now, before := s.readsIn()
	return slices.ContainsFunc(now, func(name string) bool {
		return slices.Contains(elected, name) || !slices.Contains(before, name)
	})
}

// join tells the leaders of its topics about the consumer; see consumer.Receiving. It fails if one refuses, or if none
// answers. Without waits it does not wait for a broker group that is known not to answer.
func (s *session) join(
	ctx context.Context, from netip.AddrPort, receiving string, waits bool,
) (info *groupInfo, err error) {
	c, _ := s.asConsumer()
	c.Receiving = receiving
	var names []string
	if s.server.several() {
		names, _ = s.readsIn()
	}
	if len(names) == 0 {
		names = []string{s.server.own()}
	}
	s.mu.Lock()
	s.announcedFrom, s.announcedTo = from, names
	s.mu.Unlock()
	for _, got := range gather(ctx, s.server, names, waits, func(ctx context.Context, name string) (*groupInfo, error) {
		return joinGroup.ask(ctx, s.server, name, from, c)
	}) {
		if err = got.err; err == nil {
			info = cmp.Or(info, got.answer)
		} else if !unavailable(err) {
			return nil, err
		}
	}
	if info == nil {
		return nil, err
	}
	return info, nil
}

// announceLimit can be longer with several broker groups, because gather does not wait for one without a leader.
func (s *Server) announceLimit() time.Duration {
	if s.several() {
		return maxHold
	}
	return announceTime
}

// announce is join for callers that can do without the result. It reports whether the consumer was refused, as opposed
// to accepted or not answered in time.
func (s *session) announce(ctx context.Context, from netip.AddrPort, receiving string) (refused bool) {
	ctx, cancel := context.WithTimeout(ctx, s.server.announceLimit())
	defer cancel()
	_, err := s.join(ctx, from, receiving, false)
	if err != nil {
		s.server.logger.Debug("could not announce a consumer", "client", s.clientID, "error", err)
	}
	return err != nil && ctx.Err() == nil && !errors.Is(err, leader.ErrNoLeader)
}

// announceAll tells a new leader about some or all consumers of this node.
func (s *Server) announceAll(ctx context.Context, wanted func(*session) bool) {
	var all errgroup.Group
	all.SetLimit(announcers)
	for _, one := range s.sessions() {
		if c, ok := one.asConsumer(); ok && one.connected() && wanted(one) &&
			one.stillConsumes(c.Group, c.topics()...) {
			all.Go(func() error {
				one.announce(ctx, one.RemoteAddr(), "")
				return nil
			})
		}
	}
	_ = all.Wait() // no function fails
}

// member is a consumer in the leader's registry. It implements clientcall.Conn, and needs none of its calls.
type member struct {
	id   uint64
	from netip.AddrPort
}

var memberSeed = maphash.MakeSeed()

// memberID is the same whichever node announces the consumer.
func (k clientKey) memberID() uint64 { return maphash.Comparable(memberSeed, k) }

func (m member) ID() uint64                             { return m.id }
func (m member) RemoteAddr() netip.AddrPort             { return m.from }
func (m member) GroupChanged(string) error              { return nil }
func (m member) CheckTransaction(*record.Message) error { return errNoStream }
func (m member) Signer() *auth.Signer                   { return nil }

var joinGroup = operation[consumer, groupInfo]{name: "Join", run: (*Server).join}

// join makes a group at its first use, and registers a member.
func (s *Server) join(ctx context.Context, from netip.AddrPort, c *consumer) (*groupInfo, error) {
	liteQuota, err := s.checkBinding(ctx, c)
	if err != nil {
		return nil, err
	}
	s.called(c.key(), func(p *presence) { c = c.completedBy(p.consumer) })
	entry := clients.Consumer{
		Group:     c.Group,
		Type:      "CONSUME_ACTIVELY",
		Model:     clients.Clustering,
		FromWhere: "CONSUME_FROM_LAST_OFFSET",
	}
	if c.Push {
		entry.Type = clients.Passively
	}
	for topic, f := range c.Filters {
		subscription, err := s.subscription(topic, f)
		if err != nil {
			return nil, err
		}
		entry.Subscriptions = append(entry.Subscriptions, subscription)
	}
	if _, ok := s.cfg.Tables.Group(c.Group); !ok && len(c.Filters) == 0 {
		// Its first topic decides whether the group is orderly.
		return &groupInfo{Deliveries: deliveries(command.DefaultRetries)}, nil
	}
	config, orderly, err := s.messaging.Pop.Group(ctx, c.Group, c.topics()...)
	if err != nil {
		return nil, err
	}
	if !s.cfg.Clients.Heartbeat(clients.Heartbeat{
		Client: clients.Client{
			Conn:     member{c.key().memberID(), from},
			ID:       c.ClientID,
			User:     c.User,
			Limit:    c.Limit,
			Language: c.Language,
			Version:  clientVersion,
		},
		Consumers: []clients.Consumer{entry},
	}) {
		return nil, &auth.LimitReached{Remark: s.cfg.Access.OverLimit(c.User,
			fmt.Sprintf("%d MiB for its clients' groups and subscriptions", c.Limit>>20))}
	}
	s.called(c.key(), func(p *presence) {
		p.balanced = p.consumer != nil && p.from != from
		p.consumer, p.from = c, from
		p.consumes(c.Push)
	})
	return &groupInfo{orderly, deliveries(config.RetryMaxTimes), s.retryPolicyOf(c.Group), liteQuota}, nil
}

// deliveries is how often a message is delivered in a group that allows some retries.
func deliveries(retries int32) int32 { return min(max(retries, 0), 1<<30) + 1 }

// leaving is a consumer that is shutting down, or else one whose connection has ended.
type leaving struct {
	consumer
	Final bool `json:"final,omitempty"`
}

// staying is the answer to it: whether the consumer is still a member, because it has other connections.
type staying struct {
	Stays bool `json:"stays,omitempty"`
}

// leave takes the consumer out of its group, and reports whether it is out. Without a leader nothing is lost: the next
// one knows only the consumers that are announced to it.
func (s *session) leave(ctx context.Context, from netip.AddrPort, c *consumer, final bool) (out bool) {
	ctx, cancel := context.WithTimeout(ctx, s.server.announceLimit())
	defer cancel()
	c.Filters = nil
	ask := func(ctx context.Context, name string) (*staying, error) {
		return leaveGroup.ask(ctx, s.server, name, from, &leaving{*c, final})
	}
	return !slices.ContainsFunc(gather(ctx, s.server, s.server.brokerGroups(), false, ask),
		func(got outcome[staying]) bool { return got.err == nil && got.answer.Stays })
}

// cutOff follows the end of the consumer's last connection to this node.
func (s *session) cutOff(ctx context.Context, from netip.AddrPort) {
	if c, ok := s.asConsumer(); ok && s.leave(ctx, from, c, false) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.commands == nil {
			s.setConsumer(consumer{}, s.payer) // so that its next receive announces it
		}
	}
}

var leaveGroup = operation[leaving, staying]{name: "Leave", run: (*Server).leave}

// leave keeps a consumer whose announcements come over changing connections, until it is no longer seen.
func (s *Server) leave(ctx context.Context, from netip.AddrPort, l *leaving) (*staying, error) {
	answer, group := &staying{}, l.Group
	now := s.messaging.Now()
	s.present.with(l.key(), now, func(p *presence) {
		if l.Final {
			p.left, p.seen = true, now
		}
		if p.consumer != nil {
			group, answer.Stays = p.consumer.Group, !p.left && (p.balanced || p.from != from)
		}
	})
	if !answer.Stays {
		s.cfg.Clients.Unregister(l.key().memberID(), "", group)
	}
	if l.Final {
		return answer, s.removeLiteSet(ctx, l.key(), group)
	}
	return answer, nil
}

// StateChanged takes a change of leadership. A node that does not lead would not learn that a consumer has left.
func (s *Server) StateChanged(state raftnode.State) {
	if state.Role != raftnode.Leader {
		s.present.clear()
		s.cfg.Clients.DropConsumers(func(_ string, _ []string, c clients.Client) bool {
			_, announced := c.Conn.(member)
			return announced
		})
	}
}
