package gateway

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"

	"golang.org/x/sync/semaphore"
)

const (
	// bufferSize is what a connection reads at a time. A frame that does not fit is a large frame.
	bufferSize = 32 << 10
	// firstBufferSize is what it reads until that is too little once. Most connections never need more.
	firstBufferSize = 4 << 10
	// poolBytes is the size of each part of memory. It holds two frames of the largest size.
	poolBytes = 2*remoting.MaxFrameSize + 1<<20
	// stallTimeout is how long a peer may take to send a large frame or to take a response. It holds memory meanwhile.
	stallTimeout = 10 * time.Second
)

var errStalled = fmt.Errorf("a frame has stalled for %s", stallTimeout)

// memory bounds the frames that the gateway holds. A frame that does not fit is not read yet, so TCP slows its sender
// down. The parts are separate, so that no response waits for a request, and no small request for a large one.
type memory struct{ smallRequests, largeRequests, largeResponses, heartbeats *pool }

func newMemory() memory { return memory{newPool(), newPool(), newPool(), newPool()} }

func (m memory) used() int64 {
	return m.smallRequests.used.Load() + m.largeRequests.used.Load() + m.largeResponses.used.Load() +
		m.heartbeats.used.Load()
}

// pool is one part of memory.
type pool struct {
	free *semaphore.Weighted
	used atomic.Int64
}

func newPool() *pool { return &pool{free: semaphore.NewWeighted(poolBytes)} }

func (p *pool) take(ctx context.Context, bytes int) error {
	err := p.free.Acquire(ctx, int64(bytes))
	if err == nil {
		p.used.Add(int64(bytes))
	}
	return err
}

func (p *pool) tryTake(bytes int) bool {
	ok := p.free.TryAcquire(int64(bytes))
	if ok {
		p.used.Add(int64(bytes))
	}
	return ok
}

func (p *pool) give(bytes int) {
	p.used.Add(-int64(bytes))
	p.free.Release(int64(bytes))
}

// batches are the buffers in which frames are gathered for one write.
var batches = sync.Pool{New: func() any { return new([2 * bufferSize]byte) }}

// frameReader reads whole frames with their length fields. Unlike remoting.FrameReader it tells the size of a frame
// before it takes memory for the frame, and its own buffer never grows beyond bufferSize.
type frameReader struct {
	conn net.Conn
	in   *bufio.Reader
	// cmd is the frame that was read last. It is valid until the next call of size.
	cmd     remoting.Command
	scratch []byte
}

// newFrameReader reads stream, whose deadlines are those of conn.
func newFrameReader(conn net.Conn, stream io.Reader) *frameReader {
	return &frameReader{conn: conn, in: bufio.NewReaderSize(stream, firstBufferSize)}
}

// size waits for the next frame and returns its size. Of a frame that is not large it waits for all bytes.
func (f *frameReader) size() (int, error) {
	head, err := f.in.Peek(remoting.LengthSize)
	if err != nil {
		return 0, err
	}
	size := remoting.LengthSize + int64(binary.BigEndian.Uint32(head))
	if size > remoting.MaxFrameSize {
		return 0, fmt.Errorf("%w: it has %d bytes, allowed are %d", remoting.ErrFrame, size, remoting.MaxFrameSize)
	}
	if f.in.Size() < bufferSize && (size > firstBufferSize || f.in.Buffered() == firstBufferSize) {
		f.in = bufio.NewReaderSize(f.in, bufferSize) // It empties the first buffer, and then reads past it.
	}
	if size <= bufferSize {
		_, err = f.in.Peek(int(size))
	}
	return int(size), err
}

// ready reports whether the next frame can be read without waiting.
func (f *frameReader) ready() bool {
	buffered, _ := f.in.Peek(f.in.Buffered())
	return len(buffered) >= remoting.LengthSize &&
		int64(len(buffered)-remoting.LengthSize) >= int64(binary.BigEndian.Uint32(buffered))
}

// read reads the next frame into a slice of its size, and decodes it into f.cmd.
func (f *frameReader) read(frame []byte) error {
	if len(frame) > bufferSize {
		_ = f.conn.SetReadDeadline(time.Now().Add(stallTimeout)) // It fails only if the read does.
		defer f.conn.SetReadDeadline(time.Time{})
	}
	_, err := io.ReadFull(f.in, frame)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errStalled
	}
	if err != nil {
		return err
	}
	f.scratch = f.scratch[:0]
	if err := remoting.DecodeFrame(frame[remoting.LengthSize:], &f.cmd, &f.scratch); err != nil {
		return fmt.Errorf("%w: %w", remoting.ErrFrame, err)
	}
	return nil
}

// forget drops all references to a large frame.
func (f *frameReader) forget() { f.cmd, f.scratch = remoting.Command{}, nil }

// decode returns the command of a frame that frameReader has accepted.
func decode(frame []byte) *remoting.Command {
	cmd := new(remoting.Command)
	_ = remoting.DecodeFrame(frame[remoting.LengthSize:], cmd, nil)
	return cmd
}
