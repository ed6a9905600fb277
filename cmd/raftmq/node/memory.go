package node

import (
	"os"
	"runtime/debug"
)

// limitHeap makes the garbage collector work harder before the heap reaches a size, unless GOMEMLIMIT is set.
func limitHeap(bytes int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bytes)
	}
}
