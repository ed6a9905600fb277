package grpc

import (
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

var _ clientcall.Conn = (*session)(nil)

// session is what a node knows about one client on one connection. Calls are answered without it: it serves what
// outlasts them, which is membership in groups, checks of transactions and the renewal of messages.
type session struct {
	connection *connection
	clientID   string
	language   uint8
	id         uint64
	heardAt    atomic.Int64 // Unix nanoseconds of the newest call

	mu       sync.Mutex // guards what follows
	signer   *auth.Signer
	user     string
	limit    int // see clients.Client
	commands *commandQueue
	topics   map[string]struct{} // of a producer
	consumer consumer            // changed only by setConsumer
	changes  uint64              // of consumer
	held     map[heldKey]*heldMessage
	left     bool
}

func newSession(c *connection, clientID, language string) *session {
	return &session{
		connection: c,
		clientID:   clientID,
		language:   c.server.cfg.Language(languageName(language)),
		id:         rand.Uint64(),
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
func (s *session) heard(access *auth.Call) {
	s.heardAt.Store(time.Now().UnixNano())
	if access != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.signer = access.Signer()
		s.user, s.limit = access.User()
	}
}

// ID implements clientcall.Conn.
func (s *session) ID() uint64 { return s.id }

// RemoteAddr implements clientcall.Conn.
func (s *session) RemoteAddr() netip.AddrPort { return s.connection.conn.RemoteAddr() }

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
	registry := s.connection.server.cfg.Clients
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

// leave takes the client out of its groups.
func (s *session) leave(ctx context.Context) {
	s.mu.Lock()
	s.left = true
	s.setConsumer(s.consumer) // which drops its filters
	s.mu.Unlock()
	s.registerProducer()
	if c, ok := s.asConsumer(); ok {
		ctx, cancel := context.WithTimeout(ctx, announceTime)
		defer cancel()
		// Without a leader nothing is lost: the next one knows only the consumers that are announced to it.
		_, _ = leaveGroup.ask(ctx, s.connection.server, s.RemoteAddr(), c)
	}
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
		if err := c.access.Subscribes(group); err != nil {
			return nil, err
		}
	}
	c.session.registerProducer()
	if consumer, ok := c.session.asConsumer(); ok && c.access.Subscribes(consumer.Group, consumer.topics()...) == nil {
		c.session.announce(ctx)
	}
	return nil, nil
}

// terminate forgets a client that is shutting down. Other consumers get the messages that it has not acknowledged.
func (c *call) terminate(
	ctx context.Context, _ *pb.NotifyClientTerminationRequest,
) (*pb.NotifyClientTerminationResponse, error) {
	c.connection.forget(c.session)
	c.session.leave(ctx)
	c.session.release(ctx)
	return nil, nil
}
