package remoting

import (
	"encoding/binary"
	"fmt"
	"io"
)

// Frame layout (RocketMQ RemotingCommand, NettyDecoder):
//
//	u32  L, number of bytes that follow this field
//	u32  serialise type (8 bits), header length (24 bits)
//	     header, body
//
// MinFrameLength is L of a frame with neither header nor body.
const MinFrameLength = 4

// tlsRecord is how a TLS connection begins.
const tlsRecord = 0x1603

// SmallReadBuffer is the size of the buffer that a connection starts with.
const SmallReadBuffer = 4 << 10

const (
	readBufferSize = 64 << 10 // what a busy one reads at a time
	shrinkAfter    = 64       // reads that did not need a larger buffer before it is freed
)

// FrameReader gathers the bytes of one connection and cuts frames from them.
// A frame stays where it was read, and commands refer to its bytes.
//
// The buffer grows by doubling as the bytes of a large frame arrive, never at once to
// the announced length: a peer that announces 16 MiB and sends nothing costs nothing.
type FrameReader struct {
	buf      []byte // buf[r:w] is read and not yet cut
	r, w     int
	maxFrame int // length field included
	full     bool
	scratch  []byte
	unneeded int // fills since a frame needed more than readBufferSize
}

// NewFrameReader returns one that rejects frames of more than maxFrame bytes, length field included.
func NewFrameReader(maxFrame int) *FrameReader {
	return &FrameReader{buf: make([]byte, SmallReadBuffer), maxFrame: maxFrame}
}

// Fill reads once from src. Commands returned before are invalid from here on.
func (f *FrameReader) Fill(src io.Reader) (int, error) {
	f.makeRoom()
	n, err := src.Read(f.buf[f.w:])
	f.w += n
	f.full = f.w == len(f.buf)
	return n, err
}

// Room returns the size that the buffer has in the next Fill, and that of the frame which is being read, 0 for none.
func (f *FrameReader) Room() (buffer, frame int) {
	unread, size := f.w-f.r, len(f.buf)
	frame = f.needed()
	switch {
	case unread >= size && frame > max(size, readBufferSize): // inside a frame larger than the buffer
		size = min(2*size, frame)
	case unread >= size:
		size *= 2
	case f.full && size < readBufferSize: // the kernel had more to give
		size *= 2
	case size > readBufferSize && f.unneeded >= shrinkAfter && unread < readBufferSize:
		size = readBufferSize
	}
	return size, frame
}

// Size returns the size that the buffer has now.
func (f *FrameReader) Size() int { return len(f.buf) }

// Shrink gives the buffer a size for the next Fill that is below that of Room, and not below that of its frame.
// Commands returned before are invalid from here on.
func (f *FrameReader) Shrink(size int) {
	f.resize(size)
	f.full, f.scratch = false, nil
}

// makeRoom leaves at least one free byte at the end and the unread bytes in front.
func (f *FrameReader) makeRoom() {
	size, frame := f.Room()
	if frame > readBufferSize {
		f.unneeded = 0
	} else {
		f.unneeded++
	}
	f.resize(size)
}

func (f *FrameReader) resize(size int) {
	unread := f.w - f.r
	if size != len(f.buf) {
		grown := make([]byte, size)
		copy(grown, f.buf[f.r:f.w])
		f.buf = grown
	} else if f.r > 0 {
		copy(f.buf, f.buf[f.r:f.w])
	}
	f.r, f.w = 0, unread
}

// needed is the size of the frame at r, 0 when its length field is not complete.
func (f *FrameReader) needed() int {
	if f.w-f.r < LengthSize {
		return 0
	}
	return LengthSize + int(binary.BigEndian.Uint32(f.buf[f.r:]))
}

// Next decodes the next whole frame into cmd; false when more bytes are needed first. cmd is valid until the following
// call of Next, Read or Fill. The error is ErrFrame: the stream has no boundary any more, so its connection
// must be closed.
func (f *FrameReader) Next(cmd *Command) (bool, error) {
	frame, err := f.cut()
	if err != nil || frame == nil {
		return false, err
	}
	f.scratch = f.scratch[:0]
	if err := DecodeFrame(frame, cmd, &f.scratch); err != nil {
		return false, fmt.Errorf("%w: %w", ErrFrame, err)
	}
	return true, nil
}

// Read decodes the next frame as Next does, and reads from src until it has it.
func (f *FrameReader) Read(src io.Reader, cmd *Command) error {
	for {
		if ok, err := f.Next(cmd); ok || err != nil {
			return err
		}
		if n, err := f.Fill(src); n == 0 && err != nil {
			return err
		}
	}
}

// Discard reads once from src and drops what it read. No frame can be read after it.
func (f *FrameReader) Discard(src io.Reader) error {
	_, err := src.Read(f.buf)
	return err
}

// Pending returns what is read and not yet cut, valid until Fill.
func (f *FrameReader) Pending() []byte { return f.buf[f.r:f.w] }

// cut returns the next whole frame without its length field, nil when more bytes are needed first. The view is valid
// until Fill.
func (f *FrameReader) cut() ([]byte, error) {
	if f.w-f.r < LengthSize {
		return nil, nil
	}
	length := binary.BigEndian.Uint32(f.buf[f.r:])
	if length < MinFrameLength {
		return nil, fmt.Errorf("%w: length %d, at least %d expected", ErrFrame, length, MinFrameLength)
	}
	if length>>16 == tlsRecord {
		return nil, fmt.Errorf("%w: it is a TLS handshake, and this port has no TLS", ErrFrame)
	}
	if uint64(length)+LengthSize > uint64(f.maxFrame) {
		return nil, fmt.Errorf("%w: length %d above the limit of %d", ErrFrame, length, f.maxFrame-LengthSize)
	}
	end := f.r + LengthSize + int(length)
	if end > f.w {
		return nil, nil
	}
	frame := f.buf[f.r+LengthSize : end : end]
	f.r = end
	return frame, nil
}
