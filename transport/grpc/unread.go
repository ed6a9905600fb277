package grpc

import (
	"sync/atomic"

	"raftmq/transport"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// maxUnread bounds the answers that the library keeps for one connection because the client does not read them.
// Large answers to receives do not count: a consumer on a slow network may wait for more than that. See deliver.go.
const maxUnread = 64 << 20

// unreadAnswers counts the bytes of those answers. It is a mem.BufferPool, because the library gives a buffer back to
// its pool when it has written or dropped it.
type unreadAnswers struct{ bytes atomic.Int64 }

// Get implements mem.BufferPool.
func (u *unreadAnswers) Get(length int) *[]byte {
	u.bytes.Add(int64(length))
	b := make([]byte, length)
	return &b
}

// Put implements mem.BufferPool.
func (u *unreadAnswers) Put(b *[]byte) { u.bytes.Add(-int64(cap(*b))) }

// countedAnswer is an answer that counts as unread until it is written.
type countedAnswer struct {
	message proto.Message
	unread  mem.BufferPool
}

// answer sends an answer, or closes the connection of a client that has left too much unread.
func (c *call) answer(m proto.Message) error {
	if c.connection.unread.bytes.Load() > maxUnread {
		c.connection.conn.Abort()
		return transport.ErrConnClosed
	}
	if mem.IsBelowBufferPoolingThreshold(proto.Size(m)) { // the library gives no small buffer back
		return c.stream.SendMsg(m)
	}
	return c.stream.SendMsg(countedAnswer{m, &c.connection.unread})
}

// answerCodec is the library's codec, and also encodes a countedAnswer.
type answerCodec struct{ encoding.CodecV2 }

func newAnswerCodec() answerCodec { return answerCodec{encoding.GetCodecV2(protocodec.Name)} }

// Marshal implements encoding.CodecV2.
func (c answerCodec) Marshal(v any) (mem.BufferSlice, error) {
	a, ok := v.(countedAnswer)
	if !ok {
		return c.CodecV2.Marshal(v)
	}
	b := a.unread.Get(proto.Size(a.message))
	if _, err := (proto.MarshalOptions{}).MarshalAppend((*b)[:0], a.message); err != nil {
		a.unread.Put(b)
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(b, a.unread)}, nil
}
