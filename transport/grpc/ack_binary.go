package grpc

import (
	"context"
	"net/netip"

	"raftmq/fsm/command"
	"raftmq/fsm/pop"

	"google.golang.org/protobuf/encoding/protowire"
)

// levelBinaryAck is the feature level from which on every node of a broker group knows ackBinary.
const levelBinaryAck command.Level = 8

// ackBinary is ackHandles without JSON, which costs a leader more than the acknowledgement itself.
var ackBinary = operation[binaryReceipts, binaryStale]{
	name: "AckBinary",
	run: func(s *Server, ctx context.Context, from netip.AddrPort, r *binaryReceipts) (*binaryStale, error) {
		stale, err := ackHandles.run(s, ctx, from, (*receipts)(r))
		return (*binaryStale)(stale), err
	},
}

// askAck has a leader acknowledge messages. Another broker group may have a lower level than this node knows of.
func (c *call) askAck(ctx context.Context, brokerGroup string, r *receipts) (*staleHandles, error) {
	s := c.server
	if brokerGroup != s.own() || s.cfg.Tables.Level() < levelBinaryAck {
		return ackHandles.ask(ctx, s, brokerGroup, c.from(), r)
	}
	stale, err := ackBinary.ask(ctx, s, brokerGroup, c.from(), (*binaryReceipts)(r))
	return (*staleHandles)(stale), err
}

// binaryReceipts is encoded as texts that follow their lengths: the consumer group, the topic, and each handle.
type binaryReceipts receipts

// AppendBinary implements encoding.BinaryAppender.
func (r *binaryReceipts) AppendBinary(dst []byte) ([]byte, error) {
	dst = protowire.AppendString(dst, r.Group)
	dst = protowire.AppendString(dst, r.Topic)
	for _, handle := range r.Handles {
		dst = protowire.AppendString(dst, handle.Text("-"))
	}
	return dst, nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *binaryReceipts) UnmarshalBinary(b []byte) error {
	for _, name := range []*string{&r.Group, &r.Topic} {
		text, n := protowire.ConsumeString(b)
		if n < 0 {
			return errMalformed
		}
		*name, b = text, b[n:]
	}
	for len(b) > 0 {
		text, n := protowire.ConsumeString(b)
		handle, err := pop.ParseHandle(text)
		if n < 0 || err != nil {
			return errMalformed
		}
		r.Handles, b = append(r.Handles, handle), b[n:]
	}
	return nil
}

// binaryStale is encoded as one byte for each handle, which is 0 unless the handle is stale.
type binaryStale staleHandles

// AppendBinary implements encoding.BinaryAppender.
func (s *binaryStale) AppendBinary(dst []byte) ([]byte, error) {
	for _, stale := range *s {
		dst = append(dst, byte(protowire.EncodeBool(stale)))
	}
	return dst, nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (s *binaryStale) UnmarshalBinary(b []byte) error {
	for _, stale := range b {
		*s = append(*s, stale != 0)
	}
	return nil
}
