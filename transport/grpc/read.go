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
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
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
	switch {
	case header[0] != 0:
		return 0, status.Error(codes.Unimplemented, "gRPC compression is not supported")
	case length > maxRequestBytes:
		return 0, status.Errorf(codes.ResourceExhausted, "the request has %d bytes, and the limit is %d", length,
			maxRequestBytes)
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
	if err := encoding.GetCodecV2(protocodec.Name).Unmarshal(data, request); err != nil {
		return 0, status.Errorf(codes.Internal, "the request cannot be decoded: %v", err)
	}
	return size, nil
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
