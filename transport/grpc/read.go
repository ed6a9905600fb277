package grpc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"raftmq/transport"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// requestCopies is how many times a request's size counts in the node's memory. It is copied when its pieces are
// joined, when it is decoded, and when it is forwarded.
const requestCopies = 3

// rawStream is the library's stream below RecvMsg. RecvMsg lets the client send a request in full as soon as it has
// read the length, so the node could not make it wait for memory.
type rawStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// read reads the next request, and returns its size. A large one first waits for memory, and has it until the next
// read or the end of the call.
func (c *call) read(request proto.Message) (size int, err error) {
	if c.release != nil {
		c.release()
	}
	raw := grpcgo.ServerTransportStreamFromContext(c.stream.Context()).(rawStream)
	var header [5]byte // whether the request is compressed, and its length
	if err := raw.ReadMessageHeader(header[:]); err != nil {
		return 0, err
	}
	length := binary.BigEndian.Uint32(header[1:])
	limit := uint32(maxOtherBytes)
	if _, ok := request.(*pb.SendMessageRequest); ok {
		limit = maxRequestBytes
	}
	switch {
	case header[0] != 0:
		return 0, status.Error(codes.Unimplemented, "gRPC compression is not supported")
	case length > limit:
		c.connection.completed(callWindow)
		return 0, status.Errorf(codes.ResourceExhausted, "the request has %d bytes, and the limit is %d", length, limit)
	}
	if size = int(length); size > transport.LargeRequest {
		reservation, err := c.reserve(size)
		if err != nil {
			c.connection.completed(min(size, callWindow))
			return 0, err
		}
		defer reservation.Arrived()
	}
	data, err := raw.Read(size)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, err
	}
	defer data.Free()
	c.connection.completed(size)
	joined := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer joined.Free()
	return size, decodeRequest(joined.ReadOnlyData(), request)
}

// decodeRequest leaves out unknown fields, because answers repeat parts of a request.
func decodeRequest(encoded []byte, request proto.Message) error {
	mayExceed := len(encoded) > 2*maxStructures
	if mayExceed && !new(fieldCount).add(encoded, request.ProtoReflect().Descriptor()) {
		return status.Errorf(codes.ResourceExhausted, "the request has more than %d fields or %d nested structures",
			maxFields, maxStructures)
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(encoded, request); err != nil {
		return status.Errorf(codes.Internal, "the request cannot be decoded: %v", err)
	}
	return nil
}

// An empty structure takes two bytes in a request, and about a hundred when it is decoded. A send of 1,024 messages
// with 128 properties each has about 420,000 fields, and settings with 4,096 topics have about 12,300 structures.
const (
	maxFields     = 512 << 10
	maxStructures = 16 << 10
)

type fieldCount struct{ fields, structures int }

// add counts the fields of an encoded structure at all depths, and reports whether they are within the limits. It
// stops at malformed bytes, where decoding fails too.
func (c *fieldCount) add(b []byte, structure protoreflect.MessageDescriptor) bool {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			break
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(number, kind, b); n < 0 {
			break
		}
		if c.fields++; c.fields > maxFields {
			return false
		}
		field := structure.Fields().ByNumber(number)
		if kind == protowire.BytesType && field != nil && field.Message() != nil {
			if !field.IsMap() {
				c.structures++
			}
			if nested, _ := protowire.ConsumeBytes(b); c.structures > maxStructures || !c.add(nested, field.Message()) {
				return false
			}
		} else if kind == protowire.BytesType && field != nil && field.IsPacked() {
			c.fields += n // each byte may be an element
		}
		b = b[n:]
	}
	return c.fields <= maxFields
}

// reserve waits for the memory of a large request. Each waiting call holds a window of unread bytes, so their number is
// limited too.
func (c *call) reserve(size int) (*transport.Reservation, error) {
	conn := c.connection.conn
	defer c.server.waitingForMemory.Add(-1)
	if c.server.waitingForMemory.Add(1)*callWindow <= conn.Memory().Stats().Limit/2 {
		ctx, cancel := holding(c.stream.Context())
		defer cancel()
		if reservation, err := conn.Reserve(ctx, requestCopies*size); err == nil {
			stop := context.AfterFunc(c.stream.Context(), reservation.Release)
			c.release = func() {
				stop()
				reservation.Release()
			}
			return reservation, nil
		}
	}
	return nil, fail(pb.Code_TOO_MANY_REQUESTS, "this node has no memory for a further large request now; retry")
}
