package grpc

import (
	"context"
	"errors"
	"runtime/debug"
	"strings"
	"time"

	"raftmq/transport"
	"raftmq/transport/auth"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	// maxHold is how long a call without a nearer deadline waits for a leader.
	maxHold = 10 * time.Second
	// answerTime is left of a call's deadline when it is given up, so that the client learns the reason.
	answerTime = 100 * time.Millisecond
	// maxClientID bounds the header x-mq-client-id.
	maxClientID = 512
)

// calls are the methods that are served. The library answers all others with UNIMPLEMENTED.
var calls = []struct {
	name string
	// serve reads the request and answers it. It returns the status that it has answered, or an error for the library.
	serve func(c *call) (pb.Code, error)
}{
	{"QueryRoute", unary((*call).queryRoute)},
	{"Heartbeat", unary((*call).heartbeat)},
	{"Telemetry", (*call).telemetry},
	{"NotifyClientTermination", unary((*call).terminate)},
	{"SendMessage", unary((*call).send)},
	{"EndTransaction", unary((*call).endTransaction)},
	{"RecallMessage", unary((*call).recall)},
	{"QueryAssignment", unary((*call).queryAssignment)},
	{"ReceiveMessage", (*call).receive},
	{"AckMessage", unary((*call).ack)},
	{"ChangeInvisibleDuration", unary((*call).changeInvisible)},
	{"ForwardMessageToDeadLetterQueue", unary((*call).deadLetter)},
	{"SyncLiteSubscription", unary((*call).syncLite)},
}

// call is one call of a client, on the node that has the client's connection.
type call struct {
	name       string
	server     *Server
	connection *connection
	stream     grpcgo.ServerStream
	release    func() // gives back the memory of the last large request; only read uses it
	// reserved is the memory of the answer to a receive. recordsReserved means that it includes the stored records.
	reserved        []*transport.Reservation
	recordsReserved bool
	// Set by begin.
	session *session
	access  *auth.Call
}

// service describes every method as a stream, which is the same on the wire. The library reads the whole request of a
// unary method before its handler runs, and so before the node knows who sends it.
func (s *Server) service() *grpcgo.ServiceDesc {
	service := &grpcgo.ServiceDesc{ServiceName: pb.MessagingService_ServiceDesc.ServiceName}
	for i, method := range calls {
		counters := &s.counters.calls[i]
		service.Streams = append(service.Streams, grpcgo.StreamDesc{
			StreamName:    method.name,
			ServerStreams: true,
			ClientStreams: true,
			Handler: func(_ any, stream grpcgo.ServerStream) (err error) {
				from, _ := peer.FromContext(stream.Context())
				c := &call{name: method.name, server: s, connection: from.Addr.(peerAddress).connection, stream: stream}
				code := pb.Code_INTERNAL_ERROR
				defer func() {
					if cause := recover(); cause != nil {
						err = s.panicked(method.name, cause)
					}
					c.access.End()
					counters.count(code)
				}()
				code, err = method.serve(c)
				return err
			},
		})
	}
	return service
}

func (s *Server) panicked(name string, cause any) error {
	if ok, suppressed := s.logs.panics.Allow(time.Now()); ok {
		s.logger.Error("handler panicked", "call", name, "panic", cause, "suppressed", suppressed,
			"stack", string(debug.Stack()))
	}
	return status.Errorf(codes.Internal, "%s failed on the node; its log has the reason", name)
}

// message is a pointer to one of the protocol's messages.
type message[M any] interface {
	*M
	proto.Message
}

// unary makes a method of a function that answers one request. Its context ends shortly before the client's deadline.
// The function leaves the response's status to unary, and may return a response together with an error.
func unary[Q, A any, PQ message[Q], PA message[A]](
	answer func(*call, context.Context, PQ) (PA, error),
) func(*call) (pb.Code, error) {
	statusField := PA(nil).ProtoReflect().Descriptor().Fields().ByName("status")
	return func(c *call) (pb.Code, error) {
		var response PA
		err := c.begin()
		if err == nil {
			request := PQ(new(Q))
			size, readErr := c.read(request)
			if _, refused := errors.AsType[*failure](readErr); readErr != nil && !refused {
				return pb.Code_BAD_REQUEST, readErr
			}
			if err = readErr; err == nil {
				err = c.access.Hold(size)
			}
			if err == nil {
				ctx, cancel := holding(c.stream.Context())
				defer cancel()
				response, err = answer(c, ctx, request)
			}
		}
		if response == nil {
			response = new(A)
		}
		result := c.statusOf(err)
		response.ProtoReflect().Set(statusField, protoreflect.ValueOfMessage(result.ProtoReflect()))
		return result.Code, c.answer(response)
	}
}

// holding returns the context within which a call may wait for a leader.
func holding(ctx context.Context) (context.Context, context.CancelFunc) {
	hold := maxHold
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		hold = min(hold, max(left-answerTime, left*3/4))
	}
	return context.WithTimeout(ctx, hold)
}

// begin finds out who makes the call.
func (c *call) begin() (err error) {
	ctx := c.stream.Context()
	c.connection.conn.AllowSilence(0) // a connection with other calls than a telemetry stream has heartbeats too
	if c.connection.access != nil {
		credential := parseAuthorization(header(ctx, "authorization"))
		credential.SignedAt = header(ctx, "x-mq-date-time")
		if c.access, err = c.connection.access.Begin(c.name, &credential); err != nil {
			c.connection.completed(callWindow)
			if errors.Is(err, auth.ErrCatchingUp) {
				time.AfterFunc(leaveNotice, c.connection.conn.Abort) // no status makes a client try another node
			}
			return err
		}
	}
	id := header(ctx, "x-mq-client-id")
	if id == "" || len(id) > maxClientID || !printable(id) {
		return fail(pb.Code_CLIENT_ID_REQUIRED, "the header x-mq-client-id must have 1 to %d printable characters",
			maxClientID)
	}
	user, _ := c.access.User()
	if c.session, err = c.connection.session(ctx, clientKey{user, id}); err == nil {
		c.session.heard(c)
	}
	return err
}

func header(ctx context.Context, name string) string {
	if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// parseAuthorization reads "MQv2-HMAC-SHA1 Credential=KEY, SignedHeaders=x-mq-date-time, Signature=HEX". The clients
// for Go and C++ add "/REGION/SERVICE" to the key.
func parseAuthorization(text string) (c auth.Credential) {
	_, fields, _ := strings.Cut(text, " ")
	for field := range strings.SplitSeq(fields, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(field), "="); name {
		case "Credential":
			c.AccessKey, _, _ = strings.Cut(value, "/")
		case "Signature":
			c.Signature = value
		}
	}
	return c
}
