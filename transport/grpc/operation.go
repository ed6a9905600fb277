package grpc

import (
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// level is the feature level from which on gRPC is served: every node that may become the leader runs its operations.
const level = command.LevelPop

// operation is the part of a call that runs on the leader. The node that has the client has checked the client's
// rights. Its name and the encodings of Q and A pass between nodes, so they only change compatibly.
type operation[Q, A any] struct {
	name     string
	waits    bool          // see leader.Call
	patience time.Duration // see leader.Call
	run      func(s *Server, ctx context.Context, from netip.AddrPort, request *Q) (*A, error)
	// again, if not nil, takes the place of this operation from the second attempt on.
	again *operation[Q, A]
}

// forwardable is an operation of any types.
type forwardable interface {
	// serve decodes a request, and runs the operation.
	serve(ctx context.Context, s *Server, from netip.AddrPort, request []byte) (answer any, err error)
}

var operations = map[string]forwardable{
	describeTopic.name:    describeTopic,
	storeMessages.name:    storeMessages,
	storeAgain.name:       storeAgain,
	storePlaced.name:      storePlaced,
	storePlacedAgain.name: storePlacedAgain,
	notify.name:           notify,
	probe.name:            probe,
	endHalf.name:          endHalf,
	recallTimer.name:      recallTimer,
	joinGroup.name:        joinGroup,
	leaveGroup.name:       leaveGroup,
	reportSightings.name:  reportSightings,
	takeMessages.name:     takeMessages,
	readRecords.name:      readRecords,
	ackHandles.name:       ackHandles,
	ackBinary.name:        ackBinary,
	extendHandles.name:    extendHandles,
	changeHandle.name:     changeHandle,
	deadLetterHandle.name: deadLetterHandle,
	changeLiteSet.name:    changeLiteSet,
}

// nothing is the answer of an operation that only succeeds or fails.
type nothing struct{}

// retried is a request that changes from one attempt to the next.
type retried interface{ beforeAttempt() }

// groupMark is between the name of an operation and the broker group that it is for, if that is not the sender's. An
// address that gossip has for one group's leader may belong to a node of another by now.
const groupMark = "@"

// ask has the leader of a broker group run the operation for a client at an address.
func (o operation[Q, A]) ask(
	ctx context.Context, s *Server, brokerGroup string, from netip.AddrPort, request *Q,
) (*A, error) {
	a := &attempts[Q, A]{next: o, server: s, from: from, request: request}
	if brokerGroup != s.own() {
		a.suffix = groupMark + brokerGroup
	}
	a.call = leader.Call{Name: o.name + a.suffix, Waits: o.waits, Patience: o.patience}
	a.call.Local, a.call.Request = a.runLocally, a.encode
	encoded, askErr := s.do(ctx, brokerGroup, &a.call)
	switch {
	case askErr != nil:
		return nil, askErr
	case encoded == nil:
		return a.answer, a.err
	}
	answer := new(A)
	if err := decodeAnswer(encoded, answer); err != nil {
		return nil, err
	}
	return answer, nil
}

// attempts is what the attempts of one call share, in one allocation.
type attempts[Q, A any] struct {
	call    leader.Call
	next    operation[Q, A]
	suffix  string // of the operation's name
	server  *Server
	from    netip.AddrPort
	request *Q
	// The outcome of the last attempt on this node.
	answer *A
	err    error
}

// begin returns the operation of an attempt, and prepares the attempt after it.
func (a *attempts[Q, A]) begin() operation[Q, A] {
	if r, ok := any(a.request).(retried); ok {
		r.beforeAttempt()
	}
	this := a.next
	if this.again != nil {
		a.next = *this.again
		a.call.Name = a.next.name + a.suffix
	}
	return this
}

// runLocally is leader.Call.Local.
func (a *attempts[Q, A]) runLocally(ctx context.Context) bool {
	a.answer, a.err = a.begin().runHere(ctx, a.server, a.from, a.request)
	return !messaging.ForNextLeader(a.err)
}

// encode is leader.Call.Request.
func (a *attempts[Q, A]) encode() []byte {
	a.begin()
	address := a.from.AppendTo(make([]byte, 0, 64))
	return appendPayload(protowire.AppendBytes(make([]byte, 0, 128), address), a.request)
}

func (o operation[Q, A]) runHere(ctx context.Context, s *Server, from netip.AddrPort, request *Q) (*A, error) {
	if s.cfg.Tables.Level() < level {
		return nil, errLevel
	}
	return o.run(s, ctx, from, request)
}

func (o operation[Q, A]) serve(ctx context.Context, s *Server, from netip.AddrPort, encoded []byte) (any, error) {
	request := new(Q)
	if err := decodePayload(encoded, request); err != nil {
		return nil, err
	}
	return o.runHere(ctx, s, from, request)
}

// serveForwarded is leader.Serve. A request is the client's address and the payload. An answer is the code, and then
// the payload or the reason.
func (s *Server) serveForwarded(ctx context.Context, name string, request []byte) (_ []byte, leads bool, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = s.panicked(name, cause)
		}
	}()
	s.cfg.OnUse()
	name, brokerGroup, named := strings.Cut(name, groupMark)
	if named && brokerGroup != s.own() {
		return nil, false, nil
	}
	op, ok := operations[name]
	address, n := protowire.ConsumeBytes(request)
	from, err := netip.ParseAddrPort(string(address))
	if !ok || err != nil {
		return nil, true, fmt.Errorf("this node does not understand the operation %s", shown(name))
	}
	answer, err := op.serve(ctx, s, from, request[n:])
	switch {
	case messaging.ForNextLeader(err):
		return nil, false, nil
	case err != nil:
		f := failureOf(err)
		return append(protowire.AppendVarint(nil, uint64(f.code)), f.reason...), true, nil
	}
	return appendPayload(protowire.AppendVarint(nil, uint64(pb.Code_OK)), answer), true, nil
}

var errMalformed = errors.New("a forwarded call or its answer is malformed")

func decodeAnswer(encoded []byte, answer any) error {
	code, n := protowire.ConsumeVarint(encoded)
	switch {
	case n < 0:
		return errMalformed
	case pb.Code(code) != pb.Code_OK:
		return &failure{pb.Code(code), string(encoded[n:])}
	}
	return decodePayload(encoded[n:], answer)
}

// appendPayload encodes what carries messages in a binary form, and all else as JSON.
func appendPayload(dst []byte, payload any) []byte {
	var err error
	switch p := payload.(type) {
	case proto.Message:
		dst, err = proto.MarshalOptions{}.MarshalAppend(dst, p)
	case encoding.BinaryAppender:
		dst, err = p.AppendBinary(dst)
	default:
		var encoded []byte
		encoded, err = json.Marshal(p)
		dst = append(dst, encoded...)
	}
	if err != nil {
		panic(err) // a message was decoded or built of valid text, and the other types always encode
	}
	return dst
}

func decodePayload(encoded []byte, payload any) error {
	switch p := payload.(type) {
	case proto.Message:
		return proto.Unmarshal(encoded, p)
	case encoding.BinaryUnmarshaler:
		return p.UnmarshalBinary(encoded)
	}
	return json.Unmarshal(encoded, payload)
}

// from is the address of the call's client.
func (c *call) from() netip.AddrPort { return c.connection.conn.RemoteAddr() }

// await waits for the result of a call of fsm/messaging that reports through a callback.
func await(ctx context.Context, start func(done func(error))) error {
	result := make(chan error, 1)
	start(func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
