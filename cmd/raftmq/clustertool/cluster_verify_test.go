package clustertool

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"raftmq/transport/api"
)

// A node of an earlier version ignores the end of a piece, and must not seem to differ.
func TestSumInPiecesWithOlderNode(t *testing.T) {
	log := make([]byte, verifiedAtOnce+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(log)
	sum := func(from, to int64) string { return fmt.Sprintf("%08x", crc32.Checksum(log[from:to], castagnoli)) }
	for _, older := range []bool{false, true} {
		whole := api.ChecksumAnswer{LogEnd: int64(len(log))}
		err := sumInPieces(&whole, api.ChecksumRequest{From: 7},
			func(r api.ChecksumRequest, a *api.ChecksumAnswer) error {
				if a.LogTo, a.Log = r.To, sum(r.From, r.To); older {
					a.LogTo, a.Log = 0, sum(r.From, whole.LogEnd)
				}
				return nil
			})
		if err != nil || whole.LogFrom != 7 || whole.Log != sum(7, whole.LogEnd) {
			t.Errorf("older %t: %+v, %v", older, whole, err)
		}
	}
}
