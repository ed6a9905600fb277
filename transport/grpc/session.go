package grpc

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"
)

const (
	// maxTopics bounds the topics of one client.
	maxTopics = 4096
	// maxQueuedBytes bounds the commands that wait for a client to read them. One command may be larger.
	maxQueuedBytes = 4 << 20
	// clientVersion is how RocketMQ's tools show a gRPC client: V5_0_0, as with RocketMQ's proxy.
	clientVersion = 413
)

// errNoStream is returned for a command that cannot be sent now.
var errNoStream = errors.New("the client has no telemetry stream, or does not read it")

var _ clientcall.Routed = (*session)(nil)

// session is what a node knows about one client, whichever connections its calls come over. Calls are answered without
// it: it serves what outlasts them, which is membership in groups, checks of transactions and the renewal of messages.
type session struct {
	server   *Server
	clientID string
	sdk      string // the header x-mq-language
	language uint8
	id       uint64
	arrived  time.Time

	syncOrders sync.Map // broker group → *syncOrder
	// concurrent means that a lite consumer was told that its group is not orderly. The SDKs keep their first mode.
	concurrent atomic.Bool

	mu          sync.Mutex // guards what follows
	connections map[*connection]struct{}
	user        string
	left        bool // it is no longer in the sessionTable

	// Of the newest call.
	heardAt time.Time
	from    netip.AddrPort
	signer  *auth.Signer
	limit   int // see clients.Client

	commands *commandQueue
	topics   map[string]struct{} // of a producer

	kind          pb.ClientType // of a consumer, if its settings or heartbeats have shown it
	consumes      bool          // a call has named a group
	consumer      consumer      // changed only by setConsumer
	payer         *atomic.Int64 // the filterBytes in which consumer counts
	changes       uint64        // of consumer
	announcedFrom netip.AddrPort
	announcedTo   []string // broker groups, if there are several; the list is replaced, and never changed
	held          map[heldKey]*heldMessage
	turns         map[string]*shareTurn // by topic
	seen          time.Time             // the last sign of life before a connection ended
	exchanged     map[string]exchange   // by broker group
}

func newSession(s *Server, key clientKey, language string) *session {
	return &session{
		server:      s,
		clientID:    key.ID,
		user:        key.User,
		sdk:         language[:min(len(language), maxClientID)],
		language:    s.cfg.Language(languageName(language)),
		id:          rand.Uint64(),
		arrived:     s.messaging.Now(),
		connections: map[*connection]struct{}{},
		payer:       new(atomic.Int64),
	}
}

// languageName corrects the header x-mq-language of clients that do not use remoting's names.
func languageName(header string) string {
	if header == "GOLANG" {
		return "GO"
	}
	return header
}

// heard notes a call.
func (s *session) heard(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.heardAt, s.from = time.Now(), c.from(); c.access != nil {
		s.signer = c.access.Signer()
		_, s.limit = c.access.User()
	}
}

func (s *session) clientType() pb.ClientType {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kind
}

func (s *session) setClientType(kind pb.ClientType) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kind = kind
}

func (s *session) connected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.connections) > 0
}

// ID implements clientcall.Conn.
func (s *session) ID() uint64 { return s.id }

// RemoteAddr implements clientcall.Conn.
func (s *session) RemoteAddr() netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.from
}

// GroupChanged implements clientcall.Conn. A session is never a member of a consumer group; see member.
func (s *session) GroupChanged(string) error { return nil }

// Signer implements clientcall.Conn.
func (s *session) Signer() *auth.Signer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signer
}

// publishes notes topics of a producer.
func (s *session) publishes(topics ...string) {
	s.mu.Lock()
	before := len(s.topics)
	for _, topic := range topics {
		if s.topics == nil {
			s.topics = map[string]struct{}{}
		}
		if len(s.topics) < maxTopics {
			s.topics[topic] = struct{}{}
		}
	}
	more := len(s.topics) > before
	s.mu.Unlock()
	if more {
		s.registerProducer()
	}
}

// registerProducer makes the client a member of the producer groups that are named after its topics, but only while it
// can be asked about transactions.
func (s *session) registerProducer() {
	registry := s.server.cfg.Clients
	s.mu.Lock()
	h := clients.Heartbeat{
		Client: clients.Client{
			Conn:     s,
			ID:       s.clientID,
			User:     s.user,
			Limit:    s.limit,
			Language: s.language,
			Version:  clientVersion,
		},
		Producers: slices.Collect(maps.Keys(s.topics)),
	}
	s.mu.Unlock()
	if len(h.Producers) == 0 {
		return
	}
	if s.reachable() {
		registry.Heartbeat(h) // beyond its user's limit the client is not asked, and another producer may be
	}
	if !s.reachable() { // also if the stream has ended in the meantime
		registry.CloseConn(s.id)
	}
}

func (s *session) reachable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commands != nil && !s.left
}

// commandQueue holds the commands for a client's telemetry stream, so that nobody waits for a slow client.
type commandQueue struct {
	commands chan *pb.TelemetryCommand
	bytes    atomic.Int64
}

// tell queues a command.
func (s *session) tell(command *pb.TelemetryCommand) error {
	s.mu.Lock()
	q := s.commands
	s.mu.Unlock()
	if q == nil || q.bytes.Load() > maxQueuedBytes {
		return errNoStream
	}
	s.fitCommand(command)
	size := int64(proto.Size(command))
	select {
	case q.commands <- command:
		q.bytes.Add(size)
		return nil
	default:
		return errNoStream
	}
}

// heartbeat keeps the client in its groups. It succeeds without a leader, and for a client whose settings are unknown.
func (c *call) heartbeat(ctx context.Context, request *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	if request.GetGroup().GetName() != "" {
		group, err := groupName(request.Group)
		if err != nil {
			return nil, err
		}
		if err := c.subscribes(group); err != nil {
			return nil, err
		}
	}
	if isLite(request.ClientType) {
		c.session.setClientType(request.ClientType)
	}
	c.session.registerProducer()
	if consumer, ok := c.session.asConsumer(); ok && c.access.Subscribes(consumer.Group, consumer.topics()...) == nil {
		c.session.announce(ctx, c.from(), "")
	}
	return nil, nil
}

// terminate takes the notice of a client that it is shutting down. The nodes that renew its messages learn it from the
// leader.
func (c *call) terminate(
	ctx context.Context, request *pb.NotifyClientTerminationRequest,
) (*pb.NotifyClientTerminationResponse, error) {
	if member, known := c.session.asConsumer(); known || request.GetGroup().GetName() != "" {
		member.Group = cmp.Or(member.Group, request.GetGroup().GetName())
		c.session.leave(ctx, c.from(), member, true)
	}
	c.session.end(ctx)
	return nil, nil
}
