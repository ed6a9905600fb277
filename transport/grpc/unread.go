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

// unreadAnswers counts the bytes of those answers.
type unreadAnswers struct{ bytes atomic.Int64 }

// unreadBuffer is a mem.BufferPool for the buffer of one answer. The library gives a buffer back to its pool when it
// has written or dropped it.
type unreadBuffer struct {
	all  *unreadAnswers
	size atomic.Int64
}

// Get implements mem.BufferPool.
func (u *unreadBuffer) Get(length int) *[]byte {
	u.size.Store(int64(length))
	u.all.bytes.Add(int64(length))
	return new(make([]byte, length))
}

// Put implements mem.BufferPool. Only the first call counts.
func (u *unreadBuffer) Put(*[]byte) { u.all.bytes.Add(-u.size.Swap(0)) }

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
	buffer := &unreadBuffer{all: &c.connection.unread}
	err := c.stream.SendMsg(countedAnswer{m, buffer})
	// The library does not give back a buffer that reaches its writer just after the stream was cancelled.
	if c.stream.Context().Err() != nil {
		buffer.Put(nil)
	}
	return err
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
	size := proto.Size(a.message)
	sized := proto.MarshalOptions{UseCachedSize: true}
	if mem.IsBelowBufferPoolingThreshold(size) { // The library gives no small buffer back, so it is not counted.
		small, err := sized.MarshalAppend(make([]byte, 0, size), a.message)
		return mem.BufferSlice{mem.SliceBuffer(small)}, err
	}
	b := a.unread.Get(size)
	if _, err := sized.MarshalAppend((*b)[:0], a.message); err != nil {
		a.unread.Put(b)
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(b, a.unread)}, nil
}
