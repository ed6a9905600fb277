package gateway

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"raftmq/transport/remoting"
)

const (
	// bufferSize is what a connection reads at a time. A frame that does not fit is a large frame.
	bufferSize = 32 << 10
	// firstBufferSize is what it reads until that is too little once. Most connections never need more.
	firstBufferSize = 4 << 10
)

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

// read reads the next frame into a slice of its size, and decodes it into f.cmd. A large frame counts in held.
func (f *frameReader) read(frame []byte, held *pool) (err error) {
	if len(frame) > bufferSize {
		err = held.transfer(frame, f.readUntil)
	} else {
		_, err = io.ReadFull(f.in, frame)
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

func (f *frameReader) readUntil(part []byte, deadline time.Time) (int, error) {
	_ = f.conn.SetReadDeadline(deadline) // It fails only if the read does.
	defer f.conn.SetReadDeadline(time.Time{})
	return io.ReadFull(f.in, part)
}

// forget drops all references to a large frame.
func (f *frameReader) forget() { f.cmd, f.scratch = remoting.Command{}, nil }

// decode returns the command of a frame that frameReader has accepted.
func decode(frame []byte) *remoting.Command {
	cmd := new(remoting.Command)
	_ = remoting.DecodeFrame(frame[remoting.LengthSize:], cmd, nil)
	return cmd
}
