package backup

import (
	"context"
	"hash/crc32"

	"raftmq/fsm/objects"
)

// A quiet cluster closes its segments early, and their rest is zeros: by default nearly 1 GiB each day. A piece of
// only zeros is therefore stored as an empty object, at the feature level that closes segments. Its name has the range
// and the checksum of the zeros, which tells it from a piece that was cut.

// isZeros reports whether the piece has the checksum of zeros.
func (p piece) isZeros() bool {
	if p.Length > pieceSize {
		return false
	}
	var sum uint32
	zeros := make([]byte, min(p.Length, 64<<10))
	for left := p.Length; left > 0; left -= int64(len(zeros)) {
		sum = crc32.Update(sum, castagnoli, zeros[:min(left, int64(len(zeros)))])
	}
	return sum == p.sum()
}

// getWithZeros is Target.Get for an object that may be a piece of zeros.
func getWithZeros(ctx context.Context, from objects.Target, name string, offset, length int64) ([]byte, error) {
	data, err := from.Get(ctx, name, offset, length)
	if err != nil || len(data) > 0 {
		return data, err
	}
	if p, ok := parsePiece(name); ok && p.isZeros() {
		data = make([]byte, max(0, min(length, p.Length-offset)))
	}
	return data, nil
}
