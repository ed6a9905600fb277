package grpc

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/transport/auth"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"golang.org/x/sync/errgroup"
)

// A gRPC consumer talks to one node only, so that node announces it to the leader, which tools ask about groups.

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
	Orderly    bool  `json:"orderly"`
	Deliveries int32 `json:"deliveries"`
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
	return filters, c.access.Subscribes(group, slices.Collect(maps.Keys(filters))...)
}

// setConsumer replaces the subscriptions, and reports whether the connection has room for them. The caller holds mu.
func (s *session) setConsumer(c consumer) bool {
	if s.left {
		c.Filters = nil // nothing would give their room back
	}
	more := c.filterBytes() - s.consumer.filterBytes()
	if s.connection.filterBytes.Add(more) > maxFilterBytes && more > 0 {
		s.connection.filterBytes.Add(-more)
		return false
	}
	s.consumer = c
	s.changes++
	return true
}

// tryConsumer is setConsumer for subscriptions that the leader may still refuse. It returns nil if there is no room,
// and otherwise a function that restores the earlier ones unless there are newer ones. The caller holds mu.
func (s *session) tryConsumer(c consumer) (undo func()) {
	earlier := s.consumer
	if !s.setConsumer(c) {
		return nil
	}
	change := s.changes
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.changes == change && !s.setConsumer(earlier) {
			s.setConsumer(consumer{})
		}
	}
}

// subscribes notes all subscriptions of a consumer; see tryConsumer.
func (s *session) subscribes(group string, push bool, filters map[string]filter) (undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tryConsumer(consumer{Group: group, Push: push, Filters: filters})
}

// receives notes the subscription that a receive shows; see tryConsumer. It also returns nil if that is not new. After
// a change of node, some clients send their settings only minutes later, and others never.
func (s *session) receives(group, topic string, push bool, f filter) (undo func()) {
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
	return s.tryConsumer(c)
}

// asConsumer returns the client as a member of its group; false if none is known.
func (s *session) asConsumer() (*consumer, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.consumer
	c.ClientID, c.Language, c.User, c.Limit = s.clientID, s.language, s.user, s.limit
	return &c, c.Group != ""
}

// stillConsumes reports whether the client's user has the permissions for its subscriptions now.
func (s *session) stillConsumes(group string, topics ...string) bool {
	access, signer := s.connection.server.cfg.Access, s.Signer()
	if len(topics) == 0 {
		c, _ := s.asConsumer()
		return access.Consumes(c.User, s.RemoteAddr().Addr().Unmap(), group, nil)
	}
	return !slices.ContainsFunc(topics, func(topic string) bool {
		return access.StillPulls(signer, []byte(group), []byte(topic)) != nil
	})
}

// join tells the leader about the consumer.
func (s *session) join(ctx context.Context) (*groupInfo, error) {
	c, _ := s.asConsumer()
	return joinGroup.ask(ctx, s.connection.server, s.RemoteAddr(), c)
}

// announce is join for callers that can do without the result. It reports whether the consumer was refused, as opposed
// to accepted or not answered in time.
func (s *session) announce(ctx context.Context) (refused bool) {
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	_, err := s.join(ctx)
	if err != nil {
		s.connection.server.logger.Debug("could not announce a consumer", "client", s.clientID, "error", err)
	}
	return err != nil && ctx.Err() == nil
}

// announceAll tells a new leader about the consumers of this node.
func (s *Server) announceAll(ctx context.Context) {
	var all errgroup.Group
	all.SetLimit(announcers)
	for _, one := range s.sessions() {
		if c, ok := one.asConsumer(); ok && one.stillConsumes(c.Group, c.topics()...) {
			all.Go(func() error {
				one.announce(ctx)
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

// member has the same id whichever node announces the consumer.
func (c *consumer) member(from netip.AddrPort) member {
	return member{maphash.Comparable(memberSeed, [2]string{c.User, c.ClientID}), from}
}

func (m member) ID() uint64                             { return m.id }
func (m member) RemoteAddr() netip.AddrPort             { return m.from }
func (m member) GroupChanged(string) error              { return nil }
func (m member) CheckTransaction(*record.Message) error { return errNoStream }
func (m member) Signer() *auth.Signer                   { return nil }

// OnlyPops implements clients.PopOnly.
func (member) OnlyPops() {}

var joinGroup = operation[consumer, groupInfo]{name: "Join", run: (*Server).join}

// join makes a group at its first use, and registers a member.
func (s *Server) join(ctx context.Context, from netip.AddrPort, c *consumer) (*groupInfo, error) {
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
	if _, ok := s.messaging.Tables.Group(c.Group); !ok && len(c.Filters) == 0 {
		return &groupInfo{Deliveries: 1}, nil // its first topic decides whether the group is orderly
	}
	config, orderly, err := s.messaging.PopGroup(ctx, c.Group, c.topics()...)
	if err != nil {
		return nil, err
	}
	if !s.cfg.Clients.Heartbeat(clients.Heartbeat{
		Client: clients.Client{
			Conn:     c.member(from),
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
	return &groupInfo{Orderly: orderly, Deliveries: deliveries(config.RetryMaxTimes)}, nil
}

// deliveries is how often a message is delivered in a group that allows some retries.
func deliveries(retries int32) int32 { return min(max(retries, 0), 1<<30) + 1 }

var leaveGroup = operation[consumer, nothing]{
	name: "Leave",
	run: func(s *Server, _ context.Context, from netip.AddrPort, c *consumer) (*nothing, error) {
		// A consumer that has moved to another node may have been announced from there already.
		m := c.member(from)
		if known, ok := s.cfg.Clients.Member(c.Group, m.id); ok && known.Conn == clients.Conn(m) {
			s.cfg.Clients.Unregister(m.id, "", c.Group)
		}
		return &nothing{}, nil
	},
}

// StateChanged takes a change of leadership. A node that does not lead would not learn that a consumer has left.
func (s *Server) StateChanged(state raftnode.State) {
	if state.Role != raftnode.Leader {
		s.cfg.Clients.DropConsumers(func(_ string, _ []string, c clients.Client) bool {
			_, announced := c.Conn.(member)
			return announced
		})
	}
}
