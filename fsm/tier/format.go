// Package tier moves old segments of the commit log to a bucket, and reads them from there. The Offloader writes the
// objects of one segment. The Source serves package queues from the log and from these objects. Package retention
// decides when a segment moves, and package metadata records what has moved. DESIGN.md has the reasons.
//
// The objects of a segment are never rewritten (Written-Once):
//
//	tier/GENERATION_SEGMENT_0_SUM        the index, followed by the pages of the position map
//	tier/GENERATION_SEGMENT_NUMBER_SUM   a data object, which is a series of blocks
//
// SEGMENT is the segment's physical offset, with 20 digits. SUM is the CRC-32C of a data object, or of the index
// without the pages. A block is a zstd frame with consecutive, unchanged records of one queue. The tables have the
// checksum of the index, and the index has the checksum of each block and page.
package tier

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"

	"github.com/klauspost/compress/zstd"
)

// maxPlain bounds a frame after decompression.
const maxPlain = 1 << 30

// ErrDamaged means that the bucket has returned other bytes than those that were written.
var ErrDamaged = errors.New("the object is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

func objectName(segment command.TieredSegment, number int, sum uint32) string {
	return fmt.Sprintf("%s/%s_%020d_%d_%08x", objects.TierDir, segment.Generation, segment.From, number, sum)
}

// IndexName returns the name of a segment's index.
func IndexName(segment command.TieredSegment) string { return objectName(segment, 0, segment.IndexSum) }

// extent is the place of a zstd frame in an object.
type extent struct {
	at, length int64
	sum        uint32
}

// frame is an extent with the name of its object.
type frame struct {
	object string
	extent
}

func indexFrame(segment command.TieredSegment) frame {
	return frame{IndexName(segment), extent{length: int64(segment.IndexLength), sum: segment.IndexSum}}
}

func newEncoder() *zstd.Encoder {
	encoder, _ := zstd.NewWriter(nil, // Only wrong options cause an error.
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(2*blockBytes))
	return encoder
}

// appendFrame compresses bytes to the end of an object.
func appendFrame(encoder *zstd.Encoder, object, plain []byte) ([]byte, extent) {
	at := len(object)
	object = encoder.EncodeAll(plain, object)
	return object, extent{int64(at), int64(len(object) - at), checksum(object[at:])}
}

// decoder may be used concurrently. It allocates its buffers at their first use.
var decoder, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxPlain)) // Only wrong options cause an error.

// unpack checks the bytes of a frame, and decompresses them.
func (e extent) unpack(packed []byte) ([]byte, error) {
	if err := e.check(packed); err != nil {
		return nil, err
	}
	return decompress(packed)
}

func (e extent) check(packed []byte) error {
	if sum := checksum(packed); int64(len(packed)) != e.length || sum != e.sum {
		return fmt.Errorf("%w: at byte %d it has %d bytes with checksum %08x, and should have %d with %08x",
			ErrDamaged, e.at, len(packed), sum, e.length, e.sum)
	}
	return nil
}

func decompress(packed []byte) ([]byte, error) {
	plain, err := decoder.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return plain, nil
}

func (e extent) appendTo(dst []byte) []byte {
	return record.AppendNumbers(dst, e.at, e.length, int64(e.sum))
}

// numbers reads unsigned varints. After a failure, it returns zeros.
type numbers struct {
	rest   []byte
	failed bool
}

func (r *numbers) fail() { r.rest, r.failed = nil, true }

func (r *numbers) next() int64 {
	value, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return int64(value)
}

// upTo reads a number from 0 to limit.
func (r *numbers) upTo(limit int) int {
	value := r.next()
	if value < 0 || value > int64(limit) {
		r.fail()
		return 0
	}
	return int(value)
}

// count reads the length of a list. Each element takes at least one byte.
func (r *numbers) count() int {
	n := r.upTo(len(r.rest))
	if n > len(r.rest) {
		r.fail()
		return 0
	}
	return n
}

func (r *numbers) text() string {
	n := r.count()
	text := string(r.rest[:n])
	r.rest = r.rest[n:]
	return text
}

func (r *numbers) extent() extent {
	return extent{at: int64(r.upTo(maxPlain)), length: int64(r.upTo(maxPlain)), sum: uint32(r.next())}
}
