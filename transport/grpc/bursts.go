package grpc

import (
	"math/rand/v2"
	"sync"
)

// bursts gives sends that are under way together the same random share, so that they share the writes to its leader
// and that leader's commits. A burst has at most as many sends as are under way, so a single sender changes its share
// with every send.
type bursts struct {
	mu       sync.Mutex
	underWay int
	sends    int // of the current burst
	choice   int32
}

// longestBurst keeps all shares busy when very many sends are under way.
const longestBurst = 64

// begin returns the random number that chooses a send's share. end must follow.
func (b *bursts) begin() int32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.underWay++
	if b.sends == 0 || b.sends >= min(b.underWay, longestBurst) {
		b.sends = 0
		b.choice = rand.Int32()
	}
	b.sends++
	return b.choice
}

func (b *bursts) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.underWay--
}
